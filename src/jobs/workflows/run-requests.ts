/** The requests with which one delivery of a run reads and stores its steps. */

import { describeThrown } from '../../core/base/index.ts'
import { RpcError, thrownClassOf } from '../../core/wire/browser.ts'
import { DeliveryRequests, isUnknownToNode, mayPass } from '../client/delivery-requests.ts'
import type { JobMessage } from '../client/job-message.ts'
import { problemText } from '../client/problem-texts.ts'
import {
  type Closing,
  type JobHistoryPage,
  type JobReference,
  LENDERS_SIGNAL,
  type LendersSignal,
  type RunWait,
  type Suspension,
} from '../wire/browser.ts'
import { WorkflowDefinitionError } from './workflow-errors.ts'

type Restarted = { readonly stored: boolean; readonly is_over?: boolean }

/** Released nodes send no code for this refusal. */
const UNKNOWN_WAIT = "unexpected keyword argument 'wait'"

interface Written {
  readonly stored: boolean
  readonly signals?: number
}

/** Returns the argument `tooOld` of `askNewer`. */
export function tooOldFor(subject: string): (cause: unknown) => Error {
  return (cause) => {
    const problem = `${subject} needs nodes of release 0.6.0 or later (${describeThrown(cause).message}): upgrade them`
    return new WorkflowDefinitionError(problem, { cause })
  }
}

/** Each method rejects with a `DeliveryEndedError` if this worker has lost the run. */
export class RunRequests extends DeliveryRequests<JobMessage<unknown>> {
  /** Set once the queue has turned out to be on a node of release 0.4.0. */
  #lacksRead = false

  /** Reads a page of the history, after this many lists of records and this many signals. */
  read(steps: number, signals: number): Promise<JobHistoryPage> {
    return this.confirming(async () => {
      const page = await this.#readPage({ steps, signals })
      return page.is_held === true && page
    })
  }

  /** Resolves with the number of the run's signals, or with 0 if none has come meanwhile. */
  async write(
    place: number,
    records: string,
    { hasAnswer }: { readonly hasAnswer: boolean },
  ): Promise<number> {
    const { signals = 0 } = await this.confirming(async () => {
      const kwargs = { place, records }
      const answer = await (hasAnswer
        ? this.askNewer<Written>('queue_job_answer', kwargs, tooOldFor('the answer to a request'))
        : this.ask<Written>('queue_job_step', kwargs))
      return answer.stored && answer
    })
    return signals
  }

  /** Resolves with false if the run has more signals than these, so that it must go on. */
  async suspend(signals: number, wakeAt: number | null, wait?: RunWait): Promise<boolean> {
    await this.message.progressSent
    const outcome = await this.confirming(async () => {
      const answer = await this.#suspend({ signals, wake_at: wakeAt }, wait)
      return answer.outcome !== 'lost' && answer.outcome
    })
    return outcome === 'suspended'
  }

  /**
   * Resolves with whether the same write has ended the delivery, which an older node leaves open.
   */
  async restart(records: string, dropped: readonly number[]): Promise<boolean> {
    const { is_over: isOver = false } = await this.confirming(async () => {
      const tooOld = (cause: unknown) =>
        new WorkflowDefinitionError(
          problemText('node is too old for continueAsNew', describeThrown(cause).message),
          { cause },
        )
      const kwargs = { records, dropped }
      const answer = await this.askNewer<Restarted>('queue_job_restart', kwargs, tooOld)
      return answer.stored && answer
    })
    return isOver
  }

  /** A node of release 0.5.0 cannot close a run, and accepts signals until it has completed. */
  close(signals: number): Promise<Exclude<Closing, 'lost'>> {
    return this.confirming(async () => {
      try {
        const { outcome } = await this.ask<{ outcome: Closing }>('queue_job_close', { signals })
        return outcome !== 'lost' && outcome
      } catch (error) {
        if (isUnknownToNode(error)) return 'closed'
        throw error
      }
    })
  }

  /** @param fairKey The fair key of `job`. */
  async lend(job: JobReference, offer: LendersSignal, fairKey: string | undefined): Promise<void> {
    if (await this.#askIfPossible('queue_job_lend', { ...job, ...offer })) return
    // A node of release 0.5.0 can only pass the lenders on, and let a run begin above the limit.
    await this.#askIfPossible('queue_job_signal', { ...job, name: LENDERS_SIGNAL, value: offer })
    if (offer.lenders.some((one) => one.queue_name === job.queue_name && one.fair_key === fairKey))
      await this.#askIfPossible('queue_job_admit', { ...job })
  }

  /** Ends the run as cancelled. */
  async unwound(reason: string): Promise<void> {
    await this.message.progressSent
    await this.confirming(
      async () =>
        (await this.ask<{ cancelled: boolean }>('queue_job_unwound', { reason })).cancelled,
    )
  }

  /** Resolves with false if the node refuses the request for good. */
  async #askIfPossible(fun: string, kwargs: Readonly<Record<string, unknown>>): Promise<boolean> {
    const { isDone } = await this.repeating(() =>
      this.message.ask(fun, kwargs).then(
        () => ({ isDone: true }),
        (error: unknown) => {
          const isRefused = error instanceof RpcError && !mayPass(error)
          const isGone = thrownClassOf(error) === 'QueueNotFoundError'
          if (isRefused || isGone || isUnknownToNode(error)) return { isDone: false }
          throw error
        },
      ),
    )
    return isDone
  }

  /** A node of release 0.4.0 refuses `wait`, and any request may reach such a node. */
  async #suspend(kwargs: object, wait: RunWait | undefined): Promise<{ outcome: Suspension }> {
    try {
      if (wait !== undefined && !this.#lacksRead)
        return await this.ask('queue_job_suspend', { ...kwargs, wait })
    } catch (error) {
      if (!describeThrown(error).message.includes(UNKNOWN_WAIT)) throw error
    }
    return this.ask('queue_job_suspend', kwargs)
  }

  /** The history of release 0.4.0 does not check the delivery, but an extension does. */
  async #readPage(skipped: { steps: number; signals: number }): Promise<JobHistoryPage> {
    try {
      if (!this.#lacksRead) return await this.ask('queue_job_read', skipped)
    } catch (error) {
      if (!isUnknownToNode(error)) throw error
    }
    const { message } = this
    const { attempt, consumerId, messageId } = message
    const [page, extension] = await Promise.all([
      message.ask('queue_job_history', { job_id: messageId, ...skipped }),
      message.ask('queue_extend', { message_id: messageId, subscriber_id: consumerId, attempt }),
    ])
    this.#lacksRead = true
    return { ...(page as JobHistoryPage), is_held: (extension as { extended: boolean }).extended }
  }
}
