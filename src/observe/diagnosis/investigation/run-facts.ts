/** Says what one run or job waits for, what is in its way, and why it has failed. */
import { FAILED_STEP, type JobDetail } from '../../../core/wire/index.ts'
import { waitOf } from './one-run.ts'
import type { InvestigationSources, QueuedJob } from './sources.ts'
import type { RunFacts } from './wording.ts'

const WAITS_MAX = 5
const IN_ITS_WAY_MAX = 5

export async function runFacts(
  sources: InvestigationSources,
  { cluster, job, queue }: QueuedJob,
): Promise<RunFacts> {
  const awaited = job.ended_at === null ? awaitedBy(job, queue).slice(0, IN_ITS_WAY_MAX) : []
  const others = await Promise.all(awaited.map((one) => sources.job(one.queue, one.id)))
  const stateOf = (one: JobDetail) => ({
    ...{ id: one.job_id, state: one.state },
    waits_for: waitsOf(one),
  })
  const failed = job.steps.findLast(({ error, state }) => error !== null && state !== 'completed')
  // A run may have caught the error of a step, and then gone on or failed for another reason.
  const isCulprit =
    failed?.state === 'waiting' ||
    job.error?.includes(failed?.error ?? '') ||
    FAILED_STEP.exec(job.error ?? '')?.[1] === failed?.name
  const culprit = isCulprit ? failed : undefined
  const isWell = job.state === 'completed'
  // A job that was cancelled or has expired may still have the cause of an earlier attempt.
  const cause = (job.state === 'failed' || job.ended_at === null) && (culprit ?? job).cause
  return {
    ...stateOf(job),
    ...{ cluster, queue },
    ms: 1000 * ((job.ended_at ?? sources.now()) - job.submitted_at),
    error: isWell ? null : (job.error ?? culprit?.error ?? null),
    has_ended: job.ended_at !== null,
    failed_step: culprit?.name ?? null,
    last_step: job.steps.findLast(({ ended_at }) => ended_at !== null)?.name ?? null,
    stack_trace: isWell ? null : (culprit?.stack_trace ?? job.stack_trace ?? null),
    ...(cause && { cause }),
    unused_signals: [...new Set(job.signals.flatMap((one) => (one.is_unused ? one.name : [])))],
    in_its_way: others.flatMap((one) => (one ? { ...stateOf(one.job), queue: one.queue } : [])),
  }
}

/** Returns what an open run or job waits for, in words that fit after "waits for". */
function waitsOf(job: JobDetail): string[] {
  if (job.ended_at !== null) return []
  const waits = [
    ...(job.wait_reason === undefined ? [] : [job.wait_reason]),
    ...job.steps.filter(({ state }) => state === 'waiting').map(waitOf),
  ]
  if (waits.length > 0) return [...new Set(waits)].slice(0, WAITS_MAX)
  if (job.children.some(({ is_awaited }) => is_awaited)) return ['other jobs']
  if (job.state === 'running') return ['its handler']
  if (job.state === 'waiting') return ['a consumer']
  return job.attempts > 0 && job.attempt_log.at(-1)?.error ? ['a retry'] : []
}

function awaitedBy(job: JobDetail, queue: string): { queue: string; id: string }[] {
  const jobs = [
    ...job.steps.flatMap((step) => (step.state === 'waiting' && step.job) || []),
    ...job.children.filter(({ is_awaited }) => is_awaited),
  ]
  const all = [
    ...(job.slot_holders ?? []).map((id) => ({ queue, id })),
    ...jobs.map(({ job_id, queue_name }) => ({ queue: queue_name, id: job_id })),
  ]
  return [...new Map(all.map((one) => [JSON.stringify(one), one])).values()]
}
