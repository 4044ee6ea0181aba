/**
 * Signed tokens that were revoked: each is remembered until it would have expired, also over a
 * restart.
 */
import type { Clock, LogScope } from '../../base/index.ts'
import { intactEntries, type KeyValueStore, type Promised } from '../../storage/index.ts'
import { errorLine, type RevokedToken } from '../../wire/index.ts'
import { CLOCK_SKEW_SECONDS, TOKEN_DAYS_MAX } from './token-keys.ts'

/** Enough for all people of a company to lose theirs. Beyond it, a new key is the answer. */
const REVOCATIONS_MAX = 10_000
export const REVOCATIONS_FULL = `only ${REVOCATIONS_MAX} revoked tokens are remembered. Replace the keys in token_key_files`
const NAMESPACE = 'tokens.revoked'
const LIFE_SECONDS_MAX = TOKEN_DAYS_MAX * 86_400 + 2 * CLOCK_SKEW_SECONDS

export class Revocations {
  readonly #clock: Pick<Clock, 'wall'>
  readonly #log: LogScope
  /** By the id of the token. */
  readonly #revoked = new Map<string, RevokedToken>()
  /** Undefined: they end with the process. */
  #keys: Promised<KeyValueStore> | undefined

  constructor(clock: Pick<Clock, 'wall'>, log: LogScope) {
    this.#clock = clock
    this.#log = log
  }

  get all(): readonly RevokedToken[] {
    return [...this.#revoked.values()]
  }

  of(id: string): RevokedToken | undefined {
    return this.#revoked.get(id)
  }

  /**
   * Takes up what earlier runs kept.
   * @throws StorageError (by way of the promise)
   */
  async restore(keys: Promised<KeyValueStore>): Promise<void> {
    this.#keys = keys
    const nowMs = this.#clock.wall() * 1000
    for (const { value } of await intactEntries<RevokedToken>(keys, NAMESPACE, nowMs, this.#log))
      this.#revoked.set(value.id, value)
  }

  /** @returns those that were not known, and when they are stored */
  add(revoked: readonly RevokedToken[]): {
    readonly added: readonly RevokedToken[]
    readonly stored: Promise<void>
  } {
    const now = this.#clock.wall()
    const added = revoked.filter(
      ({ expires_at: endsAt, id }) =>
        !this.#revoked.has(id) &&
        endsAt > now - CLOCK_SKEW_SECONDS &&
        endsAt < now + LIFE_SECONDS_MAX,
    )
    if (this.#revoked.size + added.length > REVOCATIONS_MAX) this.#forgetEnded(now)
    const room = REVOCATIONS_MAX - this.#revoked.size
    if (added.length > room)
      this.#log.error(
        `${added.length - room} revoked tokens are still accepted: ${REVOCATIONS_FULL}`,
      )
    const taken = added.slice(0, room)
    for (const one of taken) this.#revoked.set(one.id, one)
    return { added: taken, stored: this.#store(taken) }
  }

  #forgetEnded(now: number): void {
    for (const [id, { expires_at: endsAt }] of this.#revoked)
      if (endsAt <= now - CLOCK_SKEW_SECONDS) this.#revoked.delete(id)
  }

  async #store(revoked: readonly RevokedToken[]): Promise<void> {
    const keys = this.#keys
    if (keys === undefined) return
    try {
      await Promise.all(
        revoked.map((one) =>
          keys.put(
            NAMESPACE,
            one.id,
            JSON.stringify(one),
            (one.expires_at + CLOCK_SKEW_SECONDS) * 1000,
          ),
        ),
      )
    } catch (error) {
      this.#log.error(
        `a revoked token is remembered until this node stops, for it could not be stored: ${errorLine(error)}`,
      )
    }
  }
}
