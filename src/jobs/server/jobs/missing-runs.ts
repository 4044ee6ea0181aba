/** Decides whether a time of a schedule may have had a run, although none is kept under its id. */
import { isFailure, JOB_PARTS, type ScannedJob } from '../../storage/index.ts'
import { jobsInMemoryMax } from '../front/count-limits.ts'
import { type JobStore, type OutcomeSettings, outcomeLimitsOf } from '../front/jobs/job-store.ts'
import type { Queue } from '../front/queue.ts'
import type { FoundSchedule } from '../registry/queue-catalog.ts'
import { ENDED_STATES, LATEST, STORED_STATES } from './job-inspection.ts'

const PAGE_SIZE = 1_000
/** This many of the jobs before a time are examined for one that shows that none was pruned. */
const WITNESSES_MAX = 100

/**
 * Returns why a time may have run, or undefined if it has not. If this time has not run, then
 * neither has a later one without a run.
 * @param ofNode The limits of the node, which the options of the queue override.
 */
export async function doubtAbout(
  { config, jobs, name }: Queue,
  { nowMs, schedule: { idsSinceMs = 0 } }: FoundSchedule,
  dueMs: number,
  ofNode: OutcomeSettings | undefined,
): Promise<string | undefined> {
  const before = { id: '', submittedMs: Math.floor(idsSinceMs) }
  const earlier = { states: STORED_STATES, before, sinceMs: dueMs, max: 1 }
  if (dueMs < idsSinceMs && (await jobs.scan(earlier)).length > 0)
    return `may be under another id: the schedule was added, upgraded or merged at ${new Date(idsSinceMs).toISOString()}`
  const hasSpared = config.keep_failed_runs !== undefined
  const prunedInOrder = ENDED_STATES.filter((state) => !(hasSpared && isFailure(state)))
  if (await keepsJobBefore(jobs, prunedInOrder, dueMs)) return undefined
  // Another process may have had a count limit that this one does not know.
  const { countMax, seconds } = outcomeLimitsOf(config, ofNode, jobsInMemoryMax(name))
  if (dueMs <= nowMs - 1000 * seconds)
    return `may have been pruned: the queue keeps ended runs for ${seconds} s`
  if (jobs.summary().outcomes_dropped > 0 || (await hasEndedJobs(jobs, countMax)))
    return 'may have been pruned to make room for later runs'
  return undefined
}

/** Jobs without a hold are pruned in the order of their ends, so the later ones are kept too. */
async function keepsJobBefore(
  jobs: JobStore,
  states: readonly string[],
  ms: number,
): Promise<boolean> {
  const before = { ...LATEST, submittedMs: ms }
  const ended = await jobs.scan({ states, before, sinceMs: 0, max: WITNESSES_MAX })
  for (const { id, sinceMs } of ended)
    if (sinceMs < ms && (await jobs.partSizes(id, JOB_PARTS.hold)).length === 0) return true
  return false
}

/** The summary of a queue in PostgreSQL is too old for this, and a database client has none. */
async function hasEndedJobs(jobs: JobStore, count: number): Promise<boolean> {
  let before: Pick<ScannedJob, 'id' | 'submittedMs'> = LATEST
  for (let left = count; left > 0; left -= PAGE_SIZE) {
    const max = Math.min(left, PAGE_SIZE)
    const page = await jobs.scan({ states: ENDED_STATES, before, sinceMs: 0, max })
    if (page.length < max) return false
    before = page.at(-1) as ScannedJob
  }
  return true
}
