/** Decides which report counts if several queues of one name answer for a job. */
import { hasEnded } from '../../storage/index.ts'
import { isOpenJob, type JobReport } from '../../wire/index.ts'
import { SentCopies } from '../front/jobs/job-copies.ts'
import { type Announced, claimOf, compareOwners } from '../remote/merging/ownership.ts'
import type { CopyReport } from './job-reports.ts'

/** During a merge, a queue reports jobs that it does not know as waiting. */
export const WEIGHTS = { none: 0, unknown: 1, waiting: 2, open: 3, ended: 4 }

export interface Answer {
  readonly queue: Announced
  readonly report: CopyReport
}

export function weightOf(report: JobReport | undefined): number {
  if (report === undefined) return WEIGHTS.none
  const { state } = report
  if (state === 'unknown' || state === 'waiting') return WEIGHTS[state]
  return isOpenJob(state) ? WEIGHTS.open : WEIGHTS.ended
}

/** Returns whether two of these queues are going to become one. */
export function willMerge(queues: readonly Announced[]): boolean {
  const clusters = queues.flatMap((queue) => (claimOf(queue) ? queue.cluster_id : []))
  return new Set(clusters).size < clusters.length
}

/**
 * Of two queues that are merged, the copy that will stay counts. Otherwise the report with the
 * higher weight does, and that includes the reports of release 0.5.0, which describe no copies.
 */
export function outweighs(answer: Answer, best: Answer | undefined): boolean {
  if (best === undefined) return true
  const stays = compareOwners(answer.queue, best.queue) < 0
  const [staying, leaving] = stays ? [answer, best] : [best, answer]
  const [own, other] = [staying.report.copy, leaving.report.copy]
  if (own !== undefined && other !== undefined && willMerge([answer.queue, best.queue])) {
    const source = claimOf(leaving.queue) as string
    // The queue that stays waits for an attempt in the other one, and then takes its outcome.
    const isAwaited = leaving.report.state === 'running' && !hasEnded(own)
    return (isAwaited || new SentCopies(own.sent).replaces(source, other, own)) !== stays
  }
  const lead = weightOf(answer.report) - weightOf(best.report)
  // Of two queues that say `waiting`, one may only be expecting the job.
  return lead === 0 ? answer.report.copy !== undefined : lead > 0
}
