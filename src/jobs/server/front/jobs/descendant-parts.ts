/**
 * The parts in which a run lists its children, jobs and forks. Unlike its steps, they outlast a new
 * generation. The name ends with the id of the relay or of the fork. The value is the `after` of
 * that job, so it is an empty list for a fork.
 */

import { userJobId } from '../../../../core/wire/index.ts'
import { JOB_PARTS, type JobPart } from '../../../storage/index.ts'
import {
  JOB_RELAY_HEADER,
  JOB_RELAY_PREFIX,
  type JobReference,
  RELAY_ID,
  type StepRecord,
} from '../../../wire/index.ts'
import type { BlockedJob, CopiedHistory } from './stored-job.ts'

/**
 * Returns the run to which a job relays an outcome. The job's id becomes the name of the signal.
 * Without the prefix, any sender of jobs could send a signal that a workflow waits for, such as an
 * approval.
 */
export function relayTargetOf(id: string, { options }: BlockedJob): string | undefined {
  return id.startsWith(JOB_RELAY_PREFIX) ? options.headers?.[JOB_RELAY_HEADER] : undefined
}

/**
 * Returns the part that a new blocked job gives to its ancestor. Another customer's run may have
 * taken that id by now. A relay therefore only corrects a part from {@link plannedParts}, and a
 * fork is refused.
 */
export function descendantPart(
  id: string,
  job: BlockedJob,
  history?: CopiedHistory,
): (JobPart & { readonly id: string }) | undefined {
  const ancestor = id.startsWith(JOB_RELAY_PREFIX)
    ? relayTargetOf(id, job)
    : originalIn(history?.parts[0]?.value)
  if (ancestor === undefined) return undefined
  return { id: ancestor, name: JOB_PARTS.descendant + id, value: JSON.stringify(job.after) }
}

/**
 * Returns the parts for the jobs that these records plan. Such a job may be submitted and never get
 * its relay. Otherwise the relay corrects its id, in case the plan has not named its user.
 */
export function plannedParts(records: readonly StepRecord[]): JobPart[] {
  return records.flatMap((record) => {
    const { at, is_submitted, refusals, relay } = record
    const job = jobOfStep(record)
    return job && relay && !is_submitted && !refusals
      ? { name: JOB_PARTS.descendant + relay, value: JSON.stringify([{ ...job, planned_at: at }]) }
      : []
  })
}

/** Returns the job of a step, with the id that it has after its submission. */
export function jobOfStep({
  is_resumed,
  is_submitted,
  job,
  user,
}: StepRecord): JobReference | undefined {
  return job && !is_submitted && !is_resumed ? withUser(job, user) : job
}

/** Leaves the id alone if the user does not fit into it, because no such job can be submitted. */
export function withUser<Job extends JobReference>(job: Job, user: string | undefined): Job {
  try {
    return user === undefined ? job : { ...job, job_id: userJobId(user, job.job_id) }
  } catch {
    return job
  }
}

/** Reads such a part of a run in this queue. A fork has no relay. */
export function descendantIn(
  queue: string,
  { name, value }: JobPart,
): JobReference & { readonly relay?: string; readonly planned_at?: number } {
  const id = name.slice(JOB_PARTS.descendant.length)
  const [job] = JSON.parse(value) as JobReference[]
  return job === undefined ? { queue_name: queue, job_id: id } : { ...job, relay: id }
}

/** Returns the id of a fork's original, given its first list of records. */
export function originalIn(list = '[]'): string | undefined {
  return (JSON.parse(list) as StepRecord[])[0]?.origin?.fork_of?.job_id
}

/** Returns the relay that the text of a waiter names. */
export function relayIn(waiter: string | undefined): string | undefined {
  return RELAY_ID.exec(waiter ?? '')?.[0]
}
