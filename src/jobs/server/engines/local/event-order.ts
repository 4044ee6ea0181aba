/**
 * Gives the messages in a local queue of events strictly ascending numbers, like a hybrid logical
 * clock. A message's number is its `created_at`, unless the clock has stood still or gone back.
 *
 * Row ids cannot serve, because a merge assigns them anew in the order of delivery. Nor may
 * `created_at` be raised, because erasures compare it with the wall clock.
 */
import { readIntact } from '../../../../core/storage/index.ts'
import type { JobRow } from '../../../storage/index.ts'
import type { QueueMessage } from '../../../wire/index.ts'
import { messageIn } from '../../front/message-format.ts'
import type { QueueState } from '../../front/queue-state.ts'
import type { QueuePlace } from './storage/journal.ts'

const ORDER_HEADER = 'x-mpreg-event-order'
const STEP_SECONDS = 1e-6

export class EventOrder {
  #latest = 0

  /**
   * Continues after the newest stored job.
   * @throws {StorageError} If the storage fails.
   */
  restore(state: QueueState, { storage }: QueuePlace, queued: Iterable<JobRow>): void {
    const { log, name, storedDefaults } = state
    let newest = -1
    for (const { row } of queued) newest = Math.max(newest, row ?? -1)
    const [body] = newest < 0 ? [] : storage.now.queues.bodies(name, [newest])
    if (body)
      readIntact(log, `message ${newest} of queue ${name}`, () =>
        this.note(messageIn(body, storedDefaults)),
      )
  }

  /** Numbers a new message. That of a resumed or retried job may still have its former header. */
  assign(message: QueueMessage): QueueMessage {
    const { created_at: sentAt, options } = message
    this.#latest = Math.max(sentAt, this.#latest + STEP_SECONDS)
    if (orderOfMessage(message) === this.#latest) return message
    const headers = { ...options.headers, [ORDER_HEADER]: `${this.#latest}` }
    return { ...message, options: { ...options, headers } }
  }

  /** Makes later messages follow one that already has its number. */
  note(message: QueueMessage): void {
    this.#latest = Math.max(this.#latest, orderOfMessage(message))
  }
}

export function orderOfMessage({ created_at: sentAt, options }: QueueMessage): number {
  const order = Number(options.headers[ORDER_HEADER])
  return Number.isFinite(order) ? order : sentAt
}
