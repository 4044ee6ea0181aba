/**
 * A message that a consumer has while it is being stored. Its sender is answered when it cannot be
 * lost any more: it is stored, or the consumer has acknowledged it. If it cannot be stored, what
 * the consumer makes of it decides.
 */
import { type Added, StorageError } from '../../../storage/index.ts'

export interface EarlyDeliveryInit {
  readonly adding: Promise<Added>
  /**
   * Its sender may repeat it, also after a restart, and so hears nothing before the store knows of
   * it.
   */
  readonly isKnownOnceStored: boolean
  /**
   * From now on it is as any other message.
   * @returns when it is removed, if it was acknowledged before
   */
  onStored(id: number): Promise<void> | undefined
  /** One of the two is called, once. */
  onAccepted(): void
  onRefused(error: unknown): void
}

export class EarlyDelivery {
  readonly #init: EarlyDeliveryInit
  /** Resolves when the store has answered, whatever it said. */
  readonly settled: Promise<void>
  #isAnswered = false
  #isRefused = false
  #isAcknowledged = false
  /** Why the message is not stored. */
  #problem: unknown
  /** Of a message that was acknowledged before it was stored. */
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

  /** Its consumer has acknowledged it. */
  accept(): void {
    this.#isAcknowledged = true
    if (!this.#init.isKnownOnceStored || this.#problem !== undefined) this.#answerAccepted()
  }

  /**
   * Its consumer does not have it any more. The sender hears of it if the store never had the
   * message either.
   */
  refuse(): void {
    this.#isRefused = true
    this.#answerRefused()
  }

  /**
   * Of one that was acknowledged: resolves when it cannot be redelivered.
   * @throws StorageError (by way of the promise)
   */
  async removed(): Promise<void> {
    await this.settled
    // Whether it was stored is not known, so it may be redelivered.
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
