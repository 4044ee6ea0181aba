/** Describes the stored state of limits for operators and for the doctor. */

import { workflowOfQueue } from '../../../core/wire/index.ts'
import type { LimitStatus } from '../../wire/index.ts'
import type { LimitFacts } from '../diagnosis/limit-doctor.ts'
import type { LimitState } from './limit-round.ts'

const STALLED_MS = 60_000
const HOLDERS_MAX = 3
const LIMITS_REPORTED_MAX = 25

export function statusOf(state: LimitState, nowMs: number): LimitStatus {
  const { dueMs, limit, pausedUntilMs, permits } = state
  const pausedMs = Math.max(0, pausedUntilMs - nowMs)
  const held = permits.filter(([, { untilMs }]) => untilMs > nowMs)
  const holders = held
    .flatMap(([, { holder }]) => holder ?? [])
    .sort((a, b) => a.sinceMs - b.sinceMs)
    .slice(0, HOLDERS_MAX)
    .map(({ queue, run, sinceMs }) => ({
      workflow: workflowOfQueue(queue) ?? queue,
      run,
      heldMs: nowMs - sinceMs,
    }))
  return { ...limit, permits: held.length, holders, hasWaiters: dueMs !== null, pausedMs }
}

/** Whether steps wait, and the same attempts have held all permits for a minute. */
export function isStalled(
  { dueMs, grantedMs, limit, permits }: LimitState,
  nowMs: number,
): boolean {
  const { concurrency = Number.POSITIVE_INFINITY } = limit
  return dueMs !== null && permits.length >= concurrency && nowMs - grantedMs >= STALLED_MS
}

/** @param wall The node's time in Unix seconds when that of the storage is `nowMs`. */
export function factsAbout(states: readonly LimitState[], nowMs: number, wall: number): LimitFacts {
  const wallOf = (ms: number) => wall + (ms - nowMs) / 1000
  const paused = states
    .filter(({ pausedUntilMs }) => pausedUntilMs > nowMs)
    .slice(0, LIMITS_REPORTED_MAX)
    .map(({ limit: { name }, pausedSinceMs = nowMs, pausedUntilMs, queues }) => ({
      name,
      queues,
      since: wallOf(pausedSinceMs),
      until: wallOf(pausedUntilMs),
    }))
  const stalled = states
    .filter((state) => isStalled(state, nowMs))
    .sort((a, b) => a.grantedMs - b.grantedMs)
    .slice(0, LIMITS_REPORTED_MAX)
    .map((state) => ({
      name: state.limit.name,
      queues: state.queues,
      since: wallOf(state.grantedMs),
      holders: statusOf(state, nowMs).holders,
    }))
  return {
    ...(paused.length > 0 && { paused_limits: paused }),
    ...(stalled.length > 0 && { stalled_limits: stalled }),
  }
}
