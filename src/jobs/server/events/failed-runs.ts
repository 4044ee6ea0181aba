/** Decides which runs of a key get an event, given that some of them may have failed. */
import type { Env } from '../../../core/base/index.ts'
import { logOncePer } from '../../../core/telemetry/index.ts'
import { workflowQueue } from '../../../core/wire/index.ts'
import { isFailure } from '../../storage/index.ts'
import { type EventOrigin, isOpenJob, type ListedJob } from '../../wire/index.ts'
import { wasKeptFrom } from '../front/jobs/kept-ids.ts'
import type { QueueAccess } from '../registry/queue-access.ts'
import type { Delivery } from './event-jobs.ts'

type NamedDelivery = Delivery & { readonly origin: EventOrigin }

const LOG_INTERVAL_MS = 10_000

export class FailedRuns {
  readonly #log: Env['log']
  readonly #access: QueueAccess
  readonly #warnings: ReturnType<typeof logOncePer>

  constructor({ clock, log }: Env, access: QueueAccess) {
    this.#log = log
    this.#access = access
    this.#warnings = logOncePer({ clock, intervalMs: LOG_INTERVAL_MS })
  }

  areKept({ workflow }: Pick<Delivery, 'workflow'>): boolean {
    return this.#access.keepsFailedRuns(workflowQueue(workflow))
  }

  /** Returns whether a run can take an event. A signal that can start a run needs an open one. */
  takes(event: Delivery, { state }: ListedJob): boolean {
    return isOpenJob(state) || (isFailure(state) && waitsForRetry(event) && this.areKept(event))
  }

  /**
   * Returns the ids of the runs that get an event, and warns if a failed run misses it. Of the runs
   * that have or had the key as their id, only the first gets a signal.
   */
  recipients(event: NamedDelivery, runs: readonly ListedJob[]): string[] {
    const { key = '', origin, signals, workflow } = event
    const failed = runs.find(({ state }) => isFailure(state))
    if (failed !== undefined && waitsForRetry(event) && !this.areKept(event))
      this.#warnings.log(workflow, (more) =>
        this.#log
          .scope('queue')
          .warn(
            `run ${failed.job_id} of workflow ${workflow} has ${failed.state}, so it misses event '${origin.name}', and a retry would go on without it. With queue: { keepFailedRuns: true }, such a run keeps its events${more}`,
          ),
      )
    const ids = new Set(runs.filter((run) => this.takes(event, run)).map(({ job_id }) => job_id))
    const namesakes = [...ids].filter((id) => id === key || wasKeptFrom(id, key))
    if (signals) for (const id of namesakes.slice(1)) ids.delete(id)
    return [...ids]
  }
}

function waitsForRetry({ signals, starts }: Delivery): boolean {
  return !(signals && starts)
}
