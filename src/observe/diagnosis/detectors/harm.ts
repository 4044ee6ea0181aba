/** Decides how much a degradation matters by itself, before its consequences are known. */
import { USER_IDENTITY } from '../../../core/base/index.ts'
import { WORK_INTERVAL_SECONDS } from '../../../core/telemetry/index.ts'
import {
  NOTICEABLE_MS,
  OPEN_WORK,
  PROFILE_SECONDS,
  workflowOfQueue,
} from '../../../core/wire/index.ts'
import { isRefusedInstead, rateOf, refusalsIn, stagesOf } from '../accounts/load.ts'
import { per } from '../accounts/sheet.ts'
import { accountOfTime, changeOf, growthOf, RETRIES_MIN } from '../accounts/time.ts'
import {
  affectedValues,
  type Degradation,
  effectOf,
  isRouteRefusal,
  siblingOf,
} from './degradation.ts'
import { isInLongStep } from './long-steps.ts'
import { isReconnecting } from './slices.ts'

/**
 * - `none` is never listed.
 * - `minor` is listed only if it explains another problem.
 * - `info` is listed, and becomes as severe as what it explains.
 */
export type Harm = 'none' | 'minor' | 'info' | 'warning'

/** No user waits for housekeeping. Other storage operations show in the work that needs them. */
const HARMFUL_STORAGE_MS = 1_000
/** A delay of the event loop is added to all work of the process, and no measurement has it. */
const HARMFUL_LOOP_MS = 50
/**
 * A smaller delay is listed only if so much work has it that users lose this many seconds in one.
 */
const FEW_MS = 15
const FEW_MS_HARM_MIN = 0.5
/** A failure costs its user as much as this wait. Work that was not even asked for costs less. */
export const FAILURE_SECONDS = 10
const MISSING_SECONDS = 1
/** A failure after which its caller has succeeded counts for this much of one. */
const TOLERATED_WEIGHT = 0.001
/** A caller may have failed for another reason. If it has not, its own harm counts in full. */
const DEPENDENCY_WEIGHT = 0.25
/** No user waits for these kinds of work themselves, but only for the work that needs them. */
const UNDERLYING: ReadonlySet<string> = new Set(['database', 'resource', 'storage'])
/** A smaller share of refusals may be strangers, while all real users get in. */
const HARMFUL_REFUSED_SHARE = 0.5
/**
 * Below this share, the ordinary changes of traffic hide whether any served requests are missing.
 */
const HARMFUL_ROUTE_REFUSED_SHARE = 0.2
/** Growth becomes a warning when the limit is this near, or when it has lasted this long. */
const URGENT_GROWTH_SECONDS = 1_200
/** Smaller answers than this do no harm by themselves, however much they have grown. */
const LARGE_ANSWER_BYTES = 10_000
/** The name of the program `mpreg`, which people and agents run in bursts. */
const COMMAND_LINE = 'mpreg'
/** A single user may be behind traffic up to this rate, in operations per second. */
const ONE_USER_RATE = 5
/** A warning lasts down to this part of its limit, so that it does not end and begin by turns. */
const LASTING_PART = 0.7
export const NEARLY_ALL = 0.9
const UNSATURATED_PART = 0.6

/** @param alike All degradations of the same subject. */
export function harmOf(degradation: Degradation, alike: readonly Degradation[]): Harm {
  const { isPrivate, series, symptom } = degradation
  const { kind, operation } = series
  const isTraffic = symptom === 'stopped' || symptom === 'surged'
  // Users come and go, and their topics with them.
  if (isPrivate && (isTraffic || symptom === 'unheard' || symptom === 'no_subscriber'))
    return 'none'
  // The queue of a workflow has the same starts, and ignored signals are named with the open runs.
  if (kind === 'run' && (operation === 'start' || operation === 'signal')) return 'none'
  // Consumers that work off a backlog do what they should.
  if (symptom === 'surged' && operation === 'handle' && alike.some((one) => one.symptom === 'age'))
    return 'none'
  // Dead rows keep piling up for as long as the transaction lasts, so the harm is only a matter of
  // time.
  if (operation === 'transactions' && alike.some((one) => one.series.operation === 'dead_rows'))
    return 'info'
  // One problem stands for all waits of a subject, and names the largest.
  if (operation === OPEN_WORK && alike.some((one) => openAmount(one) > openAmount(degradation)))
    return 'none'
  if (symptom === 'own_time' && siblingOf(degradation, alike) && !isSecondDelay(degradation))
    return 'none'
  if (degradation.isMinor || isRetriedStreak(degradation)) return 'minor'
  return isInLongStep(degradation) ? 'info' : harmOfSymptom(degradation)
}

/**
 * Whether a rise of the own time is independent of a slow child. That child also causes pauses
 * before retries, and waits for limits that are not measured. Some operations find such a limit
 * free, unless it is saturated, and then less work gets done.
 */
function isSecondDelay(degradation: Degradation): boolean {
  const { affected, books, operations, series, wasApart } = degradation
  if (books === undefined || affected < NEARLY_ALL * operations) return false
  const rate = rateOf(books, series.operation)
  if (!wasApart && rate.now < UNSATURATED_PART * rate.before) return false
  const terms = accountOfTime(books, series.operation)?.terms ?? []
  const mayRetry = terms.some((one) => one.is === 'child' && growthOf(one.failures) >= RETRIES_MIN)
  return !mayRetry && (delayMsOf(degradation) ?? 0) >= NOTICEABLE_MS
}

/** A few failures in a row may be the attempts of one run or request, which then succeeds. */
function isRetriedStreak({ isStreak, series: { kind, name } }: Degradation): boolean {
  if (!isStreak) return false
  if (kind === 'message') return workflowOfQueue(name) !== undefined
  return kind !== 'route' && kind !== 'call' && kind !== 'run'
}

function isBelow(amount: number, limit: number, { wasHarmful }: Degradation): boolean {
  return amount < (wasHarmful ? LASTING_PART * limit : limit)
}

function openAmount({ reading }: Degradation): number {
  return reading?.cell.level ?? 0
}

function harmOfSymptom(degradation: Degradation): Harm {
  const { levels, series, symptom } = degradation
  const { kind } = series
  // A host that has never worked, such as a customer's webhook, matters only if work fails with it.
  if (kind === 'dependency' && symptom === 'failures' && levels.usual === undefined) return 'minor'
  // Holding a connection does harm only if other work has to wait for one.
  if (kind === 'dependency' && series.operation === 'hold') return 'minor'
  if (symptom === 'stopped' || symptom === 'surged') return harmOfTraffic(degradation)
  if (kind === 'admission' && isBelow(levels.now, HARMFUL_REFUSED_SHARE, degradation)) return 'info'
  if (isRouteRefusal(degradation)) return harmOfRefusals(degradation)
  if (symptom === 'bytes')
    return kind === 'call' && isBelow(levels.now, LARGE_ANSWER_BYTES, degradation)
      ? 'minor'
      : 'warning'
  if (symptom === 'time' || symptom === 'wait') return harmOfDelay(degradation)
  return kind === 'database' && (symptom === 'age' || symptom === 'amount') ? 'minor' : 'warning'
}

/**
 * Only the comparison with the traffic before the onset shows that refusals have replaced served
 * requests. Growing traffic soon hides that, so once it has been shown, their share decides alone.
 */
function harmOfRefusals(degradation: Degradation): Harm {
  const { books, levels, wasHarmful } = degradation
  if (wasHarmful) return levels.now < HARMFUL_ROUTE_REFUSED_SHARE / 2 ? 'minor' : 'warning'
  if (books === undefined || levels.now < HARMFUL_ROUTE_REFUSED_SHARE) return 'minor'
  return isRefusedInstead(books) ? 'warning' : 'minor'
}

/**
 * Growth of the heap may be garbage that V8 has not yet collected. The profile that its finding
 * asks for collects it, so the finding is listed only if the growth outlasts that profile.
 */
export function isUnconfirmed({ knownSeconds = 0, symptom }: Degradation): boolean {
  return symptom === 'memory' && knownSeconds < PROFILE_SECONDS + WORK_INTERVAL_SECONDS
}

/** Whether a resource may only be growing until a cache is full. */
export function mayLevelOff({ growth, knownSeconds = 0 }: Degradation): boolean {
  return (growth?.secondsLeft ?? 0) > URGENT_GROWTH_SECONDS && knownSeconds < URGENT_GROWTH_SECONDS
}

/** Returns how much longer the affected operations take, or undefined for other symptoms. */
export function delayMsOf({ levels, symptom }: Degradation): number | undefined {
  if (symptom !== 'time' && symptom !== 'own_time' && symptom !== 'wait') return undefined
  return levels.beyond ?? levels.now - (levels.usual ?? levels.others ?? 0)
}

/** Returns how many seconds the users of the work lose in each second, if that is known. */
export function lostSecondsOf(degradation: Degradation): number | undefined {
  const { books, levels, reading, series, symptom } = degradation
  if (books === undefined || UNDERLYING.has(series.kind)) return undefined
  const { operation } = series
  const rate = rateOf(books, operation).now
  const each = (field: 'failures' | 'ms') =>
    growthOf(
      changeOf(books, (sheet) => per(sheet.own(operation)[field], sheet.own(operation).count)),
    )
  const affectedShare = per(degradation.affected, degradation.operations)
  switch (effectOf(degradation)) {
    case 'slow':
      return (rate * (each('ms') > 0 ? each('ms') : (delayMsOf(degradation) ?? 0))) / 1000
    case 'waiting':
      return reading?.cell.level ?? (rate * (delayMsOf(degradation) ?? 0)) / 1000
    case 'failing': {
      const { failures, tolerated } = books.now.own(operation)
      const weight = series.kind === 'dependency' ? DEPENDENCY_WEIGHT : 1
      const fatal = weight * Math.max(TOLERATED_WEIGHT, 1 - per(tolerated, failures))
      return (
        rate * (each('failures') > 0 ? each('failures') : affectedShare) * fatal * FAILURE_SECONDS
      )
    }
    case 'losing':
      if (isRouteRefusal(degradation)) return refusalsIn(books).missing * FAILURE_SECONDS
      return rate === 0 || symptom === 'unheard'
        ? undefined
        : rate * affectedShare * FAILURE_SECONDS
    case 'stopped':
      return ((levels.usual ?? 0) - levels.now) * MISSING_SECONDS
    default:
      return undefined
  }
}

/** Whether consumers have stopped because they have worked off a batch, and nothing is left. */
export function isCompletion({ books, series, symptom }: Degradation): boolean {
  const { arrival, service } = stagesOf(series.kind, series.operation)
  const isServed = series.kind === 'message' || series.kind === 'run'
  if (symptom !== 'stopped' || !isServed || series.operation !== service || !books) return false
  const [arrivals, served] = [rateOf(books, arrival), rateOf(books, service)]
  return books.now.own(OPEN_WORK).openMs === 0 && arrivals.now <= served.now
}

function harmOfTraffic(degradation: Degradation): Harm {
  const { levels, series, symptom } = degradation
  // The requests that a pool serves have the same traffic.
  if (series.kind === 'dependency' && series.operation === 'acquire') return 'minor'
  if (symptom === 'surged') return isReconnecting(series) ? 'warning' : 'info'
  // A new release or a cache may simply no longer need the dependency.
  if (series.kind === 'dependency' || isCompletion(degradation)) return 'minor'
  // One route may lose its only client, such as a probe, and a deploy may rename several.
  if (series.kind === 'route') return 'info'
  // Clients connect again and again during a deploy, which a new fabric takes for the usual rate.
  if (series.kind === 'connection' && degradation.isYoung) return 'minor'
  const programs =
    series.kind === 'connection' ? [series.name] : affectedValues(degradation, 'program')
  if (programs.length === 1 && programs[0] === COMMAND_LINE) return 'minor'
  const isOfUsers = programs.length === 1 && programs[0] === USER_IDENTITY
  return isOfUsers && degradation.isYoung && (levels.usual ?? 0) <= ONE_USER_RATE
    ? 'minor'
    : 'warning'
}

function harmOfDelay(degradation: Degradation): Harm {
  const delayMs = delayMsOf(degradation) ?? 0
  switch (degradation.series.kind) {
    case 'storage':
    case 'database':
      return isBelow(delayMs, HARMFUL_STORAGE_MS, degradation) ? 'minor' : 'warning'
    case 'resource':
      return isBelow(delayMs, HARMFUL_LOOP_MS, degradation) ? 'minor' : 'warning'
    case 'run':
      // The time of a run includes its waits for people and timers.
      return 'info'
    default:
      if (!isBelow(delayMs, NOTICEABLE_MS, degradation)) return 'warning'
      return delayMs < FEW_MS && (lostSecondsOf(degradation) ?? 0) < FEW_MS_HARM_MIN
        ? 'minor'
        : 'info'
  }
}
