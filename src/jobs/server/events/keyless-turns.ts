/**
 * Lets a process leave an encrypted event to those that have its key, if it lacks that. An event
 * that it takes must go back with a delay, during which no other process gets it. So once it has
 * met such an event, it looks at the queue first, and takes events only if it may be able to read
 * one. A process with other keys does so only for recent events, because a key may be destroyed.
 */
import { type Env, pause } from '../../../core/base/index.ts'
import type { ReceivedQueueMessage, WaitingQueueMessage } from '../../wire/index.ts'
import { ciphertextOf, isEncrypted } from '../front/encryption/encrypted-content.ts'
import type { Queue } from '../front/queue.ts'
import type { ReceiveRequest } from '../front/receivers.ts'

type EventRequest = ReceiveRequest & { readonly signal: AbortSignal }

const LOOK_MS = 500
const LOOKED_AT_MAX = 100
/** An event that is still there after this long shows that no process with its key takes it. */
const ABANDONED_SECONDS = 75
/** A process with other keys goes back to waiting for events after this long without such a one. */
const ROTATION_SECONDS = 600

export class KeylessTurns {
  readonly #env: Env
  readonly #queue: Queue
  /** When it last met an event that it leaves to others, in Unix seconds. */
  #metAt: number | undefined
  /** The events whose keys were missing at its last look at the queue. */
  #missedAtLook = ''

  constructor(env: Env, queue: Queue) {
    this.#env = env
    this.#queue = queue
  }

  /** Like `queue.receive`, but it may resolve without an event before its wait is over. */
  receive(request: EventRequest): Promise<ReceivedQueueMessage[]> {
    const { encryption, shared } = this.#queue
    // Only a queue in PostgreSQL can have dispatchers in other processes.
    if (shared === undefined) return this.#queue.receive(request)
    if (encryption.cipher.keyring === undefined) {
      if (this.#missed !== '') this.#metAt = this.#env.clock.wall()
      if (this.#metAt !== undefined) return this.#receiveIf(this.#mayFindPlain(), request)
    } else if (this.#isRotating || this.#hasMissedAnother)
      return this.#receiveWithOtherKeys(request)
    return this.#queue.receive(request)
  }

  /** The id of the latest event for each key that it has recently lacked. */
  get #missed(): string {
    const faults = this.#queue.encryption.cipher.faults.list()
    return faults.flatMap(({ example, fault }) => (fault === 'key_missing' ? example : [])).join()
  }

  get #hasMissedAnother(): boolean {
    return this.#missed !== this.#missedAtLook
  }

  get #isRotating(): boolean {
    return this.#metAt !== undefined && this.#env.clock.wall() - this.#metAt < ROTATION_SECONDS
  }

  /** It takes an abandoned event, which goes back with a delay, and never polls for its sake. */
  async #receiveWithOtherKeys(request: EventRequest): Promise<ReceivedQueueMessage[]> {
    const queue = this.#queue
    const isEmpty = this.#isRotating && queue.statistics().current_queue_size === 0
    const waiting = isEmpty ? [] : await queue.peek(LOOKED_AT_MAX)
    // The event that it has missed may be on its way back, or in another process.
    if (this.#hasMissedAnother && this.#missed !== '') this.#metAt = this.#env.clock.wall()
    this.#missedAtLook = this.#missed
    const foreign = waiting.filter((one) => this.#lacksKeyOf(one))
    const left = foreign.filter((one) => !this.#isAbandoned(one))
    if (left.length > 0) this.#metAt = this.#env.clock.wall()
    else if (foreign.length > 0) this.#metAt = undefined
    if (!this.#isRotating) return queue.receive(request)
    const isWorthwhile = waiting.some((one) => one.ready_at === null && !left.includes(one))
    return this.#receiveIf(isWorthwhile, request)
  }

  async #receiveIf(
    isWorthwhile: boolean | Promise<boolean>,
    request: EventRequest,
  ): Promise<ReceivedQueueMessage[]> {
    const fetches = (await isWorthwhile) && !request.signal.aborted
    const events = fetches ? await this.#queue.receive({ ...request, waitSeconds: 0 }) : []
    if (events.length === 0) await pause(this.#env.timers, LOOK_MS, request.signal)
    return events
  }

  async #mayFindPlain(): Promise<boolean> {
    const queue = this.#queue
    if (queue.statistics().current_queue_size <= queue.delayedCount) return false
    const ready = (await queue.peek(LOOKED_AT_MAX)).filter(({ ready_at }) => ready_at === null)
    if (ready.some((one) => !this.#lacksKeyOf(one))) return true
    const abandoned = ready.find((one) => this.#isAbandoned(one))
    if (abandoned === undefined) return false
    queue.encryption.cipher.refusal(abandoned.message_id, ciphertextOf(abandoned))
    // Plain events may be hidden behind those that were looked at.
    return ready.length === LOOKED_AT_MAX
  }

  #lacksKeyOf(event: WaitingQueueMessage): boolean {
    const { cipher } = this.#queue.encryption
    return isEncrypted(event) && cipher.explain(ciphertextOf(event)).fault === 'key_missing'
  }

  #isAbandoned({ created_at: sentAt }: WaitingQueueMessage): boolean {
    return this.#env.clock.wall() - sentAt > ABANDONED_SECONDS
  }
}
