/** Finds the work in queues that a worker no longer defines, after a rollback or a deploy. */
import {
  commands,
  duration,
  type Finding,
  shellCommand,
  UNSERVED_CASES,
} from '../../../core/telemetry/index.ts'
import { aboutWorker, type Place } from './about-worker.ts'
import type { CallRecord } from './call-record.ts'
import type { Worker } from './known-workers.ts'
import { rhythmOf } from './rhythm.ts'
import { dueText, isLeftAlone } from './stopped-scheduler.ts'
import type { WorkerSource } from './worker-source.ts'

interface DroppedQueue {
  readonly worker: Worker
  /** The last call that has served it. */
  readonly call: CallRecord
  readonly patienceSeconds: number
}

export async function findDroppedQueues(
  workers: readonly Worker[],
  source: WorkerSource,
  now: number,
  place: Place,
): Promise<Finding[]> {
  const dropped = droppedQueues(workers, now)
  if (dropped.size === 0) return []
  const leftAt = Math.min(...[...dropped.values()].map(({ call }) => call.seen_at))
  const found = await source.unclaimedWork({
    queues: [...dropped.keys()],
    leftAt,
    leftDueAt: leftAt,
  })
  return found.flatMap((work): Finding[] => {
    const { dueAt, queue } = work
    const { call, patienceSeconds, worker } = dropped.get(queue) as DroppedQueue
    if (dueAt === null || now - dueAt < patienceSeconds || !isLeftAlone(work, call, now)) return []
    const release = call.release === undefined ? '' : `, with release ${call.release}`
    return [
      {
        ...aboutWorker(worker, [queue], place),
        // A node's own finding about the queue has the same identity.
        ...{ code: 'queue_unattended', subject: queue, place: place.clusterId, causes: [] },
        severity: 'critical',
        since: Math.max(dueAt, call.seen_at),
        summary: `${dueText(work)}, and worker '${worker.name}' no longer serves that queue.`,
        evidence: [
          `${worker.name}: it last served this queue ${duration(now - call.seen_at)} ago${release}`,
        ],
        remedy: `If a rollback or a deploy has removed the definition, restore it until this work has finished. If the work is no longer needed, delete it with ${shellCommand('mpreg queue delete', queue)}`,
        command: commands.jobList(`${place.clusterId}/${queue}`, 'waiting'),
        explainsCases: UNSERVED_CASES,
      },
    ]
  })
}

/**
 * A queue is still served if the latest call or the scheduler's latest call has it. The latest call
 * alone may come from an earlier deployment.
 */
function droppedQueues(workers: readonly Worker[], now: number): Map<string, DroppedQueue> {
  const served = new Set(
    workers.flatMap(({ calls, queues }) => [...queues, ...rhythmOf(calls).lastCall.queues]),
  )
  const latest = new Map<string, DroppedQueue>()
  for (const worker of workers)
    for (const queue of new Set(worker.calls.flatMap(({ queues }) => queues)).difference(served)) {
      const own = worker.calls.filter(({ queues }) => queues.includes(queue))
      const call = own.reduce((a, b) => (b.seen_at > a.seen_at ? b : a))
      // Another route with the same worker's name may serve this queue less often.
      const patienceSeconds = Math.max(
        ...[worker.calls, own].map((calls) => rhythmOf(calls).patienceSeconds),
      )
      if (call.seen_at > (latest.get(queue)?.call.seen_at ?? 0))
        latest.set(queue, { worker, call, patienceSeconds })
    }
  return new Map(
    [...latest].filter(([, { call, patienceSeconds }]) => now - call.seen_at >= patienceSeconds),
  )
}
