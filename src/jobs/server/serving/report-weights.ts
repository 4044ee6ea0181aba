/** Decides which report counts if several queues of one name answer for a job. */
import { hasEnded } from '../../storage/index.ts'
import { isOpenJob, isRetryableJob, type JobReport } from '../../wire/index.ts'
import { SentCopies } from '../front/jobs/job-copies.ts'
import type { CopyReport } from '../jobs/job-reports.ts'
import {
  type Announced,
  claimOf,
  compareOwners,
  targetOf,
  willMerge,
} from '../remote/merging/ownership.ts'

/** During a merge, a queue reports jobs that it does not know as waiting. */
export const WEIGHTS = { unknown: 1, waiting: 2, open: 3, ended: 4 }

export interface Answer {
  readonly queue: Announced
  readonly report: CopyReport
}

export function weightOf({ state }: JobReport): number {
  if (state === 'unknown' || state === 'waiting') return WEIGHTS[state]
  return isOpenJob(state) ? WEIGHTS.open : WEIGHTS.ended
}

/**
 * Returns whether this outcome may have reached a queue that has not answered, and may have been
 * retried there.
 * @param answering The nodes that have answered.
 */
export function mayBeRetried({ queue, report }: Answer, answering: ReadonlySet<string>): boolean {
  const target = targetOf(queue)
  return target !== undefined && !answering.has(target) && isRetryableJob(report.state)
}

/** The answer that counts for a job. */
export type Counting<A extends Answer> = A & {
  /**
   * The answers of the queues whose copies may yet stay in place of this one. That depends on how
   * the attempt ends that this one is running.
   */
  readonly rivals?: readonly A[]
}

/**
 * If the two queues are being merged, this returns the answer whose copy will stay. Otherwise it
 * returns the one with the higher weight.
 */
export function counting<A extends Answer>(answer: A, best: Counting<A> | undefined): Counting<A> {
  if (best === undefined) return answer
  if (willMerge([answer.queue, best.queue])) {
    const stays = compareOwners(answer.queue, best.queue) < 0
    const chosen = stays ? countingCopy<A>(answer, best) : countingCopy<A>(best, answer)
    if (chosen !== undefined) return chosen
  }
  return weightOf(answer.report) > weightOf(best.report) ? answer : best
}

/** Returns undefined if the reports say too little about their copies. */
function countingCopy<A extends Answer>(
  staying: Counting<A>,
  leaving: Counting<A>,
): Counting<A> | undefined {
  const [{ copy: own }, { copy: other, state }] = [staying.report, leaving.report]
  // A merging queue also reports an unknown job as waiting, but describes no copy of it.
  if (own === undefined) return other && staying.report.state === 'waiting' ? leaving : undefined
  const source = claimOf(leaving.queue) as string
  const sent = new SentCopies(own.sent)
  // The leaving queue describes no copy if it lacks the job, or does not know of the merge yet.
  if (other === undefined)
    return state === 'waiting' || state === sent.stateFrom(source) ? staying : undefined
  if (sent.replaces(source, other, own)) return leaving
  // The queue that stays waits for an attempt in the other one, and takes its outcome if it has
  // one.
  if (state !== 'running' || hasEnded(own)) return staying
  return { ...leaving, rivals: [staying, ...(staying.rivals ?? []), ...(leaving.rivals ?? [])] }
}
