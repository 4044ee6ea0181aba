/** Says what the unfinished messages of a queue, or the runs of a workflow, wait for. */
import {
  WAIT_FOR_EARLIER_RUN,
  WAIT_FOR_HANDLER,
  WAIT_FOR_ORDER_KEY,
  WAIT_FOR_RESUME,
  WAIT_FOR_RETRY,
  WAIT_FOR_STEP,
  WAIT_FOR_TIMER,
  WAIT_FOR_WORKER,
  workflowOfQueue,
} from '../../../../core/wire/index.ts'
import type { Queue } from '../queue.ts'
import { countIn, type OpenGroup } from './open-groups.ts'

export interface OpenWait extends Pick<OpenGroup, 'count' | 'id' | 'key' | 'oldestMs' | 'wait'> {
  /** Words that fit after "wait for". */
  readonly reason: string
}

/** A message that is delayed on purpose is not due, so it is not open work. */
const OF_MESSAGES = {
  ready: 'a consumer',
  rate_limited: 'the rate limit',
  behind_key: WAIT_FOR_ORDER_KEY,
  in_flight: WAIT_FOR_HANDLER,
  retrying: WAIT_FOR_RETRY,
  delayed: undefined,
  blocked: 'other jobs',
  suspended: 'a signal, a job or a timer',
} satisfies Record<OpenGroup['state'], string | undefined>

const OF_RUNS = {
  ...OF_MESSAGES,
  ready: WAIT_FOR_WORKER,
  behind_key: WAIT_FOR_EARLIER_RUN,
  in_flight: WAIT_FOR_STEP,
  delayed: WAIT_FOR_TIMER,
}

/** Whether runs with this reason are on a worker, or are about to be. */
export function isActive(reason: string): boolean {
  return reason === OF_RUNS.ready || reason === OF_RUNS.in_flight
}

/** Whether messages or runs with this reason wait only for a consumer. */
export function waitsForConsumer(reason: string): boolean {
  return reason === OF_MESSAGES.ready || reason === OF_RUNS.ready
}

/**
 * Returns the largest group first.
 * @param groups The result of {@link Queue.openGroups}.
 */
export function openWaits(queue: Queue, groups: readonly OpenGroup[]): OpenWait[] {
  const words = workflowOfQueue(queue.name) === undefined ? OF_MESSAGES : OF_RUNS
  const waits = groups.flatMap((group): OpenWait[] => {
    const isReady = group.state === 'ready' || group.state === 'rate_limited'
    if (isReady && queue.isPaused) return [{ ...group, reason: WAIT_FOR_RESUME }]
    const reason = group.reason ?? words[group.state]
    if (reason === undefined) return []
    return isReady ? splitByKeyLimits(queue, { ...group, reason }) : [{ ...group, reason }]
  })
  const byReason = Map.groupBy(waits, ({ reason }) => reason)
  return [...byReason.values()]
    .map(merged)
    .filter(({ count }) => count > 0)
    .sort((a, b) => b.count - a.count || a.reason.localeCompare(b.reason))
}

function splitByKeyLimits(queue: Queue, ready: OpenWait): OpenWait[] {
  const held = queue.heldByKey()
  if (held === undefined || held.messages === 0) return [ready]
  const count = Math.min(ready.count, held.messages)
  // The other keys are served in turn, so the oldest message is one of those that are held.
  return [
    { ...ready, count, reason: 'the limit of their fair key', key: held.keys[0]?.key },
    { reason: ready.reason, count: ready.count - count },
  ]
}

function merged(alike: readonly OpenWait[]): OpenWait {
  const { id, key, oldestMs, reason, wait } = alike.reduce((a, b) =>
    (b.oldestMs ?? -1) > (a.oldestMs ?? -1) ? b : a,
  )
  return { reason, count: countIn(alike), oldestMs, id, key, wait }
}
