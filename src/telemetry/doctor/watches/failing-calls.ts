/**
 * Tracks the functions of a node that throw: how many calls fail, for how many callers, and with
 * which error. Calls are counted only from the first failure and while failures continue, so
 * healthy functions cost nothing.
 */
import { type Clock, copiedText } from '../../../base/index.ts'
import type { FailureFacts } from '../facts/node-facts.ts'
import { isFailing } from '../rules/failing-functions.ts'
import { ASKED_TIMES, FAILING_SHARE, RECENT_SECONDS } from '../thresholds.ts'

export interface LastError {
  readonly text: string
  /** The time of the error, in Unix seconds. */
  readonly at: number
}

export interface Failure {
  readonly caller: string
  readonly error: string
  /** The function that this one called and whose failure it propagates. */
  readonly because?: string | undefined
}

interface Count {
  calls: number
  failed: number
}

interface Slot extends Count {
  readonly atMs: number
  readonly callers: Map<string, Count>
}

interface Failing {
  /** The counts for the last {@link RECENT_SECONDS}, oldest first. */
  slots: Slot[]
  failure: Failure
  lastAt: number
  lastMs: number
  /** The number of calls since the last failure. */
  callsSince: number
  /** Whether the function was last reported as failing, with enough failures to be certain. */
  isLasting: boolean
}

/**
 * A function that is reported as failing stays reported down to this failure ratio, so that its
 * problem does not flap.
 */
const STILL_FAILING_SHARE = 0.35
/** If this fraction of earlier calls failed too, a few consecutive failures are not significant. */
const UNLUCKY_SHARE = 0.1
const CERTAIN_FAILURES = 15
const SLOT_MS = 5_000
const KEPT_MS = 3_600_000
const FUNCTIONS_MAX = 200
const CALLERS_MAX = 20
const TEXT_MAX = 300

export function createFailureWatch(clock: Pick<Clock, 'monotonic' | 'wall'>) {
  /** The failing functions, ordered by their last failure, oldest first. */
  const functions = new Map<string, Failing>()

  function slotOf(failing: Failing, nowMs: number): Slot {
    const last = failing.slots.at(-1)
    if (last !== undefined && nowMs - last.atMs < SLOT_MS) return last
    const slot = { atMs: nowMs, calls: 0, failed: 0, callers: new Map() }
    failing.slots = [...recent(failing, nowMs), slot]
    return slot
  }

  return {
    /**
     * Records the start of a call. Returns false if the function has not failed recently, so that
     * its calls need not be counted.
     */
    called(fun: string, caller: string): boolean {
      const nowMs = clock.monotonic()
      const failing = functions.get(fun)
      if (failing === undefined || nowMs - failing.lastMs > RECENT_SECONDS * 1000) return false
      const slot = slotOf(failing, nowMs)
      slot.calls++
      failing.callsSince++
      const count = countOf(slot, caller)
      if (count !== undefined) count.calls++
      return true
    },
    failed(fun: string, { because, caller, error }: Failure) {
      const nowMs = clock.monotonic()
      const name = copiedText(fun, TEXT_MAX)
      const failure = { caller, error: copiedText(error, TEXT_MAX), because }
      const failing = functions.get(fun) ?? {
        slots: [],
        failure,
        lastAt: 0,
        lastMs: Number.NEGATIVE_INFINITY,
        callsSince: 0,
        isLasting: false,
      }
      const slot = slotOf(failing, nowMs)
      // The first failing call started before counting began, so it must be counted here.
      const isFirst = nowMs - failing.lastMs > RECENT_SECONDS * 1000
      const count = countOf(slot, caller)
      if (isFirst) slot.calls++
      if (isFirst && count !== undefined) count.calls++
      slot.failed++
      if (count !== undefined) count.failed++
      Object.assign(failing, { failure, lastAt: clock.wall(), lastMs: nowMs, callsSince: 0 })
      functions.delete(name)
      functions.set(name, failing)
      if (functions.size > FUNCTIONS_MAX) functions.delete(functions.keys().next().value as string)
    },
    /** Returns the functions that failed recently. */
    list(): FailureFacts[] {
      const nowMs = clock.monotonic()
      const now = clock.wall()
      return [...functions].flatMap(([name, failing]): FailureFacts[] => {
        const shares = failing.isLasting ? [FAILING_SHARE, STILL_FAILING_SHARE] : [FAILING_SHARE]
        const found = shares.flatMap((share) => factsAbout(name, failing, share, nowMs, now))
        const reported = found.find((one) => isFailing(one, now))
        failing.isLasting = reported !== undefined && reported.failed >= CERTAIN_FAILURES
        return reported === undefined ? found.slice(0, 1) : [reported]
      })
    },
    /** Returns the last error of each function that failed within the last hour. */
    lastErrors(): readonly (readonly [fun: string, error: LastError])[] {
      const nowMs = clock.monotonic()
      return [...functions]
        .filter(([, { lastMs }]) => nowMs - lastMs <= KEPT_MS)
        .map(([fun, { failure, lastAt }]) => [fun, { text: failure.error, at: lastAt }] as const)
    },
  }
}

function factsAbout(
  name: string,
  failing: Failing,
  share: number,
  nowMs: number,
  now: number,
): FailureFacts[] {
  const { callsSince, failure, lastAt } = failing
  const kept = recent(failing, nowMs)
  const slots = failingSince(kept, share)
  const [first] = slots
  if (first === undefined) return []
  const { calls, failed } = totalOf(slots)
  // A function that keeps failing for a smaller share of its calls has unlucky runs now and then.
  const earlier = totalOf(kept.slice(0, -slots.length))
  const isUsual = earlier.failed >= Math.max(ASKED_TIMES, earlier.calls * UNLUCKY_SHARE)
  if (isUsual && failed < CERTAIN_FAILURES) return []
  const callers = [...byCaller(slots).values()]
  return [
    {
      name,
      calls: Math.max(calls, failed),
      failed,
      calls_since: callsSince,
      callers: callers.length,
      callers_failed: callers.filter((one) => one.failed >= one.calls * share).length,
      error: failure.error,
      ...(failure.because !== undefined && { because: failure.because }),
      ...(share !== FAILING_SHARE && { share_min: share }),
      since: now - (nowMs - first.atMs) / 1000,
      last_at: lastAt,
    },
  ]
}

function recent({ slots }: Failing, nowMs: number): Slot[] {
  return slots.filter(({ atMs }) => nowMs - atMs <= RECENT_SECONDS * 1000)
}

/**
 * Returns the longest run of slots up to now in which at least `share` of the calls failed, so that
 * earlier successes do not hide a current fault. An empty result means that the function is
 * healthy.
 */
function failingSince(slots: readonly Slot[], share: number): readonly Slot[] {
  let calls = 0
  let failed = 0
  let from = slots.length
  for (let index = slots.length - 1; index >= 0; index--) {
    const slot = slots[index] as Slot
    calls += slot.calls
    failed += slot.failed
    if (slot.failed > 0 && failed >= calls * share) from = index
  }
  return slots.slice(from)
}

function countOf({ callers }: Slot, caller: string): Count | undefined {
  const known = callers.get(caller)
  if (known !== undefined || callers.size >= CALLERS_MAX) return known
  const count = { calls: 0, failed: 0 }
  callers.set(copiedText(caller, TEXT_MAX), count)
  return count
}

function byCaller(slots: readonly Slot[]): ReadonlyMap<string, Count> {
  const all = Map.groupBy(
    slots.flatMap(({ callers }) => [...callers]),
    ([caller]) => caller,
  )
  return new Map(
    [...all].map(([caller, counts]) => [caller, totalOf(counts.map(([, one]) => one))]),
  )
}

function totalOf(counts: readonly Count[]): Count {
  return {
    calls: counts.reduce((sum, one) => sum + one.calls, 0),
    failed: counts.reduce((sum, one) => sum + one.failed, 0),
  }
}
