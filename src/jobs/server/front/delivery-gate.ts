/** Records the reasons why a queue has temporarily stopped delivering, even if it has messages. */

export type StopReason =
  /** An operator has paused the queue. */
  | 'paused'
  /** The node is being taken out of service. */
  | 'held'
  /** The messages are moving to the queue of another node. */
  | 'transferring'
  /** Another queue of the name may know outcomes of the jobs that wait here. */
  | 'merging'
  /** The delivery of a possible poison message is being written to the store. */
  | 'recording'
  | 'closed'

export class DeliveryGate {
  readonly #reasons = new Set<StopReason>()

  get isOpen(): boolean {
    return this.#reasons.size === 0
  }

  is(reason: StopReason): boolean {
    return this.#reasons.size > 0 && this.#reasons.has(reason)
  }

  stop(reason: StopReason): void {
    this.#reasons.add(reason)
  }

  /** Withdraws one reason. The queue delivers again when no other is left. */
  lift(reason: StopReason): void {
    this.#reasons.delete(reason)
  }
}
