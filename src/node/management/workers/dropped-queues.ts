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
        summary: `${dueText(work)}, and worker '${worker.name}' no longer takes such work.`,
        evidence: [`${worker.name}: it last did ${duration(now - call.seen_at)} ago${release}`],
        remedy: `A rollback or a deploy has removed its definition. Deploy that again until this work has ended, or delete the work with ${shellCommand('mpreg queue delete', queue)}`,
        command: commands.jobList(`${place.clusterId}/${queue}`, 'waiting'),
        explainsCases: UNSERVED_CASES,
      },
    ]
  })
}

/** An earlier deployment may have had the latest request, so the scheduler's call counts too. */
function droppedQueues(workers: readonly Worker[], now: number): Map<string, DroppedQueue> {
  const served = new Set<string>()
  const latest = new Map<string, DroppedQueue>()
  for (const worker of workers) {
    const { lastCall, patienceSeconds } = rhythmOf(worker.calls)
    for (const queue of [...worker.queues, ...lastCall.queues]) served.add(queue)
    for (const call of worker.calls)
      for (const queue of call.queues)
        if (call.seen_at > (latest.get(queue)?.call.seen_at ?? 0))
          latest.set(queue, { worker, call, patienceSeconds })
  }
  return new Map(
    [...latest].filter(
      ([queue, { call, patienceSeconds }]) =>
        !served.has(queue) && now - call.seen_at >= patienceSeconds,
    ),
  )
}
