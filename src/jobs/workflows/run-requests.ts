/** The requests with which one delivery of a run reads and stores its steps. */

import { RpcError, thrownClassOf } from '../../core/wire/browser.ts'
import { DeliveryRequests, mayPass } from '../client/delivery-requests.ts'
import type { JobMessage } from '../client/job-message.ts'
import type {
  Closing,
  JobHistoryPage,
  JobReference,
  LendersSignal,
  RunWait,
  Suspension,
} from '../wire/browser.ts'

interface Written {
  readonly stored: boolean
  readonly signals?: number
}

/** Each method rejects with a `DeliveryEndedError` if this worker has lost the run. */
export class RunRequests extends DeliveryRequests<JobMessage<unknown>> {
  /** Reads a page of the history, after this many lists of records and this many signals. */
  read(steps: number, signals: number): Promise<JobHistoryPage> {
    return this.confirming(async () => {
      const page = await this.ask<JobHistoryPage>('queue_job_read', { steps, signals })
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
      const fun = hasAnswer ? 'queue_job_answer' : 'queue_job_step'
      const answer = await this.ask<Written>(fun, { place, records })
      return answer.stored && answer
    })
    return signals
  }

  /** Resolves with false if the run has more signals than these, so that it must go on. */
  async suspend(signals: number, wakeAt: number | null, wait?: RunWait): Promise<boolean> {
    await this.message.progressSent
    const outcome = await this.confirming(async () => {
      const kwargs = { signals, wake_at: wakeAt, wait: wait ?? null }
      const answer = await this.ask<{ outcome: Suspension }>('queue_job_suspend', kwargs)
      return answer.outcome !== 'lost' && answer.outcome
    })
    return outcome === 'suspended'
  }

  /** Replaces the history. The same write ends the delivery. */
  async restart(records: string, dropped: readonly number[]): Promise<void> {
    await this.confirming(
      async () => (await this.ask<Written>('queue_job_restart', { records, dropped })).stored,
    )
  }

  close(signals: number): Promise<Exclude<Closing, 'lost'>> {
    return this.confirming(async () => {
      const { outcome } = await this.ask<{ outcome: Closing }>('queue_job_close', { signals })
      return outcome !== 'lost' && outcome
    })
  }

  /** If the node refuses the offer for good, the job does without it. */
  async lend(job: JobReference, offer: LendersSignal): Promise<void> {
    await this.repeating(async () => {
      await this.message.ask('queue_job_lend', { ...job, ...offer }).catch((error: unknown) => {
        const isRefused = error instanceof RpcError && !mayPass(error)
        if (!isRefused && thrownClassOf(error) !== 'QueueNotFoundError') throw error
      })
      return true
    })
  }

  /** Ends the run as cancelled. */
  async unwound(reason: string): Promise<void> {
    await this.message.progressSent
    await this.confirming(
      async () =>
        (await this.ask<{ cancelled: boolean }>('queue_job_unwound', { reason })).cancelled,
    )
  }
}
