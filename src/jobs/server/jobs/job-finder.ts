/**
 * Finds the queue that has a job. Without a fabric, that is the one queue of its name. A node uses
 * serving/job-search.ts instead, because several nodes may have a queue of one name.
 */
import type { Call } from '../../../core/rpc/calls.ts'
import type { JobReport } from '../../wire/index.ts'
import type { Queue } from '../front/queue.ts'
import type { Arguments, QueueAccess } from '../registry/queue-access.ts'
import type { JobReports, StatusRequest } from './job-reports.ts'

/** The inputs of an operation that name one job. */
export interface JobAddress {
  readonly queue_name: string
  readonly job_id: string
  /** Whether only a queue of this node counts. */
  readonly local_only: boolean
}

/**
 * Each method rejects with `QueueNotFoundError` or `QueueUnreachableError` if it finds no queue.
 */
export interface JobFinder {
  status(name: string, isLocal: boolean, call: Call, request: StatusRequest): Promise<JobReport[]>
  /**
   * Calls `run` with the queue that has a job, or forwards the call to that queue's node.
   * @param kwargs The arguments of the call, besides the queue's name and the job's id.
   */
  at(
    job: JobAddress,
    call: Call,
    kwargs: Arguments,
    run: (queue: Queue) => Promise<unknown>,
  ): Promise<unknown>
  /** Makes a change in every queue of this name. Other nodes get `call` with `kwargs`. */
  changeAll(
    name: string,
    call: Call,
    kwargs: Arguments,
    run: (queue: Queue) => Promise<void>,
  ): Promise<void>
}

export function createOwnFinder(access: QueueAccess, reports: JobReports): JobFinder {
  const at = async <T>(name: string, call: Call, run: (queue: Queue) => Promise<T>): Promise<T> =>
    access.at(name, true, call, () => ({}), run) as Promise<T>
  return {
    status: (name, _isLocal, call, request) =>
      at(name, call, (queue) =>
        reports.status(queue, { ...request, errors: 'whole' }, call.signal),
      ),
    at: (job, call, _kwargs, run) => at(job.queue_name, call, run),
    changeAll: (name, call, _kwargs, run) => at(name, call, run),
  }
}
