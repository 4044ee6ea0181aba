/** Measures how much of some work its users lose, whatever the cause. */
import { type Harm, WORK_INTERVAL_SECONDS } from '../../../core/telemetry/index.ts'
import {
  isChildWait,
  isSignalWait,
  WAIT_FOR_TIMER,
  workflowOfQueue,
} from '../../../core/wire/index.ts'
import { rateOf } from '../accounts/load.ts'
import { openIn, per, unitsOf } from '../accounts/sheet.ts'
import { changeOf, growthOf } from '../accounts/time.ts'
import { type Degradation, isHabit, isOfOneRequester } from './degradation.ts'

/** Apart from messages, all other work matters to users only through these kinds. */
const USER_FACING: ReadonlySet<string> = new Set(['route', 'call', 'run'])
/** Fewer successes than this can be missing by chance. */
const EXPECTED_MIN = 5
const PROMPT_RUN_MS = 30_000

/** @param now The end of the latest interval, in Unix seconds. */
export function measuredHarmOf(degradation: Degradation, now: number): Harm | undefined {
  const { affected, series, since } = degradation
  if (isHabit(degradation)) return undefined
  const share = USER_FACING.has(series.kind) ? lostShareOf(degradation) : unhandledOf(degradation)
  return share > 0 ? { share, count: affected, seconds: now - since } : undefined
}

/**
 * A retry may save a send or a delivery that has failed, so only the missing successes count as
 * lost.
 */
function unhandledOf(degradation: Degradation): number {
  const { overallShare = 0, series, symptom } = degradation
  if (series.kind !== 'message' || workflowOfQueue(series.name) !== undefined) return 0
  const isLost =
    series.operation === 'send'
      ? symptom === 'failures' || symptom === 'refused'
      : series.operation === 'handle' && symptom === 'failures'
  if (!isLost) return 0
  return Math.min(overallShare, missingShareOf(degradation, series.operation))
}

function lostShareOf(degradation: Degradation): number {
  const { overallShare = 0, series, symptom } = degradation
  switch (symptom) {
    case 'failures':
      // One noisy caller may fail while all the usual work gets done.
      return Math.min(overallShare, isOfOneRequester(degradation) ? missingShareOf(degradation) : 1)
    case 'refused':
    case 'abandoned':
      // A flood may be refused while all the usual work gets done.
      return Math.min(overallShare, missingShareOf(degradation))
    case 'age':
      if (series.kind === 'run')
        return waitsAsPlanned(degradation) ? 0 : missingShareOf(degradation)
      // Successes are also missing when the demand falls.
      return Math.min(unservedShareOf(degradation), missingShareOf(degradation))
    case 'stopped':
      // Only runs have their starts counted, which tell a standstill from a lack of demand.
      return series.kind === 'run' && !waitsAsPlanned(degradation) ? missingShareOf(degradation) : 0
    default:
      return 0
  }
}

/** Whether the runs that have not ended mostly sleep, or wait for something like an approval. */
function waitsAsPlanned(degradation: Degradation): boolean {
  const { books, reading } = degradation
  if (missesPromptSignal(degradation)) return false
  // Only the finding about open work learns what a child waits for. See planned-waits.ts.
  const isPlanned = (reason = '') =>
    reason === WAIT_FOR_TIMER ||
    isSignalWait(reason) ||
    (reading === undefined && isChildWait(reason))
  if (isPlanned(reading?.labels.reason)) return true
  if (books === undefined) return false
  const added = (isWanted: typeof isPlanned) =>
    growthOf(changeOf(books, (sheet) => openIn(sheet, isWanted)))
  return added(isPlanned) > Math.max(0, added(() => true) / 2)
}

/** Whether a signal has ceased that used to come too soon to depend on the hours of a person. */
function missesPromptSignal({ books, signalSenders = [] }: Degradation): boolean {
  const { count = 0, ms = 0 } = books?.before.own(undefined) ?? {}
  return signalSenders.length > 0 && ms < PROMPT_RUN_MS * count
}

/** Returns the share of the arriving requests that fail or stay open. */
function unservedShareOf({ books, reading, seenAt, since }: Degradation): number {
  if (books === undefined) return 0
  const ended = books.now.own(undefined)
  const open = changeOf(books, (sheet) => openIn(sheet, () => true))
  const piledUp = Math.max(0, Math.max(open.now, reading?.cell.level ?? 0) - open.before)
  if (piledUp + ended.failures < EXPECTED_MIN) return 0
  // The pile has grown since the onset, and the sheet covers only the latest part of that time.
  const seconds = Math.max(since + WORK_INTERVAL_SECONDS, ...seenAt) - since
  const stuck = piledUp * Math.min(1, books.now.seconds / seconds)
  return per(stuck + ended.failures, stuck + unitsOf(ended))
}

/** Returns the share of the usual successes that no longer happen. */
function missingShareOf({ books, series }: Degradation, operation?: string): number {
  if (books === undefined) return 0
  const { before, now } = changeOf(books, (sheet) => {
    const { count, failures } = sheet.own(operation)
    return per(Math.max(0, count - failures), sheet.seconds)
  })
  const expected = series.kind === 'run' ? Math.min(before, rateOf(books, 'start').now) : before
  return expected * books.now.seconds < EXPECTED_MIN ? 0 : 1 - now / expected
}
