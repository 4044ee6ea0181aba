/** The errors of schedules. */
import { MpregError } from '../../../core/wire/index.ts'

/** A message cannot be scheduled. */
export class QueueScheduleError extends MpregError {
  override readonly name = 'QueueScheduleError'
  readonly code = 'invalid_queue_schedule'
}

export class ScheduleNotFoundError extends MpregError {
  override readonly name = 'ScheduleNotFoundError'
  readonly code = 'schedule_not_found'

  constructor(queue: string, schedule: string) {
    super(
      `queue ${queue} has no schedule ${schedule}; mpreg queue info ${queue} lists those it has`,
    )
  }
}
