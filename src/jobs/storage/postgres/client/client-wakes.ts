/**
 * Wakes the nodes for a client, which has no links to them. It sets no timer, because the process
 * may be frozen as soon as a call has returned.
 */
import { gathered } from '../../../../core/storage/postgres/gather.ts'
import type { Query } from '../../../../core/storage/postgres/query.ts'
import { statement } from '../../../../core/storage/postgres/statement.ts'
import { CHANNEL, CLIENT, CLIENT_BLOCKED, Wakes } from '../wakes.ts'

/** The first key of the advisory locks. The second one is the number of a queue. */
const WAKE_LOCK = 0x4d505247

/**
 * Transactions that notify commit one at a time. So only one open transaction for each queue does,
 * and the messages of the others are found with its message, or by the next poll.
 */
const notifyOnCommit = statement<{ queue: number }>(`
  SELECT pg_notify('${CHANNEL}', '${CLIENT} ' || @queue::integer)::text AS sent
  WHERE pg_try_advisory_xact_lock(${WAKE_LOCK}, @queue::integer)`)

export class ClientWakes extends Wakes {
  readonly #query: Query
  #latest: Promise<unknown> = Promise.resolve()
  /** A list of events prepares many rows at once, which share one statement. */
  readonly #notifying = new Set<number>()
  readonly #send = gathered<string, undefined>({
    weightMax: Number.POSITIVE_INFINITY,
    weightOf: () => 1,
    run: async (texts) => {
      await this.notify([...new Set(texts)])
      return []
    },
  })

  constructor(query: Query) {
    super(CLIENT, query)
    this.#query = query
  }

  override wake(queue: number): void {
    this.#latest = this.#send(`${CLIENT} ${queue}`)
  }

  blocked(queue: number): void {
    this.#latest = this.#send(`${CLIENT_BLOCKED} ${queue}`)
  }

  /** The statements of this object must run in the transaction that adds the message. */
  wakeOnCommit(queue: number): void {
    if (this.#notifying.has(queue)) return
    this.#notifying.add(queue)
    this.#latest = notifyOnCommit(this.#query, { queue }).finally(() =>
      this.#notifying.delete(queue),
    )
    this.#latest.catch(() => {})
  }

  /**
   * Resolves when the wake-ups so far have been sent. It rejects only for the error of a statement
   * in a transaction, which has aborted that transaction.
   */
  async sent(): Promise<void> {
    const latest = this.#latest
    try {
      await latest
    } finally {
      if (this.#latest === latest) this.#latest = Promise.resolve()
    }
  }
}
