/**
 * Finds the faults in the queues of workers. A node sees only the dead letters of its own
 * consumers, and a worker forgets its own with the end of its call.
 */
import type { LogScope } from '../../../core/base/index.ts'
import { type Finding, RECENT_SECONDS } from '../../../core/telemetry/index.ts'
import { queueFindings, storedFacts } from '../../../jobs/server/for-workers.ts'
import { EVENTS_QUEUE } from '../../../jobs/wire/index.ts'
import type { Place } from './about-worker.ts'
import type { CallRecord } from './call-record.ts'
import type { Worker } from './known-workers.ts'
import { rhythmOf } from './rhythm.ts'
import { isLeftAlone } from './stopped-scheduler.ts'
import { withWorkerAsCause } from './waits-for-calls.ts'
import type { WorkerDegradations } from './worker-degradations.ts'
import type { WorkerSource } from './worker-source.ts'

export interface QueueJudgement {
  readonly source: WorkerSource
  readonly log: LogScope
  readonly place: Place
  /** Unix seconds. */
  readonly now: number
  /** The detectors come first, because their findings also have the step and a trace. */
  readonly detectors: Pick<WorkerDegradations, 'failingQueues' | 'judgedUntil'>
}

interface DroppedQueue {
  readonly worker: Worker
  /** The last call that has served it. */
  readonly call: CallRecord
}

/** A warning is sent by the second call that finds it, and each call looks before it works. */
const CALLS_UNTIL_ALERT = 3
const DEATHS_SECONDS_MAX = 3 * 86_400

export async function findQueueFaults(
  workers: readonly Worker[],
  { detectors, log, now, place: { clusterId, nodeId }, source }: QueueJudgement,
): Promise<Finding[]> {
  const [first] = workers
  if (first === undefined) return []
  const dropped = droppedQueues(workers, now)
  const names = [...workers.flatMap(({ queues }) => queues), ...dropped.keys(), EVENTS_QUEUE]
  const maxSeconds = Math.max(...workers.map((worker) => recentSecondsOf(worker, now)))
  const [rows, stranded] = await Promise.all([
    source.queues(names, { minSeconds: now - detectors.judgedUntil, maxSeconds }),
    strandedWork(dropped, source, now),
  ])
  const queues = rows.map((row) => ({ ...storedFacts(row, now, log), ...stranded.get(row.name) }))
  const by = { node_id: nodeId ?? first.name, cluster_id: clusterId, wall_clock: now, queues }
  const failing = detectors.failingQueues()
  return queueFindings(by)
    .filter(({ code, subject }) => code !== 'queue_dead_letters' || !failing.has(subject))
    .filter(({ severity }) => severity !== 'info')
    .map((finding) => withWorkerAsCause(finding, clusterId))
}

/** Dead letters stay recent until a scheduler that is still running has had time to alert. */
function recentSecondsOf({ calls }: Worker, now: number): number {
  const { lastCall, patienceSeconds } = rhythmOf(calls)
  const earliest = calls.filter(({ is_scheduled }) => is_scheduled).slice(-CALLS_UNTIL_ALERT)[0]
  if (earliest === undefined || now - lastCall.seen_at > patienceSeconds) return RECENT_SECONDS
  return Math.min(DEATHS_SECONDS_MAX, Math.max(RECENT_SECONDS, now - earliest.started_at))
}

/** Returns the queues that a worker no longer defines, after a rollback or a deploy. */
function droppedQueues(workers: readonly Worker[], now: number): Map<string, DroppedQueue> {
  const served = new Set(workers.flatMap(({ queues }) => queues))
  const latest = new Map<string, DroppedQueue>()
  for (const worker of workers)
    for (const call of worker.calls)
      for (const queue of call.queues)
        if (!served.has(queue) && call.seen_at > (latest.get(queue)?.call.seen_at ?? 0))
          latest.set(queue, { worker, call })
  return new Map(
    [...latest].filter(
      ([, { call, worker }]) => now - call.seen_at >= rhythmOf(worker.calls).patienceSeconds,
    ),
  )
}

/** Returns the facts that make a dropped queue unattended, if it has overdue work. */
async function strandedWork(
  dropped: ReadonlyMap<string, DroppedQueue>,
  source: WorkerSource,
  now: number,
) {
  const leftAt = Math.max(...[...dropped.values()].map(({ call }) => call.seen_at))
  const left = { queues: [...dropped.keys()], leftAt, leftDueAt: leftAt }
  const found = dropped.size === 0 ? [] : await source.unclaimedWork(left)
  const facts = found.flatMap((work) => {
    const { call } = dropped.get(work.queue) as DroppedQueue
    if (work.dueAt === null || !isLeftAlone(work, call, now)) return []
    const { name: consumer, release, seen_at: last_at } = call
    const node = release === undefined ? 'another deployment' : `release ${release}`
    const seconds = now - work.dueAt
    const unattended = {
      ...{ waiting: work.count, delayed: 0, idle_seconds: seconds, unattended_seconds: seconds },
      lost_consumers: [{ consumer, node, last_at }],
    }
    return [[work.queue, unattended] as const]
  })
  return new Map(facts)
}
