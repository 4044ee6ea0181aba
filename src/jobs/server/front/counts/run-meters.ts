/** Records the starts, signals and ends of the runs of workflows in the table of measurements. */

import { type Clock, copiedText } from '../../../../core/base/index.ts'
import type { WorkSeries, WorkTable } from '../../../../core/telemetry/index.ts'
import {
  type CaseAttribute,
  FAILED_RUN_TEXT,
  type WorkLabels,
  workflowOfQueue,
} from '../../../../core/wire/index.ts'
import type { StoredWait } from '../../../storage/index.ts'
import { JOB_RELAY_PREFIX, type JobEnd } from '../../../wire/index.ts'
import { errorOfJob } from '../jobs/job-store.ts'
import { waitName } from '../jobs/run-waits.ts'
import type { ErrorCauses } from './error-causes.ts'

export interface MeteredRun {
  readonly id: string
  readonly state: JobEnd
  readonly error: string | null
  /** The time since the run was started. */
  readonly ms: number
  /** The consumer that had the run last, if there is one. */
  readonly worker: string | undefined
}

const NO_LABELS: WorkLabels = {}
const NOTES_MAX = 1_000

/** Each method does nothing for a queue that does not belong to a workflow. */
export class RunMeters {
  readonly #clock: Clock
  readonly #work: WorkTable
  readonly #causes: ErrorCauses
  readonly #labelsOf: (consumer: string) => WorkLabels
  readonly #starts: WorkSeries
  readonly #ends: WorkSeries
  /** The attributes of the runs that are about to end, by their queue and id. */
  readonly #notes = new Map<string, readonly CaseAttribute[]>()

  constructor(
    clock: Clock,
    work: WorkTable,
    causes: ErrorCauses,
    labelsOf: (consumer: string) => WorkLabels,
  ) {
    this.#clock = clock
    this.#work = work
    this.#causes = causes
    this.#labelsOf = labelsOf
    this.#starts = work.series('run', { operation: 'start', entry: undefined })
    this.#ends = work.series('run')
  }

  started(queue: string, id: string | null, origin: WorkLabels | undefined): void {
    const workflow = workflowOfRun(queue, id ?? '')
    if (workflow !== undefined) this.#starts.meter(workflow, origin ?? NO_LABELS).count()
  }

  noted(queue: string, id: string, attributes: readonly CaseAttribute[]): void {
    if (workflowOfRun(queue, id) === undefined) return
    if (this.#notes.size >= NOTES_MAX) this.#notes.clear()
    this.#notes.set(copiedText(`${queue} ${id}`), attributes)
  }

  /** A run that was purged or replaced has not come to an end of its own, and is not recorded. */
  ended(queue: string, { error, id, ms, state, worker }: MeteredRun): void {
    const workflow = workflowOfRun(queue, id)
    if (workflow === undefined || state === 'removed') return
    const meter = this.#ends.meter(workflow, worker ? this.#labelsOf(worker) : NO_LABELS)
    const isDone = state === 'completed' || state === 'cancelled'
    this.#work.examples.addPart(meter, id, ms, isDone ? '' : state)
    const ranMs = Math.max(0, ms)
    const failure = isDone ? '' : this.#causes.latest(queue, errorOfJob(state, error) ?? state, id)
    if (isDone) meter.done(ranMs)
    else meter.failedOn({ name: FAILED_RUN_TEXT.write(id) }, failure, ranMs)

    const noted = this.#notes.get(`${queue} ${id}`)
    this.#notes.delete(`${queue} ${id}`)
    // A cancelled run is neither a good case nor a bad one.
    if (state === 'cancelled') return
    const { cases } = this.#work
    if (
      cases.draws('run', meter.name, ranMs, !isDone, this.#clock.monotonic(), noted !== undefined)
    )
      cases.keep({ id, ms: ranMs, error: failure, labels: meter.labels, attributes: noted ?? [] })
  }

  /** Records runs that PostgreSQL has expired without saying which. */
  expired(queue: string, count: number): void {
    const workflow = workflowOfQueue(queue)
    if (workflow !== undefined)
      this.#ends.meter(workflow, NO_LABELS).allFailed(count, errorOfJob('expired', null) as string)
  }

  /**
   * Records a signal that a run has stored. It is also a loss if the run waits for other signals. A
   * run that waits for none may simply not have come to its wait yet.
   * @param wait What the run was waiting for, if it was suspended.
   */
  signalled(queue: string, signal: string, wait: StoredWait | undefined, caller?: string): void {
    // The names of the node's own signals have the same prefix as the ids of relays.
    const workflow = workflowOfRun(queue, signal)
    if (workflow === undefined) return
    const reason = waitName(signal)
    const meter = this.#work.meter('run', workflow, { operation: 'signal', reason, caller })
    meter.count()
    if (wait !== undefined && wait.signals.length > 0 && !wait.signals.includes(reason))
      meter.lost('no_subscriber')
  }
}

/** Returns the workflow of a job, or undefined if the job is not a run. */
export function workflowOfRun(queue: string, id: string): string | undefined {
  return id.startsWith(JOB_RELAY_PREFIX) ? undefined : workflowOfQueue(queue)
}
