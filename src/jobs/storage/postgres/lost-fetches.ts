/**
 * A fetch that fails may have taken messages all the same: its answer was lost, or a stalled server
 * ran it after the node had given up. No handler has those messages, so they must neither wait for
 * their timeout nor lose an attempt. Each fetch therefore gives its messages a token, and the node
 * returns those that have the token of a failed one. If their timeout passes first, another node
 * may count the attempt.
 */
import { randomBytes } from 'node:crypto'
import { wasRolledBack } from '../../../core/storage/postgres/postgres-error.ts'

/** A server that has just returned may still run a statement that was sent during its stall. */
const STRAGGLER_MS = 5_000
/** The messages of further failed fetches return at their timeout. */
const LOST_MAX = 10_000

export class LostFetches {
  /** The token of a fetch is also that of its deliveries, so those of all nodes differ. */
  readonly #prefix = randomBytes(6).toString('base64url')
  #count = 0
  /** Maps each token to the time until which it is sought, once the database has answered. */
  readonly #lost = new Map<string, number | undefined>()

  /** Runs a fetch with a token that no other fetch of this run has. */
  async withToken<T>(fetch: (token: string) => Promise<T>): Promise<T> {
    const token = `${this.#prefix}#${++this.#count}`
    try {
      return await fetch(token)
    } catch (error) {
      if (!wasRolledBack(error) && this.#lost.size < LOST_MAX) this.#lost.set(token, undefined)
      throw error
    }
  }

  /** Passes the tokens of the failed fetches to `giveBack`, if there are any. */
  async recover<T>(giveBack: (tokens: readonly string[]) => Promise<T[]>): Promise<T[]> {
    if (this.#lost.size === 0) return []
    const [tokens, askedMs] = [[...this.#lost], performance.now()]
    const returned = await giveBack(tokens.map(([token]) => token))
    for (const [token, untilMs] of tokens) {
      if (untilMs === undefined) this.#lost.set(token, performance.now() + STRAGGLER_MS)
      else if (untilMs <= askedMs) this.#lost.delete(token)
    }
    return returned
  }
}
