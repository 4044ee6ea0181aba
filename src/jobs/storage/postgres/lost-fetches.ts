/**
 * A fetch that fails may have taken messages all the same: its answer was lost, or a stalled server
 * ran it after the node had given up. No handler has those messages, so they must neither wait for
 * their timeout nor lose an attempt. Each fetch therefore marks its messages, and the node returns
 * those that have the mark of a failed one. If their timeout passes first, another node may count
 * the attempt.
 */
import { randomBytes } from 'node:crypto'
import { wasRolledBack } from '../../../core/storage/postgres/postgres-error.ts'

/** A server that has just returned may still run a statement that was sent during its stall. */
const STRAGGLER_MS = 5_000
/** The messages of further failed fetches return at their timeout. */
const LOST_MAX = 10_000

export class LostFetches {
  /** A mark is also the token of its deliveries, so those of all nodes differ. */
  readonly #prefix = randomBytes(6).toString('base64url')
  #count = 0
  /** Maps each mark to the time until which it is sought, once the database has answered. */
  readonly #lost = new Map<string, number | undefined>()

  /** Runs a fetch with a mark that no other fetch of this run has. */
  async marking<T>(fetch: (mark: string) => Promise<T>): Promise<T> {
    const mark = `${this.#prefix}#${++this.#count}`
    try {
      return await fetch(mark)
    } catch (error) {
      if (!wasRolledBack(error) && this.#lost.size < LOST_MAX) this.#lost.set(mark, undefined)
      throw error
    }
  }

  /** Passes the marks of the failed fetches to `giveBack`, if there are any. */
  async recover<T>(giveBack: (marks: readonly string[]) => Promise<T[]>): Promise<T[]> {
    if (this.#lost.size === 0) return []
    const [marks, askedMs] = [[...this.#lost], performance.now()]
    const returned = await giveBack(marks.map(([mark]) => mark))
    for (const [mark, untilMs] of marks) {
      if (untilMs === undefined) this.#lost.set(mark, performance.now() + STRAGGLER_MS)
      else if (untilMs <= askedMs) this.#lost.delete(mark)
    }
    return returned
  }
}
