/** What the detectors found about one measure of one series, with its explanation. */

import { identityOf } from '../../../core/base/index.ts'
import { type Harm, remedyForError } from '../../../core/telemetry/index.ts'
import {
  readQueueRefusal,
  WAIT_FOR_BLOCKING_COMMAND,
  type WorkChange,
  type WorkLabels,
} from '../../../core/wire/index.ts'
import { TIMED_OUT } from '../accounts/children.ts'
import { endedLineOf } from '../accounts/entries.ts'
import { isOverrun } from '../accounts/load.ts'
import { type Loop, loopIn } from '../accounts/loops.ts'
import type { Books } from '../accounts/sheet.ts'
import { accountOfTime } from '../accounts/time.ts'
import type { Growth } from './growth.ts'
import type { JudgedRow, MeasureName } from './measures.ts'
import { isRequester, type Scope, type Series } from './slices.ts'
import type { TrafficDeviation } from './traffic.ts'

const DOMINANT_SHARE = 0.6

/** These kinds of work wait for the node's storage. Its operations have no `caller`. */
export const STORED: ReadonlySet<string> = new Set(['storage', 'message', 'lock', 'run'])

export type Symptom = MeasureName | TrafficDeviation['direction']

/** How much of the excess the rows with these labels account for. The weights add up to 1. */
export interface Contribution {
  readonly labels: WorkLabels
  readonly weight: number
}

/** Work before the onset. The weight counts the operations that the fault would have affected. */
export interface Spared extends Contribution {
  /** The start of its interval, in Unix seconds. */
  readonly at: number
}

/** The sender whose work has piled up, and how much it sent. */
export interface Flood extends Scope {
  readonly count: number
}

/** Levels are shares, medians in milliseconds or bytes, or operations per second. */
export interface Levels {
  readonly now: number
  /** Absent if the series has no past to compare with. */
  readonly usual?: number | undefined
  /** The level outside the scope, at the same time. */
  readonly others?: number | undefined
  /** Set if only the slowest operations got slower. Levels are then the shares beyond this time. */
  readonly beyond?: number | undefined
}

export interface Degradation {
  readonly series: Series
  readonly symptom: Symptom
  /** The start of the first affected interval, in Unix seconds. */
  readonly since: number
  /** For how long the detectors have been reporting it, without the time in which it was early. */
  readonly knownSeconds?: number
  /** The ends of the latest affected intervals, in Unix seconds. */
  readonly seenAt: readonly number[]
  /** The label value that accounts for most of the excess, if one does. */
  readonly scope: Scope | undefined
  readonly contributions: readonly Contribution[]
  readonly spared: readonly Spared[]
  readonly levels: Levels
  /** What the subject and its children did before the onset, and do now. */
  readonly books?: Books | undefined
  /** The latest reading, if the series is a level and not work. */
  readonly reading?: JudgedRow
  readonly growth?: Growth
  readonly flood?: Flood | undefined
  /** A signal that open runs receive while they wait for another. */
  readonly ignoredSignal?: string | undefined
  /** Who used to send the signal for which open runs wait, if hardly any arrive now. */
  readonly signalSenders?: readonly Contribution[] | undefined
  /** Whether the work has lasted no longer than the session of one user may. */
  readonly isYoung?: boolean
  /** Whether the subject is a topic for the application's users. */
  readonly isPrivate?: boolean
  /** The affected operations in the latest intervals, and all operations of the scope. */
  readonly affected: number
  readonly operations: number
  /** How long the median affected operation takes, if they are the slowest, and what is usual. */
  readonly affectedMs?: { readonly now: number; readonly usual: number } | undefined
  /** The rate of `affected`. It is absent for changes of traffic and for levels. */
  readonly affectedPerSecond?: number
  /** The affected share of the latest operations, including those outside the scope. */
  readonly overallShare?: number
  /** How much of the subject's work fails or is stuck. */
  readonly harm?: Harm | undefined
  /** Whether it was at least a warning by itself in the previous interval. */
  readonly wasHarmful?: boolean | undefined
  /** Whether it had a finding in the previous interval. It is set only for the own time. */
  readonly wasApart?: boolean | undefined
  /** Whether the only evidence so far is a streak of failures. */
  readonly isStreak?: boolean | undefined
  /** Whether it is known only for its severity so far, so that a milder cause may be unknown. */
  readonly isEarly?: boolean | undefined
  /** Whether it was early when it was first reported. */
  readonly wasEarly?: boolean
  /** The most frequent error of the affected operations. */
  readonly error?: string | undefined
  readonly hasOtherErrors?: boolean | undefined
  /**
   * The most frequent error that shows a bug, such as a `TypeError`, and its part of all errors.
   */
  readonly programmingError?: { readonly example: string; readonly share: number } | undefined
  /** Whether it has only the failures that the children of the work do not explain. */
  readonly isOwnPart?: boolean
  /** Whether that error is a delivery without an answer, as when the consumer has crashed. */
  readonly isConsumerSilent?: boolean | undefined
  /** Why most of the missed cache entries had to be loaded, or why a queue gets no messages. */
  readonly reason?: string | undefined
  /** Whether the additional time is spent in nested calls. Absent if own time is not measured. */
  readonly isNested?: boolean | undefined
  /** Whether the series first appeared after the fabric had been running for a while. */
  readonly isNew?: boolean
  /** Whether it is harmless by itself, so that it is listed only if it explains another problem. */
  readonly isMinor?: boolean
  /** Whether it differs only from its siblings, and not from its own past. */
  readonly isStanding?: boolean
  /** Whether the fabric has several services, so that sentences must say which one is meant. */
  readonly namesService?: boolean | undefined
  /**
   * The rates of the subject's traffic, if that has multiplied too. It may have done so earlier.
   */
  readonly surge?: Levels | undefined
  readonly change?: WorkChange | undefined
  /** Further changes that fit, but are less specific. */
  readonly otherChanges?: readonly WorkChange[]
}

/** What users meet. Each has its own account. */
export type Effect =
  'slow' | 'waiting' | 'failing' | 'losing' | 'larger' | 'stopped' | 'surged' | 'other'

const EFFECTS: Readonly<Record<Symptom, Effect>> = {
  time: 'slow',
  own_time: 'slow',
  wait: 'waiting',
  age: 'waiting',
  turnover: 'waiting',
  failures: 'failing',
  expired: 'losing',
  dropped: 'losing',
  refused: 'losing',
  abandoned: 'losing',
  no_subscriber: 'losing',
  unheard: 'losing',
  bytes: 'larger',
  stopped: 'stopped',
  surged: 'surged',
  loads: 'other',
  amount: 'other',
  memory: 'other',
  full: 'other',
}

export function effectOf({ symptom }: Degradation): Effect {
  return EFFECTS[symptom]
}

/** Returns the work's own part of a slowdown or of failures for the whole, and the reverse. */
export function siblingOf(
  one: Degradation,
  alike: readonly Degradation[],
): Degradation | undefined {
  const isPart = ({ isOwnPart, symptom }: Degradation) =>
    isOwnPart === true || symptom === 'own_time'
  return alike.find(
    (other) =>
      other.series.operation === one.series.operation &&
      effectOf(other) === effectOf(one) &&
      isPart(other) !== isPart(one),
  )
}

/** A route refuses requests on purpose, so that is neither a failure nor a result of slowness. */
export function isRouteRefusal({ series, symptom }: Degradation): boolean {
  return series.kind === 'route' && symptom === 'refused'
}

/** Whether sends are refused for what they contain, as they would be by an empty queue. */
export function isInvalidSend({ error = '', series, symptom }: Degradation): boolean {
  if (series.kind !== 'message' || symptom !== 'refused') return false
  const { code } = readQueueRefusal(error)
  return code === 'message_too_large' || code === 'queue_not_fair'
}

/** Whether this is a surge, or a line of messages or runs that a surge has built up. */
export function comesOfSurge({ books, reading, series, symptom }: Degradation): boolean {
  if (symptom === 'surged') return series.kind !== 'connection'
  const isLine = EFFECTS[symptom] === 'waiting' && ['message', 'run'].includes(series.kind)
  return isLine && books !== undefined && isOverrun(books, series.kind, reading?.labels.reason)
}

export function isOfOneRequester({ scope, series }: Degradation): boolean {
  return scope !== undefined && isRequester(scope.label, series)
}

/** A caller that has always failed more than others may simply send more invalid requests. */
export function isHabit(degradation: Degradation): boolean {
  return degradation.isStanding === true && isOfOneRequester(degradation)
}

export function hasTimedOut({ error = '', isConsumerSilent, series }: Degradation): boolean {
  // Pools word their timeouts in many ways, but a known error is an answer of the server.
  const hasWaited = series.operation === 'acquire' && remedyForError(error) === undefined
  return isConsumerSilent === true || hasWaited || TIMED_OUT.test(error)
}

const BROKEN_CONNECTION = /\b(?:ECONNRESET|EPIPE)\b/

/** Neither the time nor the holders of a pool explain an error of its server, such as a reset. */
export function isTurnedAway({ error = '', series, symptom }: Degradation): boolean {
  const isOfServer = remedyForError(error) !== undefined || BROKEN_CONNECTION.test(error)
  return series.kind === 'dependency' && symptom === 'failures' && isOfServer
}

/** Returns the child that the work keeps repeating, if that is why it does not end. */
export function loopOf(degradation: Degradation): Loop | undefined {
  const { books, series, symptom } = degradation
  const isUnfinished =
    ['abandoned', 'age', 'stopped', 'turnover'].includes(symptom) ||
    (symptom === 'failures' && hasTimedOut(degradation))
  // Runs repeat steps on purpose, and their retries have an account of their own.
  if (books === undefined || !isUnfinished || series.kind === 'run') return undefined
  const loop = loopIn(books, endedWorkOf(degradation).operation)
  return loop?.line.kind === 'step' ? undefined : loop
}

/** Returns the degraded operation. For open work, that is the operation with which it would end. */
export function endedWorkOf({ reading, series }: Degradation): Series {
  const { operation } = endedLineOf({ ...series, part: reading?.labels.reason })
  return { ...identityOf(series), operation }
}

/** Returns how much of the excess each value of a label accounts for. */
export function weightsOf(
  { contributions }: Pick<Degradation, 'contributions'>,
  label: keyof WorkLabels,
): [string, number][] {
  return [...Map.groupBy(contributions, ({ labels }) => labels[label])].flatMap(([value, parts]) =>
    value === undefined ? [] : [[value, parts.reduce((sum, { weight }) => sum + weight, 0)]],
  )
}

/** Returns the values of a label that together account for the excess, the largest first. */
export function affectedValues(
  degradation: Pick<Degradation, 'contributions'>,
  label: keyof WorkLabels,
): string[] {
  const weights = weightsOf(degradation, label)
  const largest = Math.max(...weights.map(([, weight]) => weight))
  return weights
    .filter(([, weight]) => weight >= largest / 20)
    .sort(([, a], [, b]) => b - a)
    .map(([value]) => value)
}

/** Returns the one service whose work is affected, if there is one and the rows can tell. */
export function soleServiceOf(degradation: Degradation): string | undefined {
  const { kind, service } = degradation.series
  // The other kinds are recorded by a node that may belong to any service.
  if (kind !== 'call' && kind !== 'dependency') return service
  // A call that never ran was recorded where it was made.
  if (affectedValues(degradation, 'node').length === 0) return undefined
  const [only, ...others] = affectedValues(degradation, 'service')
  return others.length === 0 ? only : undefined
}

/** Returns the value of a label that alone accounts for most of the excess, if one does. */
export function dominantValue(
  contributions: readonly Contribution[],
  label: keyof WorkLabels,
): string | undefined {
  return weightsOf({ contributions }, label).find(([, weight]) => weight >= DOMINANT_SHARE)?.[0]
}

/** Returns the reason of the wait, if requests have become slower behind a blocking command. */
export function blockingCommandOf({ books, series, symptom }: Degradation): string | undefined {
  if (books === undefined || series.kind !== 'dependency' || symptom !== 'time') return undefined
  const [largest] = accountOfTime(books, series.operation)?.terms ?? []
  const isBlocked = largest?.is === 'wait' && largest.reason.startsWith(WAIT_FOR_BLOCKING_COMMAND)
  return isBlocked && largest.share >= 0.5 ? largest.reason : undefined
}
