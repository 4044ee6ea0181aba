/** Finds the worker whose calls never return, because its host ends them. */
import { counted } from '../../../core/base/index.ts'
import { commands, duration, type Finding, RECENT_SECONDS } from '../../../core/telemetry/index.ts'
import { aboutWorker, type Place } from './about-worker.ts'
import { type CallRecord, signPauseSeconds, type Task, taskText } from './call-record.ts'
import { secondsOf, stateOf, type Worker } from './known-workers.ts'
import { rhythmOf } from './rhythm.ts'

/**
 * A kill is forgotten after this time, once this many calls have followed it. Calls without
 * `forMs` have no successors, so then the time is enough.
 */
const FORGOTTEN = { calls: 3, seconds: 900 }
/** The verdict rests on this many of the latest calls that could have been killed. */
const JUDGED_MAX = 8
/** This many of them in a row show a recovery, unless the worker has been changed. */
const RECOVERED_CALLS = 3
/** By this time after its start, a call's work has been tried again. */
const RETRIED_SECONDS = 100
/** No host has a shorter limit, so a call that falls silent sooner has crashed or is blocked. */
const LIMIT_SECONDS_MIN = 1
/** A call without `forMs` that has lasted longer has run in a server, and not in a function. */
const LIMIT_SECONDS_MAX = 1_000
const EVIDENCE_MAX = 5

/**
 * The scheduler's calls and the others are judged separately. They may have different time limits,
 * so a request that succeeds does not show that the scheduler's calls have recovered.
 */
export function findKilledCalls(worker: Worker, now: number, place: Place): Finding | undefined {
  const { lastCall, patienceSeconds } = rhythmOf(worker.calls)
  const hasStopped = now - lastCall.seen_at > Math.max(patienceSeconds, RECENT_SECONDS)
  const scheduled = hasStopped ? [] : worker.calls.filter(({ is_scheduled }) => is_scheduled)
  const others = worker.calls.filter(({ is_scheduled }) => !is_scheduled)
  const found = [scheduled, others].flatMap((calls) => findAmong(calls, worker, now, place) ?? [])
  return found.find(({ severity }) => severity === 'critical') ?? found[0]
}

function findAmong(
  calls: readonly CallRecord[],
  worker: Worker,
  now: number,
  place: Place,
): Finding | undefined {
  const killed = calls.filter(
    (call) => stateOf(call, now) === 'killed' && !isIgnored(call, worker, now),
  )
  const [first, last] = [killed[0], killed.at(-1)]
  if (first === undefined || last === undefined) return undefined
  const recent = killed.slice(-JUDGED_MAX)
  const [task, seconds] = [commonestTask(recent), longestSeconds(recent)]
  const isAtOnce = 2 * recent.filter(hasDiedAtOnce).length > recent.length
  // A longer call disproves a time limit, but not a crash, which may follow a slow start. Only an
  // endless call has no end that could show that it has survived.
  const hasOutlived = (call: CallRecord) =>
    (!isAtOnce || call.for_ms === undefined) &&
    secondsOf(call) > seconds + signPauseSeconds(seconds)
  // An idle call returns at once, which says nothing about the busy ones.
  const hasSurvived = (call: CallRecord): boolean =>
    stateOf(call, now) !== 'killed' &&
    (hasOutlived(call) ||
      (call.end !== undefined &&
        (task === undefined ? call.tasks > 0 : call.begun.some((one) => isSameTask(one, task)))))
  const judged = calls
    .slice(calls.indexOf(first))
    .filter((call) => killed.includes(call) || hasSurvived(call))
    .slice(-JUDGED_MAX)
  const kills = judged.filter((call) => killed.includes(call))
  const survivors = judged.slice(judged.indexOf(last) + 1)
  const isChanged = survivors.some(
    ({ for_ms, release }) => for_ms !== last.for_ms || release !== last.release,
  )
  // An endless call has no successors that could confirm the recovery.
  const isSteady = survivors.some(({ end, for_ms }) => end === undefined && for_ms === undefined)
  if (isChanged || isSteady || survivors.length >= RECOVERED_CALLS) return undefined
  // A call of either kind can show that a single kill was an accident.
  const all = worker.calls
  const isAccident = () =>
    all.slice(all.indexOf(last)).some(hasSurvived) || !provesLimit(last, all, now)
  if (killed.length === 1 && isAccident()) return undefined
  const isOutage =
    2 * kills.length > judged.length || judged.slice(-2).every((call) => killed.includes(call))
  const queue = task?.queue ?? last.queues[0] ?? ''
  return {
    ...aboutWorker(worker, task === undefined ? [] : [queue], place),
    code: 'worker_killed',
    severity: isOutage ? 'critical' : 'warning',
    since: first.started_at,
    ...wordsFor({ kills: kills.length, judged: judged.length, last, seconds, task, isAtOnce }),
    evidence: kills.slice(-EVIDENCE_MAX).map(evidenceOf),
    command: commands.jobList(`${place.clusterId}/${queue}`, 'running'),
  }
}

/** Requests may never come again, so the scheduler's calls count as successors of theirs too. */
function isIgnored(killed: CallRecord, { calls }: Worker, now: number): boolean {
  const isOld = now - killed.seen_at >= FORGOTTEN.seconds
  if (killed.for_ms === undefined) return isOld || secondsOf(killed) >= LIMIT_SECONDS_MAX
  const later = calls.slice(calls.indexOf(killed) + 1)
  const successors = killed.is_scheduled ? later.filter(({ is_scheduled }) => is_scheduled) : later
  const isReplaced = later.some(({ for_ms }) => for_ms === undefined)
  return isOld && (isReplaced || successors.length >= FORGOTTEN.calls)
}

/** One kill may be an accident, unless no call of its release has ever lasted longer. */
function provesLimit(killed: CallRecord, calls: readonly CallRecord[], now: number): boolean {
  const seconds = secondsOf(killed)
  const later = calls.filter(({ started_at }) => started_at > killed.seen_at)
  const isLonger = (call: CallRecord): boolean =>
    call.release === killed.release && secondsOf(call) > seconds + signPauseSeconds(seconds)
  return (
    killed.for_ms !== undefined &&
    !hasDiedAtOnce(killed) &&
    later.length > 0 &&
    now - killed.started_at >= RETRIED_SECONDS &&
    !calls.some(isLonger)
  )
}

function hasDiedAtOnce({ seen_at, busy_at = seen_at }: CallRecord): boolean {
  return seen_at - busy_at < LIMIT_SECONDS_MIN
}

interface Kills {
  readonly kills: number
  readonly judged: number
  readonly last: CallRecord
  readonly seconds: number
  readonly isAtOnce: boolean
  readonly task: Task | undefined
}

function wordsFor(found: Kills): Pick<Finding, 'remedy' | 'summary'> {
  const { judged, kills, last, seconds, task } = found
  const { for_ms: forMs, name } = last
  const during = task === undefined ? '' : `, in ${taskText(task)}`
  const which =
    kills < judged
      ? `${kills} of its last ${judged} busy calls of work()`
      : `Its last ${kills === 1 ? 'busy call' : counted(kills, 'busy call')} of work()`
  if (found.isAtOnce)
    return {
      summary: `Worker '${name}' crashes or is blocked as soon as it begins to work${during}. ${which} never returned.`,
      remedy:
        "Look in the host's log for a crash, a lack of memory or a timeout. If work() is not awaited, the host freezes it when the answer has been sent: await it, or pass it to waitUntil.",
    }
  // The call was killed at some time between its last sign of life and the next one.
  const limit = duration(seconds + signPauseSeconds(seconds) / 2)
  const allowed = forMs === undefined ? 'work() has no forMs' : `forMs is ${forMs}`
  const isBlocked = forMs !== undefined && 1000 * seconds >= forMs
  return {
    summary: `The host kills worker '${name}' after about ${limit}${during}. ${which} never returned.`,
    remedy: isBlocked
      ? "Set forMs a few seconds below the host's time limit, so that work() can return before it."
      : `The host's time limit seems to be ${limit}, but ${allowed}. Raise that limit (maxDuration on Vercel), or set forMs a few seconds below it. If the limit is higher, look in the host's log for a crash or a lack of memory.`,
  }
}

function evidenceOf(call: CallRecord): string {
  const { name, running, started_at } = call
  const start = new Date(1000 * started_at).toISOString().slice(11, 19)
  const doing =
    running.length === 0 ? 'while nothing ran' : `in ${running.map(taskText).join(', ')}`
  return `${name}: the call of ${start} UTC gave its last sign of life after ${duration(secondsOf(call))}, ${doing}`
}

/**
 * Prefers a step to the run around it, and of equally frequent ones the oldest of the last call.
 */
function commonestTask(killed: readonly CallRecord[]): Task | undefined {
  const all = killed.toReversed().flatMap(({ running }) => running)
  const precise = all.filter(
    ({ queue, step }) => step !== undefined || !all.some((one) => one.queue === queue && one.step),
  )
  return [...Map.groupBy(precise, taskText).values()].sort((a, b) => b.length - a.length)[0]?.[0]
}

/** A cold start uses up a part of the host's limit before `work` is called. */
function longestSeconds(calls: readonly CallRecord[]): number {
  return Math.max(...calls.map(secondsOf))
}

function isSameTask(one: Task, other: Task): boolean {
  return one.queue === other.queue && (other.step === undefined || one.step === other.step)
}
