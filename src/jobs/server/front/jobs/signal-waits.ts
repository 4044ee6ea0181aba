/**
 * Finds the borrowers that wait for a signal through their children, for rule 8 of slot-store.ts.
 * A worker knows only the waits of its own run, and the children may be in any queue on any node.
 */
import { type JobReference, type JobWaits, referenceText } from '../../../wire/index.ts'

const JOBS_MAX = 1_000
const ASKED_AT_ONCE = 10

export interface WaitSource {
  /** Asks the queue of a job, wherever that is. */
  waitsOf(job: JobReference): Promise<JobWaits>
}

/**
 * Whether a run waits for a signal or a request, itself or through the jobs that it awaits. A job
 * that cannot be asked is passed over.
 */
export async function waitsForSignal(source: WaitSource, run: JobReference): Promise<boolean> {
  const found = new Set([referenceText(run)])
  const unasked = [run]
  for (let asked = 0; unasked.length > 0 && asked < JOBS_MAX; asked += ASKED_AT_ONCE) {
    const jobs = unasked.splice(0, ASKED_AT_ONCE)
    for (const answer of await Promise.allSettled(jobs.map((job) => source.waitsOf(job)))) {
      const open = answer.status === 'fulfilled' ? answer.value.open : undefined
      if (open?.has_signal === true) return true
      for (const job of open?.jobs ?? []) {
        if (!found.has(referenceText(job))) unasked.push(job)
        found.add(referenceText(job))
      }
    }
  }
  return false
}
