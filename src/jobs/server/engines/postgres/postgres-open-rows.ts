/** Groups the unfinished messages and jobs of a shared queue, for all nodes together. */

import { workflowOfQueue } from '../../../../core/wire/index.ts'
import type { OpenRows } from '../../../storage/index.ts'
import type { JobsSummary } from '../../../wire/index.ts'
import { filledUpTo, type OpenGroup, withUnexamined } from '../../front/counts/open-groups.ts'
import { causeInColumns } from '../../front/jobs/run-waits.ts'
import type { PostgresRows } from './postgres-rows.ts'

export class PostgresOpenRows {
  readonly #rows: PostgresRows
  /**
   * The first delivery that was in flight at the latest look, and when this node first saw it. A
   * row forgets the start of its delivery when the consumer extends the deadline.
   */
  #longest: { readonly delivery: string | null; readonly sinceMs: number } | undefined

  constructor(rows: PostgresRows) {
    this.#rows = rows
  }

  /** The counts of the latest poll are used only for what the statement has left unread. */
  async groups({ blocked, suspended }: JobsSummary): Promise<OpenGroup[]> {
    const { counts, number, state, store } = this.#rows
    const wasEmpty = counts.waiting + counts.inFlight + blocked + suspended === 0
    const found = await store.openWork.groups({ queue: number, wasEmpty })
    const isCut = (source: OpenRows['source']) =>
      found.some((rows) => rows.source === source && rows.isCut)
    const total = (source: OpenRows['source'], count: number) => (isCut(source) ? count : 0)
    const from = (source: OpenRows['source']) =>
      found.filter((rows) => rows.source === source).map((rows) => this.#groupOf(rows))
    const timed = from('timed')
    const inFlight = timed.filter((group) => group.state === 'in_flight')
    const delayed = timed.filter((group) => group.state !== 'in_flight')
    const mayHaveRelays = workflowOfQueue(state.name) !== undefined
    return [
      ...filledUpTo(total('ready', counts.waiting - counts.delayed), from('ready'), 'ready'),
      ...filledUpTo(total('timed', counts.inFlight), inFlight, 'in_flight'),
      ...filledUpTo(total('timed', counts.delayed), delayed, 'delayed'),
      ...filledUpTo(total('blocked', mayHaveRelays ? 0 : blocked), from('blocked'), 'blocked'),
      ...withUnexamined(total('suspended', suspended), from('suspended')),
    ]
  }

  #groupOf(rows: OpenRows): OpenGroup {
    const { count, firstDelivery, id, key, oldestMs, state } = rows
    const wait = causeInColumns(rows)
    const seenMs = state === 'in_flight' ? this.#seenForMs(firstDelivery) : 0
    const group = { state, count, id, oldestMs: Math.max(seenMs, oldestMs) }
    return { ...group, key: key ?? undefined, reason: wait?.reason, wait }
  }

  #seenForMs(delivery: string | null): number {
    const nowMs = this.#rows.state.env.clock.monotonic()
    if (this.#longest?.delivery !== delivery) this.#longest = { delivery, sinceMs: nowMs }
    return nowMs - this.#longest.sinceMs
  }
}
