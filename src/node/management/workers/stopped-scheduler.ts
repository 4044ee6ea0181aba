/** Finds the worker that is no longer called. */
import { counted } from '../../../core/base/index.ts'
import { commands, duration, type Finding, UNSERVED_CASES } from '../../../core/telemetry/index.ts'
import { workflowOfQueue } from '../../../core/wire/index.ts'
import type { LeftQueues, UnclaimedWork } from '../../../jobs/storage/index.ts'
import { EVENTS_QUEUE } from '../../../jobs/wire/index.ts'
import { aboutWorker, type Place } from './about-worker.ts'
import type { CallRecord } from './call-record.ts'
import type { Worker } from './known-workers.ts'
import { type Rhythm, rhythmOf } from './rhythm.ts'

/** Without overdue work, a worker that has had no call for so much longer was probably retired. */
const RETIRED_SECONDS = 86_400
/** Another consumer that has taken a message within this time still serves the queue. */
const SERVED_SECONDS = 900
/** Once its scheduler is late, it is enough that work has been due for this long. */
const DUE_SECONDS_MIN = 30
const EVIDENCE_MAX = 5

/** Returns what to ask the database about a worker, or undefined if it was called lately. */
export function questionAbout(
  { calls, latest, ownsEvents, queues }: Worker,
  now: number,
): LeftQueues | undefined {
  const { lastCall, patienceSeconds } = rhythmOf(calls)
  if (queues.length === 0 || now - lastCall.seen_at < patienceSeconds) return undefined
  const { end, seen_at: leftAt } = latest
  const leftDueAt = end === undefined || end.has_failed ? leftAt : (end.next_due_at ?? null)
  return { queues: ownsEvents ? [...queues, EVENTS_QUEUE] : queues, leftAt, leftDueAt }
}

/** @param found The answer to {@link questionAbout}. */
export function findStoppedScheduler(
  worker: Worker,
  found: readonly UnclaimedWork[],
  now: number,
  place: Place,
): Finding | undefined {
  const { calls, latest, name } = worker
  const rhythm = rhythmOf(calls)
  const { awaitedSince, isFixed, isKnown, lastCall, patienceSeconds, periodSeconds } = rhythm
  const own = found.filter((one) => isLeftAlone(one, latest, now))
  const allowedSeconds = isFixed ? DUE_SECONDS_MIN : patienceSeconds
  const overdue = own
    .filter(({ dueAt }) => dueAt !== null && now - dueAt >= allowedSeconds)
    .sort((a, b) => b.count - a.count)
  const silentSeconds = now - lastCall.seen_at
  const isMissed =
    awaitedSince !== undefined &&
    now - awaitedSince >= patienceSeconds &&
    now - Math.max(awaitedSince, latest.seen_at) < patienceSeconds + RETIRED_SECONDS &&
    found.some((one) => one.queue !== EVENTS_QUEUE && !isTakenSince(one, latest))
  const [largest] = overdue
  if (largest === undefined && !isMissed) return undefined
  const usual =
    periodSeconds === undefined ? '' : ` It used to call every ${duration(periodSeconds)}.`
  const silence = lastCall.is_scheduled
    ? `The scheduler has not called work() of worker '${name}' for ${duration(silentSeconds)}.${usual}`
    : `No scheduler or request has called work() of worker '${name}' for ${duration(silentSeconds)}.`
  const named = overdue.slice(0, 1).map(({ queue }) => queue)
  return {
    ...aboutWorker(worker, named, place),
    code: 'scheduler_stopped',
    severity: largest !== undefined && isKnown ? 'critical' : 'warning',
    since: lastCall.seen_at,
    summary: `${silence} ${harmText(overdue)}`,
    evidence: [
      ...callsText(worker, rhythm),
      ...overdue
        .slice(0, EVIDENCE_MAX)
        .map((one) => `${name}: ${dueText(one)}, for up to ${duration(now - (one.dueAt ?? now))}`),
    ],
    remedy:
      "Check that the host's scheduler is turned on for the current deployment, and look up the status of its requests in the host's log. A wrong secret, a wrong path or a login page in front of the route makes them fail.",
    command: largest
      ? commands.jobList(`${place.clusterId}/${largest.queue}`, 'waiting')
      : commands.workList,
    explainsCases: UNSERVED_CASES,
  }
}

/** A node may have taken over since a worker's last call. */
export function isLeftAlone(work: UnclaimedWork, last: CallRecord, now: number): boolean {
  return !work.isHeld && !(isTakenSince(work, last) && now - (work.takenAt ?? 0) <= SERVED_SECONDS)
}

function isTakenSince({ takenAt }: UnclaimedWork, { seen_at }: CallRecord): boolean {
  return (takenAt ?? 0) > seen_at
}

function harmText([largest, ...others]: readonly UnclaimedWork[]): string {
  if (largest === undefined) return 'No work is overdue yet.'
  const more =
    others.length === 0 ? '' : `, and so is work of ${counted(others.length, 'other queue')}`
  return `${dueText(largest)}${more}.`
}

export function dueText({ count, queue }: UnclaimedWork): string {
  return `${workText(count, queue)} ${count === 1 ? 'is' : 'are'} overdue`
}

function workText(count: number, queue: string): string {
  if (queue === EVENTS_QUEUE) return counted(count, 'event')
  const workflow = workflowOfQueue(queue)
  return workflow === undefined
    ? `${counted(count, 'message')} of queue '${queue}'`
    : `${counted(count, 'run')} of workflow '${workflow}'`
}

function callsText({ latest, name }: Worker, { lastCall }: Rhythm): string[] {
  const timeOf = (at: number) =>
    `${new Date(1000 * at).toISOString().slice(0, 19).replace('T', ' ')} UTC`
  const release = latest.release === undefined ? '' : `, with release ${latest.release}`
  return [
    `${name}: its last call began at ${timeOf(latest.started_at)}${release}`,
    ...(lastCall === latest
      ? []
      : [`${name}: its scheduler last called at ${timeOf(lastCall.started_at)}`]),
  ]
}
