/**
 * Watches for the messages that applications send in their own transactions. The node does not
 * learn when such a transaction commits, and a notification from inside it would make all of them
 * commit one at a time. So the node looks for each message at growing intervals, until the regular
 * poll is just as quick.
 */
import type { Query } from '../../../core/storage/postgres/query.ts'
import { statement } from '../../../core/storage/postgres/statement.ts'
import { READY } from './statements/message-states.ts'

const FIRST_MS = 4
const GROWTH = 1.5
const AWAITED_MS = 1_000
const AWAITED_MAX = 1_000

const findMessages = statement<
  { queues: number[]; ids: string[] },
  { place: number; queue: number; isReady: boolean }
>(`
  SELECT place, sent.queue, "isReady"
  FROM unnest(@queues::integer[], @ids::text[]) WITH ORDINALITY AS sent (queue, name, place),
    LATERAL (
      SELECT ${READY} AS "isReady" FROM mpreg.message
      WHERE queue = sent.queue AND name = sent.name
      LIMIT 1) found`)

interface Awaited {
  readonly queue: number
  readonly id: string
  readonly sinceMs: number
  nextMs: number
}

export class AwaitedCommits {
  readonly #query: Query
  readonly #awaited = new Set<Awaited>()
  #isLooking = false
  #onReady: (queue: number) => void = () => {}

  constructor(query: Query) {
    this.#query = query
  }

  /**
   * Sets the listener that is called for each queue in which an awaited message has become ready.
   */
  onReady(listener: (queue: number) => void): void {
    this.#onReady = listener
  }

  add(queue: number, id: string): void {
    if (this.#awaited.size >= AWAITED_MAX) return
    const sinceMs = performance.now()
    this.#awaited.add({ queue, id, sinceMs, nextMs: sinceMs })
    if (!this.#isLooking) this.#lookSoon()
  }

  #lookSoon(): void {
    this.#isLooking = this.#awaited.size > 0
    if (this.#isLooking) setTimeout(() => void this.#look(), FIRST_MS).unref()
  }

  /** If a look fails, the poll finds the messages. */
  async #look(): Promise<void> {
    const nowMs = performance.now()
    const due = [...this.#awaited].filter(({ nextMs }) => nextMs <= nowMs)
    for (const one of due) {
      one.nextMs = one.sinceMs + GROWTH * (nowMs - one.sinceMs)
      if (one.nextMs > one.sinceMs + AWAITED_MS) this.#awaited.delete(one)
    }
    const sent = { queues: due.map(({ queue }) => queue), ids: due.map(({ id }) => id) }
    const found = due.length === 0 ? [] : await findMessages(this.#query, sent).catch(() => [])
    for (const { place } of found) this.#awaited.delete(due[place - 1] as Awaited)
    const ready = found.filter(({ isReady }) => isReady).map(({ queue }) => queue)
    for (const queue of new Set(ready)) this.#onReady(queue)
    this.#lookSoon()
  }
}
