/** Keeps the revocations of users in the node's storage, so that they outlast a restart. */
import type { Env } from '../../core/base/index.ts'
import { intactEntries, type KeyValueStore, type Promised } from '../../core/storage/index.ts'
import type { UserOrder } from '../../core/wire/index.ts'
import { RetriedWrites } from '../records/index.ts'

export const REVOCATIONS = 'users.revoked'

export class StoredRevocations {
  readonly #env: Env
  readonly #keys: Promised<KeyValueStore>
  readonly #writes: RetriedWrites

  constructor(env: Env, keys: Promised<KeyValueStore>) {
    this.#env = env
    this.#keys = keys
    this.#writes = new RetriedWrites(env, keys, {
      namespace: REVOCATIONS,
      subject: 'the revocation of a user',
      log: env.log.scope('server'),
    })
  }

  /** Returns the revocations with their current age. Rejects with `StorageError`. */
  async read(): Promise<UserOrder[]> {
    const { clock, log } = this.#env
    const nowMs = clock.wall() * 1000
    const entries = await intactEntries<UserOrder>(
      this.#keys,
      REVOCATIONS,
      nowMs,
      log.scope('server'),
    )
    return entries.map(({ value }) => ({
      ...value,
      age_ms: Math.max(0, nowMs - (value.issued_until ?? 0) * 1000),
    }))
  }

  /**
   * Stores an order if it is a revocation. The promise may be ignored. It resolves when the order
   * is stored, and rejects if the node stops first.
   */
  write(order: UserOrder, replaced: readonly UserOrder[] = []): Promise<void> | undefined {
    const { id, issued_until: at, lifetime_ms: lifetimeMs } = order
    if (at === undefined) return undefined
    const { stored } = this.#writes.put(id, JSON.stringify(order), at * 1000 + lifetimeMs)
    // The replaced revocations expire only once this one is stored, so that a crash loses none.
    const expireReplaced = () => {
      const nowMs = this.#env.clock.wall() * 1000
      for (const old of replaced) this.#writes.put(old.id, JSON.stringify(old), nowMs)
    }
    stored.then(expireReplaced, () => {})
    return stored
  }

  stop(): Promise<void> {
    return this.#writes.stop()
  }
}
