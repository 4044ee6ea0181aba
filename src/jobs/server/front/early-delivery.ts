/**
 * Tracks a message that is delivered to a consumer while it is still being stored. The sender gets
 * its reply once the message can no longer be lost, that is, once it is stored or acknowledged. If
 * storing fails, the consumer's outcome decides the reply.
 */

import { StorageError } from '../../../core/storage/index.ts'
import type { Added } from '../../storage/index.ts'

export interface EarlyDeliveryInit {
  readonly adding: Promise<Added>
  /**
   * Set if the sender may repeat the message, even after a restart. The sender then gets no reply
   * until the store has the message.
   */
  readonly isKnownOnceStored: boolean
  /**
   * Called when the message is stored. From then on it is handled like any other message.
   * @returns A promise for its removal from the store, if it has already been acknowledged.
   */
  onStored(id: number): Promise<void> | undefined
  /** Exactly one of `onAccepted` and `onRefused` is called, once. */
  onAccepted(): void
  onRefused(error: unknown): void
}

export class EarlyDelivery {
  readonly #init: EarlyDeliveryInit
  /** Resolves when the write has either succeeded or failed. */
  readonly settled: Promise<void>
  #isAnswered = false
  #isRefused = false
  #isAcknowledged = false
  /** The error that prevented the message from being stored. */
  #problem: unknown
  /** The removal of a message that was acknowledged before it was stored. */
  #removal: Promise<void> | undefined

  constructor(init: EarlyDeliveryInit) {
    this.#init = init
    this.settled = init.adding.then(
      ({ id }) => {
        this.#removal = init.onStored(id)
        this.#answerAccepted()
      },
      (error: unknown) => {
        this.#problem = error
        if (this.#isAcknowledged) this.#answerAccepted()
        this.#answerRefused()
      },
    )
  }

  /** Called when the consumer has acknowledged the message. */
  accept(): void {
    this.#isAcknowledged = true
    if (!this.#init.isKnownOnceStored || this.#problem !== undefined) this.#answerAccepted()
  }

  /**
   * Called when the consumer no longer has the message. The sender gets a refusal if storing the
   * message fails too.
   */
  refuse(): void {
    this.#isRefused = true
    this.#answerRefused()
  }

  /**
   * Resolves once an acknowledged message can no longer be redelivered. Rejects with `StorageError`
   * if the store cannot confirm that.
   */
  async removed(): Promise<void> {
    await this.settled
    // It is unknown whether the message was stored, so it may be redelivered.
    if (this.#problem instanceof StorageError && this.#problem.code === 'storage_unavailable')
      throw this.#problem
    await this.#removal
  }

  #answerAccepted(): void {
    if (this.#isAnswered) return
    this.#isAnswered = true
    this.#init.onAccepted()
  }

  #answerRefused(): void {
    if (this.#isAnswered || this.#problem === undefined || !this.#isRefused) return
    this.#isAnswered = true
    this.#init.onRefused(this.#problem)
  }
}
