/**
 * Stands in for the queue of a run. It answers the engine's reads from an export, and accepts its
 * writes without keeping them.
 */
import type { Env } from '../../core/base/index.ts'
import { encodeJson, parseJson, workflowQueue } from '../../core/wire/index.ts'
import { type JobLink, JobMessage } from '../client/job-message.ts'
import {
  CANCEL_SIGNAL,
  JOB_PLACE_MAX,
  JOB_RELAY_PREFIX,
  JOB_RETRY_HEADER,
  type JobHistoryPage,
  type StepRecord,
} from '../wire/index.ts'
import { noteName } from '../workflows/history.ts'
import { isOpen, type RunExport } from './run-export.ts'

/** How the engine has ended the delivery, unless it has completed or failed the run. */
export type LastRequest = 'cancelled' | 'continues' | 'waits'

type Arguments = Readonly<Record<string, unknown>>

export class ExportedQueue {
  readonly #run: RunExport
  readonly #list: string
  readonly #signals: string[]
  /** The time of the storage. It moves only when a rehearsal lets a timer end. */
  now: number
  lastRequest: LastRequest | undefined
  /**
   * Called when all steps have paused, with the time at which the next timer ends. The run goes on
   * if it resolves with true.
   */
  onPause: (wakeAt: number | null) => Promise<boolean> = async () => false

  constructor(run: RunExport) {
    this.#run = run
    this.#list = encodeJson([...run.records, overrulingNote(run)])
    this.#signals = run.signals.map((signal) => encodeJson(signal))
    // No timer of an ended run has ended after its last record.
    this.now = isOpen(run) ? run.exported_at : (run.records.at(-1)?.at ?? 0)
  }

  /** Returns the run as a delivery to a worker that is stopping, and therefore begins no step. */
  delivery(env: Env): JobMessage<unknown> {
    const { headers, id, input, workflow } = this.#run
    const link = {
      env,
      queue: workflowQueue(workflow),
      consumerId: 'replay',
      followers: { follow: () => () => {} },
      isConsumerStopping: () => true,
      ask: (fun: string, kwargs: Arguments) => this.#answer(fun, kwargs),
      sendProgress: async () => {},
    }
    // The function may change its input.
    const payload = parseJson(encodeJson(input ?? null))
    const fields = { messageId: id, topic: link.queue, payload, headers, attempt: 1, createdAt: 0 }
    return new JobMessage({ ...fields, reportProgress() {} }, link as unknown as JobLink)
  }

  /** Hides a request to cancel the run. The signal keeps its place, because records name places. */
  hideCancellation(): void {
    for (const [place, { at, name }] of this.#run.signals.entries())
      if (name === CANCEL_SIGNAL) this.#signals[place] = encodeJson({ name: JOB_RELAY_PREFIX, at })
  }

  cancel(): void {
    const value = { reason: 'the replay cancels it', retry: this.#run.headers[JOB_RETRY_HEADER] }
    this.#signals.push(encodeJson({ name: CANCEL_SIGNAL, at: this.now, value }))
  }

  async #answer(fun: string, kwargs: Arguments): Promise<unknown> {
    switch (fun) {
      case 'queue_job_read':
        return this.#page(kwargs as { steps: number; signals: number })
      case 'queue_job_answer':
      case 'queue_job_step':
        return { stored: true }
      case 'queue_job_close':
        return { outcome: 'closed' }
      case 'queue_job_suspend': {
        const isPause = kwargs.signals !== JOB_PLACE_MAX
        if (isPause && (await this.onPause(kwargs.wake_at as number | null)))
          return { outcome: 'signalled' }
        this.lastRequest = 'waits'
        return { outcome: 'suspended' }
      }
      case 'queue_job_restart':
        this.lastRequest = 'continues'
        return { stored: true }
      case 'queue_job_unwound':
        this.lastRequest = 'cancelled'
        return { cancelled: true }
      default:
        return {}
    }
  }

  #page({ signals, steps }: { readonly steps: number; readonly signals: number }): JobHistoryPage {
    return {
      steps: steps === 0 ? [this.#list] : [],
      signals: this.#signals.slice(signals),
      is_complete: true,
      is_held: true,
      now: this.now,
    }
  }
}

/**
 * A worker that doubts its code leaves the run to others for some seconds, and then goes on. This
 * note says that those seconds are over.
 */
function overrulingNote({ headers, records }: RunExport): StepRecord {
  return {
    ...{ name: noteName('unfit'), note: 'unfit', kind: 'step', state: 'completed' },
    ...{ started_at: 0, at: Number.MIN_SAFE_INTEGER, after: -1 },
    generation: records[0]?.generation,
    retry: headers[JOB_RETRY_HEADER],
  }
}
