import { isMessageId } from '../config.ts'
import { JobArgumentError } from './job-errors.ts'

/** @throws {JobArgumentError} If no job can have this id. */
export function checkJobId(queue: string, id: string): void {
  const wanted = 'the id of a job, which has 1 to 128 visible ASCII characters'
  if (!isMessageId(id)) throw new JobArgumentError(queue, 'job_id', wanted)
}
