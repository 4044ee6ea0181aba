/**
 * Finds the faults in the queues of workers. A node sees only the dead letters of its own
 * consumers, and a worker forgets its own with the end of its call.
 */
import type { LogScope } from '../../../core/base/index.ts'
import { type Finding, RECENT_SECONDS } from '../../../core/telemetry/index.ts'
import { EVENTS_QUEUE } from '../../../jobs/wire/index.ts'
import type { Place } from './about-worker.ts'
import { findDroppedQueues } from './dropped-queues.ts'
import type { Worker } from './known-workers.ts'
import { rhythmOf } from './rhythm.ts'
import { withWorkerAsCause } from './waits-for-calls.ts'
import type { WorkerDegradations } from './worker-degradations.ts'
import type { WorkerSource } from './worker-source.ts'

export interface QueueJudgement {
  readonly source: WorkerSource
  readonly log: LogScope
  readonly place: Place
  /** Unix seconds. */
  readonly now: number
  /** Dead letters are omitted if a detector reports them, with their step and a trace. */
  readonly detectors: Pick<WorkerDegradations, 'judgedUntil' | 'reportedUntil'>
}

/**
 * A dead letter from one call is found by the next and alerted by the third, because a call runs
 * the detectors before it takes work.
 */
const CALLS_UNTIL_ALERT = 3
const DEATHS_SECONDS_MAX = 3 * 86_400

export async function findQueueFaults(
  workers: readonly Worker[],
  { detectors, log, now, place, source }: QueueJudgement,
): Promise<Finding[]> {
  const windows = new Map(
    workers.flatMap((worker) =>
      [...worker.queues, ...(worker.ownsEvents ? [EVENTS_QUEUE] : [])].map(
        (queue) => [queue, { worker, seconds: recentSecondsOf(worker, now) }] as const,
      ),
    ),
  )
  if (windows.size === 0) return []
  const maxSeconds = Math.max(...[...windows.values()].map(({ seconds }) => seconds))
  const [rows, dropped] = await Promise.all([
    source.queues([...windows.keys()], { minSeconds: now - detectors.judgedUntil, maxSeconds }),
    findDroppedQueues(workers, source, now, place),
  ])
  // A node without PostgreSQL must not load that engine.
  const { queueFindings, storedFacts } = await import('../../../jobs/server/for-workers.ts')
  const found = rows.flatMap((row) => {
    const { seconds, worker } = windows.get(row.name) as { seconds: number; worker: Worker }
    const since = Math.max(now - seconds, detectors.reportedUntil(row.name))
    const by = { clusterId: place.clusterId, nodeId: place.nodeId ?? worker.name, now }
    return queueFindings(storedFacts(row, { log, now, since }), by)
  })
  return [...found, ...dropped].map((finding) => withWorkerAsCause(finding, place.clusterId))
}

/** Dead letters stay recent until a scheduler that is still running has had time to alert. */
function recentSecondsOf({ calls }: Worker, now: number): number {
  const { awaitedSince = now, patienceSeconds } = rhythmOf(calls)
  const [earliest] = calls.filter(({ is_scheduled }) => is_scheduled).slice(-CALLS_UNTIL_ALERT)
  if (earliest === undefined || now - awaitedSince > patienceSeconds) return RECENT_SECONDS
  return Math.min(DEATHS_SECONDS_MAX, Math.max(RECENT_SECONDS, now - earliest.started_at))
}
