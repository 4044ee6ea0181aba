/**
 * Cancels the runs whose `timeoutMs` is over. The node does that, and not a worker, because a run
 * may spend all of its time in the backlog or in the line for a slot.
 */
import type { Cancel, Env } from '../../../core/base/index.ts'
import { errorLine } from '../../../core/wire/index.ts'
import { RUN_TIMED_OUT } from '../../wire/index.ts'
import type { Queue } from '../front/queue.ts'
import { cancelJob } from './cancel-job.ts'

/** A cancellation that fails is repeated, because the store reports the run again. */
export function cancelOverdueRuns({ log }: Pick<Env, 'log'>, queue: Queue): Cancel {
  return queue.jobs.followOverdue((id) => {
    cancelJob(queue, id, RUN_TIMED_OUT).catch((error: unknown) =>
      log
        .scope('queue')
        .debug(`overdue run not cancelled queue=${queue.name} id=${id} ${errorLine(error)}`),
    )
  })
}
