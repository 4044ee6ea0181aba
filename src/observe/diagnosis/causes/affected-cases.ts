/** Says which operations a degradation is about, and how many of another finding it can explain. */
import {
  type Cases,
  type ExplainedCases,
  endingOf,
  failedStepIn,
  WORK_INTERVAL_SECONDS,
} from '../../../core/telemetry/index.ts'
import { OPEN_WORK } from '../../../core/wire/index.ts'
import { accountOfRunning } from '../accounts/children.ts'
import { accountOfLoad, GROWTH_MIN, rateOf, stagesOf } from '../accounts/load.ts'
import { openWaitsIn } from '../accounts/open-waits.ts'
import { type Books, openIn, per, type Sheet } from '../accounts/sheet.ts'
import { accountOfTime, growthOf } from '../accounts/time.ts'
import {
  type Degradation,
  effectOf,
  hasTimedOut,
  loopOf,
  weightsOf,
} from '../detectors/degradation.ts'
import { lostSecondsOf } from '../detectors/harm.ts'

/** Other kinds last for long, like a lease or a connection, so a short fault can end them all. */
const APPLICATION_KINDS: ReadonlySet<string> = new Set([
  'call',
  'route',
  'run',
  'step',
  'dependency',
])
/** Work that waits for anything else, such as a slot, may be behind any other work. */
const NAMED_WAIT = /^(?:signal|request|limit|workflow|job of queue) '|^a worker$/
/** A line that grows slowly is noticed up to this long after it began to. */
const PILING_SECONDS_MAX = 600

export function casesOf(degradation: Degradation): Cases {
  const { books, error, reading, series } = degradation
  const { kind, name, operation } = series
  // A process that ends breaks one connection at each node.
  const atNodes = kind === 'connection' ? weightsOf(degradation, 'node').length : 1
  // The rate of the affected operations ignores idle intervals, so it is too high for rare work.
  const perSecond = Math.min(
    affectedRateOf(degradation) ?? 0,
    books ? rateOf(books, operation).now : 0,
  )
  return {
    wait: waitOf(degradation),
    ...outcomeOf(degradation),
    kind: kind === 'admission' ? name : kind,
    error,
    perSecond: perSecond / Math.max(1, atNodes),
    open: reading ? addedOpenOf(degradation) : lostConcurrencyOf(degradation),
  }
}

/** A run records its waits. Steps and deliveries have none, because a waiting run is suspended. */
function waitOf(degradation: Degradation): string | undefined {
  const { books, series } = degradation
  const effect = effectOf(degradation)
  const isUnfinished = effect === 'stopped' || outcomeOf(degradation).ending === 'timeout'
  if ((effect !== 'slow' && !isUnfinished) || books === undefined) return undefined
  if (series.kind !== 'run') return ''
  if (isUnfinished) return waitOfMostAdded(books) ?? ''
  const [largest] = accountOfTime(books, series.operation)?.terms ?? []
  return largest?.is === 'wait' && largest.share >= 0.5 ? largest.reason : ''
}

/** Returns the wait in which at least half of the added open runs are. */
function waitOfMostAdded(books: Books): string | undefined {
  const added = openWaitsIn(books)
    .map(({ amount, reason }) => ({ reason, runs: growthOf(amount) }))
    .filter(({ runs }) => runs > 0)
  const total = added.reduce((sum, { runs }) => sum + runs, 0)
  return added.find(({ runs }) => runs >= total / 2)?.reason
}

/** Callers that wait for each answer stop once as many operations hang as used to be running. */
function lostConcurrencyOf(degradation: Degradation): number | undefined {
  const { books, series } = degradation
  if (effectOf(degradation) !== 'stopped' || books === undefined) return undefined
  // The books cover the whole subject, of which only one node or sender may have stopped.
  const rate = rateOf(books, series.operation)
  const missingShare = Math.max(0, per(-growthOf(rate), rate.before))
  return missingShare * accountOfRunning(books, series.operation).amount.before
}

/** Returns the cases for a cause that must hold up half of this share of the unfinished work. */
export function openCasesOf(degradation: Degradation, share = 1): Cases {
  return { ...outcomeOf(degradation), open: share * addedOpenOf(degradation) }
}

export function explainedCasesOf(degradation: Degradation): ExplainedCases {
  const { affectedPerSecond, levels, reading, series, symptom } = degradation
  if (loopOf(degradation) !== undefined) return reading ? { since: pilingSince(degradation) } : {}
  if (series.operation === OPEN_WORK)
    return { open: reading?.cell.level, since: pilingSince(degradation) }
  const isAtDoor = series.kind === 'admission' || series.kind === 'connection'
  return {
    perSecond: affectedPerSecond,
    open: heldUpByHandler(degradation),
    total: symptom === 'failures' ? affectedSoFar(degradation) : undefined,
    share: isAtDoor && (symptom === 'refused' || symptom === 'failures') ? levels.now : undefined,
  }
}

function affectedRateOf(degradation: Degradation): number | undefined {
  const { affectedPerSecond, levels, reading, series, symptom } = degradation
  if (series.kind === 'connection' && symptom === 'surged') return levels.now - (levels.usual ?? 0)
  return reading ? undefined : affectedPerSecond
}

/** By Little's law, the seconds that slow work loses in a second are its added open operations. */
function addedOpenOf(degradation: Degradation): number {
  const { books, reading } = degradation
  if (reading === undefined)
    return effectOf(degradation) === 'slow' ? (lostSecondsOf(degradation) ?? 0) : 0
  return Math.max(0, (reading.cell.level ?? 0) - openAlike(degradation, books?.before))
}

function openAlike({ reading }: Degradation, sheet: Sheet | undefined): number {
  return sheet ? openIn(sheet, (reason) => reason === reading?.labels.reason) : 0
}

/**
 * A fault that hits most deliveries, or makes most of the added load, can build up a line of any
 * length. Any other fault of a handler holds up only the messages that it hits.
 */
function heldUpByHandler(degradation: Degradation): number | undefined {
  const { books, overallShare = 1, series } = degradation
  const effect = effectOf(degradation)
  if (series.operation !== 'handle' || books === undefined || overallShare >= 0.5) return undefined
  if (effect !== 'slow' && effect !== 'failing') return undefined
  const [largest] = accountOfLoad(books, stagesOf(series.kind, series.operation)).factors
  if (largest?.is === (effect === 'slow' ? 'duration' : 'attempts')) return undefined
  if (effect === 'slow') return addedOpenOf(degradation)
  return affectedSoFar(degradation)
}

/** The result includes the interval that has not been judged yet. */
function affectedSoFar({ affectedPerSecond = 0, seenAt, since }: Degradation): number {
  return affectedPerSecond * ((seenAt.at(-1) ?? since) - since + WORK_INTERVAL_SECONDS)
}

/** Open work has piled up since its oldest operation began, unless it was growing even earlier. */
export function pilingSince(degradation: Degradation): number {
  const { books, reading, seenAt, since } = degradation
  const wasGrowing =
    openAlike(degradation, books?.lately) > 1 + GROWTH_MIN * openAlike(degradation, books?.before)
  const oldestAt = (seenAt.at(-1) ?? since) - (reading?.cell.oldest_ms ?? 0) / 1000
  return Math.min(oldestAt, wasGrowing ? since - PILING_SECONDS_MAX : since)
}

function outcomeOf(degradation: Degradation): Cases {
  const { error, levels, reading, series, symptom } = degradation
  const effect = effectOf(degradation)
  const wait = reading?.labels.reason ?? ''
  if (NAMED_WAIT.test(wait)) return { ending: 'slow', wait }
  if (effect === 'slow' || effect === 'waiting') return { ending: 'slow' }
  // Messages that expire or are no longer handled have waited, and have not failed.
  if (series.kind === 'message' && (symptom === 'stopped' || symptom === 'expired'))
    return { ending: 'slow' }
  if (symptom === 'refused') return { ending: 'refused' }
  if (symptom === 'abandoned') return { ending: 'timeout', share: levels.now }
  const isOfApplication = APPLICATION_KINDS.has(series.kind) || series.operation === 'handle'
  if (effect !== 'failing' || error === undefined || !isOfApplication) return {}
  // A forwarded call also fails if the other node refuses it.
  if (series.operation === 'forward') return {}
  return {
    ending: hasTimedOut(degradation) ? 'timeout' : endingOf(error),
    share: levels.now,
    step: stepOf(degradation),
  }
}

/** Failed runs need no step, because they are the dead letters of their queue in any case. */
function stepOf({ error = '', series: { kind, name } }: Degradation): string | undefined {
  if (kind === 'step') return name.slice(name.indexOf('/') + 1)
  return kind === 'message' ? failedStepIn(error) : undefined
}
