/** Keeps the revocations of users in the node's storage, so that they outlast a restart. */
import type { Env } from '../../base/index.ts'
import { intactEntries, type KeyValueStore, type Promised } from '../../storage/index.ts'
import { errorLine, type UserOrder } from '../../wire/index.ts'

const NAMESPACE = 'users.revoked'

export class StoredRevocations {
  readonly #env: Pick<Env, 'clock' | 'log'>
  readonly #keys: Promised<KeyValueStore>

  constructor(env: Pick<Env, 'clock' | 'log'>, keys: Promised<KeyValueStore>) {
    this.#env = env
    this.#keys = keys
  }

  /** Returns the revocations with their current age. Rejects with `StorageError`. */
  async read(): Promise<UserOrder[]> {
    const { clock, log } = this.#env
    const nowMs = clock.wall() * 1000
    const entries = await intactEntries<UserOrder>(
      this.#keys,
      NAMESPACE,
      nowMs,
      log.scope('server'),
    )
    return entries.map(({ value }) => ({
      ...value,
      age_ms: Math.max(0, nowMs - (value.issued_until ?? 0) * 1000),
    }))
  }

  /** Stores an order if it is a revocation. Never rejects. */
  async write(order: UserOrder): Promise<void> {
    const { id, issued_until: at, lifetime_ms: lifetimeMs } = order
    if (at === undefined) return
    try {
      await this.#keys.put(NAMESPACE, id, JSON.stringify(order), at * 1000 + lifetimeMs)
    } catch (error) {
      const line = `the revocation of a user is forgotten when all nodes stop: ${errorLine(error)}`
      this.#env.log.scope('server').warn(line)
    }
  }
}
