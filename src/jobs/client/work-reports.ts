/** Tells the queue that a handler is still working on a message, and how far it has come. */

import { describeThrown } from '../../core/base/index.ts'
import type { ContractChecks } from '../../core/client/contract/checks.ts'
import { ClientClosedError, DeliveryEndedError } from '../../core/client/errors.ts'
import { type ConsumerCalls, isConnectionError } from './consumer-calls.ts'
import { problemText } from './problem-texts.ts'
import { progressText } from './progress-text.ts'
import { isStorageFailure } from './storage-failures.ts'
import type { DeliveryClaim, Work } from './work-extender.ts'

export class WorkReports {
  readonly #calls: ConsumerCalls
  readonly #checks: ContractChecks | undefined

  constructor(calls: ConsumerCalls, checks: ContractChecks | undefined) {
    this.#checks = checks
    this.#calls = calls
  }

  /**
   * Extends the visibility timeout of a message. Resolves with false if it cannot be extended any
   * more. Never rejects.
   */
  async extend(work: Work): Promise<boolean | 'retry'> {
    const { attempt, messageId, token } = work
    const lose = (why: string): false => {
      work.handled?.abort(
        new DeliveryEndedError(`message ${messageId} of queue ${this.#calls.queue} ${why}`),
      )
      return false
    }
    try {
      const answer = await this.#calls.ask('queue_extend', {
        message_id: messageId,
        attempt,
        token,
      })
      const { extended } = answer as { readonly extended: boolean }
      return extended || lose(problemText('was taken back'))
    } catch (error) {
      if (isConnectionError(error)) return true
      if (error instanceof ClientClosedError) return lose(problemText('returns to the queue'))
      const why = describeThrown(error).message
      if (!work.isRetrying)
        this.#calls.log.warn(
          problemText('message is not extended', this.#calls.queue, messageId, why),
        )
      return isStorageFailure(error) ? 'retry' : true
    }
  }

  /** Never rejects. */
  async sendProgress({ attempt, messageId, token }: DeliveryClaim, value: unknown): Promise<void> {
    try {
      const kept = this.#checks ? this.#checks.stripProgress(this.#calls.queue, value) : value
      const progress = progressText(kept === value ? value : await kept)
      await this.#calls.ask('queue_progress', { message_id: messageId, attempt, token, progress })
    } catch (error) {
      if (isConnectionError(error) || error instanceof ClientClosedError) return
      this.#calls.log.warn(
        problemText(
          'progress is not stored',
          this.#calls.queue,
          messageId,
          describeThrown(error).message,
        ),
      )
    }
  }
}
