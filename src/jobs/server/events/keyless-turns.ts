/**
 * Lets a process leave an encrypted event to those that have its key, if it lacks that. An event
 * that it takes must go back with a delay, during which no other process gets it. So once it has
 * met such an event, it looks at the queue first, and takes events only if it may be able to read
 * one.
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
  /** When it last met an event whose key it lacks, in Unix seconds. */
  #metAt: number | undefined

  constructor(env: Env, queue: Queue) {
    this.#env = env
    this.#queue = queue
  }

  /** Like `queue.receive`, but it may resolve without an event before its wait is over. */
  receive(request: EventRequest): Promise<ReceivedQueueMessage[]> {
    return this.#mustLookFirst() ? this.#receiveIfReadable(request) : this.#queue.receive(request)
  }

  /** Only a queue in PostgreSQL can have dispatchers in other processes. */
  #mustLookFirst(): boolean {
    const { encryption, shared } = this.#queue
    if (shared === undefined) return false
    const { faults, keyring } = encryption.cipher
    const now = this.#env.clock.wall()
    if (faults.list().some(({ fault }) => fault === 'key_missing')) this.#metAt = now
    if (this.#metAt === undefined) return false
    return keyring === undefined || now - this.#metAt < ROTATION_SECONDS
  }

  async #receiveIfReadable(request: EventRequest): Promise<ReceivedQueueMessage[]> {
    const isWorthwhile = (await this.#isWorthFetching()) && !request.signal.aborted
    const events = isWorthwhile ? await this.#queue.receive({ ...request, waitSeconds: 0 }) : []
    if (events.length === 0) await pause(this.#env.timers, LOOK_MS, request.signal)
    return events
  }

  async #isWorthFetching(): Promise<boolean> {
    const queue = this.#queue
    if (queue.statistics().current_queue_size <= queue.delayedCount) return false
    const ready = (await queue.peek(LOOKED_AT_MAX)).filter(({ ready_at }) => ready_at === null)
    const foreign = ready.filter((one) => this.#lacksKeyOf(one))
    if (foreign.length > 0) this.#metAt = this.#env.clock.wall()
    if (foreign.length < ready.length) return true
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
