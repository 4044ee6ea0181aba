/**
 * A priority queue that no sender can monopolize. A sender that sends many messages waits longer,
 * and cannot get every delivery in a row.
 */
import type { Env } from '../../../core/base/index.ts'
import { LedgerQueueError } from './errors.ts'
import type { QueueMessage, QueuePriority } from './message.ts'
import { customNumber, feeOf, POLICY_DEFAULTS, type Policies, type QueuePolicy } from './policy.ts'

const BASE: Readonly<Record<QueuePriority, number>> = {
  emergency: 1000,
  high: 100,
  normal: 10,
  low: 1,
  bulk: 0.1,
}
const WINDOW_MS = 3_600_000
const SENDER_MESSAGES_MAX = 100
const IN_A_ROW_MAX = 5
const HISTORY = 20

export class FairQueue {
  readonly messages: QueueMessage[] = []
  readonly #clock: Env['clock']
  readonly #policies: Policies
  /** The senders of the most recently delivered messages. */
  readonly #history: string[] = []
  readonly #sent = new Map<string, number>()
  /** Start of the current quota window, on the monotonic clock. */
  #windowStartMs: number
  /** Each message's creation time, on the monotonic clock. */
  readonly #madeMs = new WeakMap<QueueMessage, number>()

  constructor({ clock }: Pick<Env, 'clock'>, policies: Policies) {
    this.#clock = clock
    this.#policies = policies
    this.#windowStartMs = clock.monotonic()
  }

  /**
   * Adds a message to the queue.
   * @returns The message, with `processing_fee` set to the fee that was charged.
   * @throws {LedgerQueueError} If the sender is over its quota, the offered fee is too low, or the
   *   queue is full.
   */
  add(given: QueueMessage): QueueMessage {
    this.#renewWindow()
    const { sender_id: sender } = given
    const [rule] = this.#policies.active('prioritization')
    const count = this.#sent.get(sender) ?? 0
    if (
      rule !== undefined &&
      count >= customNumber(rule, 'max_messages_per_sender', SENDER_MESSAGES_MAX)
    )
      throw new LedgerQueueError(`Sender ${sender} exceeded quota`)
    const fee = feeOf(given, this.#policies.active('fees'))
    if (given.processing_fee < fee)
      throw new LedgerQueueError(`Insufficient fee: ${given.processing_fee} < ${fee}`)
    const [capacity] = this.#policies.active('capacity')
    const depth = (capacity?.parameters ?? POLICY_DEFAULTS).max_queue_depth
    if (this.messages.length >= depth)
      throw new LedgerQueueError(
        `the queue is full with ${depth} messages: send this one again later`,
      )
    const message = { ...given, processing_fee: fee }
    this.#insert(message)
    this.#sent.set(sender, count + 1)
    return message
  }

  /**
   * Returns a message's age in seconds. Changes to the wall clock after the message arrived have no
   * effect.
   */
  ageOf(message: QueueMessage): number {
    const nowMs = this.#clock.monotonic()
    const known = this.#madeMs.get(message)
    if (known !== undefined) return (nowMs - known) / 1000
    const age = Math.max(0, this.#clock.wall() - message.created_at)
    this.#madeMs.set(message, nowMs - age * 1000)
    return age
  }

  /**
   * Requeues a message that could not be delivered. It is not charged again, and does not count
   * against the sender's quota again.
   */
  retry(message: QueueMessage, retryCount: number = message.retry_count): void {
    const again = { ...message, retry_count: retryCount }
    this.#madeMs.set(again, this.#clock.monotonic() - this.ageOf(message) * 1000)
    this.#insert(again)
  }

  /** Removes and returns the next message, or undefined if the queue is empty. */
  take(): QueueMessage | undefined {
    this.#renewWindow()
    if (this.messages.length === 0) return undefined
    const [message] = this.messages.splice(this.#nextIndex(), 1) as [QueueMessage]
    this.#history.push(message.sender_id)
    if (this.#history.length > HISTORY) this.#history.shift()
    return message
  }

  /** Removes a message. Returns false if it is not in the queue. */
  remove(messageId: string): boolean {
    const at = this.messages.findIndex(({ message_id: id }) => id === messageId)
    if (at !== -1) this.messages.splice(at, 1)
    return at !== -1
  }

  #renewWindow(): void {
    const nowMs = this.#clock.monotonic()
    if (nowMs - this.#windowStartMs <= WINDOW_MS) return
    this.#sent.clear()
    this.#windowStartMs = nowMs
  }

  #priorityOf(message: QueueMessage, rules: readonly QueuePolicy[]): number {
    const { priority, processing_fee: fee, sender_id } = message
    const quota = this.#sent.get(sender_id) ?? 0
    const age = this.ageOf(message)
    return rules.reduce((value, policy) => {
      const fair =
        value *
        (1 - Math.min(quota / 50, 0.5)) *
        (1 + Math.min(age / 3600, 0.3)) *
        (1 + Math.min(fee / 1000, 0.2))
      return fair * customNumber(policy, 'fairness_factor', 1)
    }, BASE[priority])
  }

  #insert(message: QueueMessage): void {
    const rules = this.#policies.active('prioritization')
    const own = this.#priorityOf(message, rules)
    const { delivery_guarantee, recipient_id, sender_id } = message
    const before = (other: QueueMessage) =>
      delivery_guarantee === 'ordered' &&
      other.delivery_guarantee === 'ordered' &&
      other.sender_id === sender_id &&
      other.recipient_id === recipient_id
    const from = this.messages.findLastIndex(before) + 1
    const at = this.messages.findIndex(
      (other, index) => index >= from && this.#priorityOf(other, rules) < own,
    )
    this.messages.splice(at === -1 ? this.messages.length : at, 0, message)
  }

  /**
   * Returns the index of the next message to deliver. That is the first one, unless its sender has
   * had too many deliveries in a row and another sender is waiting.
   */
  #nextIndex(): number {
    const [head] = this.messages as [QueueMessage]
    for (const policy of this.#policies.active('prioritization')) {
      const most = customNumber(policy, 'max_consecutive_same_sender', IN_A_ROW_MAX)
      const latest = this.#history.slice(-most)
      if (latest.length < most || latest.some((sender) => sender !== head.sender_id)) continue
      const other = this.messages.findIndex(({ sender_id: sender }) => sender !== head.sender_id)
      if (other !== -1) return other
    }
    return 0
  }
}
