/**
 * The list of revoked tokens. Each is remembered until it would have expired, even across restarts.
 */
import type { Env, LogScope } from '../../core/base/index.ts'
import { intactEntries, type KeyValueStore, type Promised } from '../../core/storage/index.ts'
import type { RevokedToken } from '../../core/wire/index.ts'
import { RetriedWrites } from '../records/index.ts'
import { CLOCK_SKEW_SECONDS, TOKEN_DAYS_MAX } from './token-keys.ts'

/**
 * Enough for everyone in a company to lose a token. Beyond this, the signing key should be
 * replaced.
 */
const REVOCATIONS_MAX = 10_000
export const REVOCATIONS_FULL = `only ${REVOCATIONS_MAX} revoked tokens are remembered. Replace the keys in token_key_files`
const NAMESPACE = 'tokens.revoked'
const LIFE_SECONDS_MAX = TOKEN_DAYS_MAX * 86_400 + 2 * CLOCK_SKEW_SECONDS

export class Revocations {
  readonly #env: Pick<Env, 'clock' | 'random' | 'timers'>
  readonly #log: LogScope
  /** The revocations, keyed by token id. */
  readonly #revoked = new Map<string, RevokedToken>()
  /** Undefined if revocations are kept only in memory. */
  #keys: Promised<KeyValueStore> | undefined
  #writes: RetriedWrites | undefined

  constructor(env: Pick<Env, 'clock' | 'random' | 'timers'>, log: LogScope) {
    this.#env = env
    this.#log = log
  }

  get all(): readonly RevokedToken[] {
    return [...this.#revoked.values()]
  }

  of(id: string): RevokedToken | undefined {
    return this.#revoked.get(id)
  }

  /**
   * Loads the revocations that earlier runs stored. Rejects with `StorageError` if they cannot be
   * read.
   */
  async restore(keys: Promised<KeyValueStore>): Promise<void> {
    this.#keys = keys
    const options = { namespace: NAMESPACE, subject: 'a revoked token', log: this.#log }
    this.#writes = new RetriedWrites(this.#env, keys, options)
    await this.reread()
  }

  /** Loads the stored revocations, and returns those that were new. */
  async reread(): Promise<readonly RevokedToken[]> {
    if (this.#keys === undefined) return []
    const now = this.#env.clock.wall()
    const entries = await intactEntries<RevokedToken>(this.#keys, NAMESPACE, now * 1000, this.#log)
    const added = entries.map(({ value }) => value).filter(({ id }) => !this.#revoked.has(id))
    if (this.#revoked.size + added.length > REVOCATIONS_MAX) this.#pruneExpired(now)
    for (const one of added) this.#revoked.set(one.id, one)
    return added
  }

  /**
   * @returns The revocations that were new, and a promise for whether the first attempt has
   *   stored them. Failed writes are repeated in the background.
   */
  add(revoked: readonly RevokedToken[]): {
    readonly added: readonly RevokedToken[]
    readonly stored: Promise<boolean>
  } {
    const now = this.#env.clock.wall()
    const added = revoked.filter(
      ({ expires_at: endsAt, id }) =>
        !this.#revoked.has(id) &&
        endsAt > now - CLOCK_SKEW_SECONDS &&
        endsAt < now + LIFE_SECONDS_MAX,
    )
    if (this.#revoked.size + added.length > REVOCATIONS_MAX) this.#pruneExpired(now)
    for (const one of added) this.#revoked.set(one.id, one)
    return { added, stored: this.#store(added) }
  }

  /**
   * Returns whether this node may revoke no further token. The revocations of other nodes are added
   * even then, because those nodes have confirmed them within their own limit.
   */
  isFull(): boolean {
    if (this.#revoked.size >= REVOCATIONS_MAX) this.#pruneExpired(this.#env.clock.wall())
    return this.#revoked.size >= REVOCATIONS_MAX
  }

  /** Stores a known revocation again. Resolves with false while the storage lacks it. */
  confirm(id: string): Promise<boolean> {
    const revoked = this.of(id)
    return this.#store(revoked === undefined ? [] : [revoked])
  }

  /** Stores all revocations, because a restored database lacks the latest ones. */
  storeAgain(): void {
    void this.#store(this.all)
  }

  async stop(): Promise<void> {
    await this.#writes?.stop()
  }

  #pruneExpired(now: number): void {
    for (const [id, { expires_at: endsAt }] of this.#revoked)
      if (endsAt <= now - CLOCK_SKEW_SECONDS) this.#revoked.delete(id)
  }

  async #store(revoked: readonly RevokedToken[]): Promise<boolean> {
    const outcomes = await Promise.all(
      revoked.map((one) => {
        const expiresMs = (one.expires_at + CLOCK_SKEW_SECONDS) * 1000
        return this.#writes?.put(one.id, JSON.stringify(one), expiresMs).attempted
      }),
    )
    return !outcomes.includes(false)
  }
}
