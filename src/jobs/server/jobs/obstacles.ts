/** Tells which other jobs a job cannot go on without. These are the edges for deadlocks.ts. */

import { WAIT_FOR_SLOT } from '../../../core/wire/index.ts'
import type { JobObstacles, Obstacle } from '../../wire/index.ts'
import type { JobStore, StoredJob } from '../front/jobs/job-store.ts'
import { isJobWait } from '../front/jobs/run-waits.ts'
import type { Queue } from '../front/queue.ts'
import { openSteps } from './step-history.ts'

/** Returns null if the job may go on while all other jobs stay as they are. */
export async function obstaclesOf({ jobs, name }: Queue, id: string): Promise<JobObstacles | null> {
  const job = await jobs.stored(id)
  if (job === undefined) return null
  const obstacles = await awaitedBy(jobs, name, job)
  if (obstacles.length === 0) return null
  return {
    obstacles,
    is_held: job.waitReason === WAIT_FOR_SLOT,
    submitted_at: job.submittedMs / 1000,
  }
}

async function awaitedBy(store: JobStore, queue: string, job: StoredJob): Promise<Obstacle[]> {
  const { id, state, waitReason } = job
  if (state === 'blocked') return [...((await store.reports([id]))[0]?.waits_for ?? [])]
  if (state !== 'suspended') return []
  if (waitReason === WAIT_FOR_SLOT)
    return (await store.slots.blockersOf(id)).map((job_id) => ({ queue_name: queue, job_id }))
  if (!isJobWait(waitReason)) return []
  const obstacles: Obstacle[] = []
  for (const step of await openSteps(store, id)) {
    // The function may be in a race, so any timer or signal can end its whole wait.
    if (step.job === undefined || !step.is_submitted || step.wake_at !== undefined) return []
    const isAside = !step.is_tied && step.lent === undefined
    obstacles.push({ ...step.job, ...(isAside && { is_aside: true }) })
  }
  return obstacles
}
