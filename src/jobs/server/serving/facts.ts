/** Collects the facts about a node's queues for the doctor. */

import { NO_TRIGGERS } from '../../wire/index.ts'
import type { AbsentQueue } from '../diagnosis/absence-doctor.ts'
import type { ConsumerWatch } from '../diagnosis/consumer-watch.ts'
import type { ReturnedQueue } from '../diagnosis/division-doctor.ts'
import { faultsOf, hasFailedRuns } from '../diagnosis/faults.ts'
import type { QueueFacts } from '../front/counts/fact-types.ts'
import type { Queue } from '../front/queue.ts'
import { announcedCounts, totalOf } from '../remote/announced-counts.ts'
import type { MergeClaims } from '../remote/merging/claims.ts'
import type { MissedQueue } from '../remote/unavailable-queues.ts'

const QUEUES_REPORTED_MAX = 200

/**
 * Returns the facts of the queues that have waiting messages, recent failures or failed runs. If
 * there are too many, those with the fewest signs of a fault are left out.
 */
export function queueFacts(
  queues: readonly Queue[],
  watch: Pick<ConsumerWatch, 'of'> | undefined,
): QueueFacts[] {
  return queues
    .map((queue) => factsOfQueue(queue, watch))
    .filter((one) => isActive(one) || hasFailedRuns(one))
    .sort(
      (a, b) =>
        Number(isActive(b)) - Number(isActive(a)) ||
        b.dead_letters - a.dead_letters ||
        b.waiting - a.waiting,
    )
    .slice(0, QUEUES_REPORTED_MAX)
}

/** A streak of failures lasts until the next success, so it counts only while it is a fault. */
function isActive(queue: QueueFacts): boolean {
  if (queue.waiting > 0 || queue.deaths !== undefined) return true
  return queue.failing !== undefined && (!hasFailedRuns(queue) || faultsOf(queue).length > 0)
}

/** @param watch The consumer monitor, or undefined if the node takes no measurements. */
export function factsOfQueue(
  queue: Queue,
  watch: Pick<ConsumerWatch, 'of'> | undefined,
): QueueFacts {
  const counts = queue.statistics()
  return {
    name: queue.name,
    waiting: counts.current_queue_size,
    waiting_max: queue.config.max_size,
    in_flight: counts.current_in_flight_count,
    dead_letters: counts.dead_letters,
    ...(counts.dead_letters_dropped > 0 && { dead_letters_dropped: counts.dead_letters_dropped }),
    consumers: queue.subscriptionCount + counts.waiting_receivers,
    idle_seconds: queue.idleSeconds,
    refused: counts.messages_refused,
    delayed: queue.delayedCount,
    held: queue.heldByKey()?.messages,
    delivered: queue.hasPast ? undefined : counts.messages_received,
    paused: queue.isPaused,
    ...(queue.jobs.summary().outcomes_kept > 0 && { has_jobs: true }),
    ...((queue.config.triggers ?? NO_TRIGGERS) !== NO_TRIGGERS && { has_triggers: true }),
    ...watch?.of(queue),
    shared_id: queue.shared?.id,
  }
}

/** Returns the queues that were deleted while this node was unreachable. */
export function returnedQueues(
  queues: readonly Queue[],
  claims: MergeClaims | undefined,
): ReturnedQueue[] {
  return queues.flatMap((queue) => {
    const deletedMs = claims?.of(queue.name)?.deletedMs
    if (deletedMs === undefined) return []
    const { current_queue_size: waiting } = queue.statistics()
    return [{ name: queue.name, waiting, deleted_at: deletedMs / 1000 }]
  })
}

/**
 * Describes the durable queues that this node can no longer reach, and which of its own jobs wait
 * for them.
 */
export function absentQueues(missed: readonly MissedQueue[], own: readonly Queue[]): AbsentQueue[] {
  if (missed.length === 0) return []
  const waits = own.flatMap(({ jobs, name }) =>
    jobs.summary().waits.map((job) => ({ ...job, queue: name })),
  )
  return missed
    .map(({ entry, since, state }): AbsentQueue => {
      const { node_id: owner, queue_name: name } = entry
      const counts = announcedCounts(entry)
      const blocked = waits.filter(({ waits_for }) =>
        waits_for.some(({ queue_name }) => queue_name === name),
      )
      return {
        name,
        owner,
        state,
        since,
        waiting_jobs: blocked.map(({ job_id, queue }) => `${queue}/${job_id}`),
        ...(blocked[0] && { blocked_queue: blocked[0].queue }),
        ...(counts && { counts }),
      }
    })
    .filter(({ counts, state }) => state === 'unreachable' || (counts && totalOf(counts) > 0))
    .slice(0, QUEUES_REPORTED_MAX)
}
