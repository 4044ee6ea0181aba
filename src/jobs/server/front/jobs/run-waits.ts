/** Turns a worker's description of a wait into the record of the suspended run, and reads that. */

import { foldIds } from '../../../../core/base/index.ts'
import { jobWaitReason, WAIT_FOR_TIMER } from '../../../../core/wire/index.ts'
import type { StoredWait, WaitCause, WaitColumns } from '../../../storage/index.ts'
import { type QueueConfig, RUN_WAIT_NAMES_MAX, type RunWait } from '../../../wire/index.ts'
import { JobArgumentError } from './job-errors.ts'
import { causeInWords } from './older-waits.ts'

const REASON_CHARACTERS_MAX = 200
const LACKING_NAME_CHARACTERS_MAX = 150
/** The end of the year 9999. */
export const LATEST_SECONDS = 253_402_300_799

/**
 * Returns undefined for a kind of wait that a later release has added.
 * @throws {JobArgumentError} If `given` is not a {@link RunWait}.
 */
export function storedWaitOf(
  queue: string,
  given: object,
  config?: QueueConfig,
): StoredWait | undefined {
  const { kind, names, signals, since, yields_slot } = given as RunWait
  const isTime = typeof since === 'number' && since >= 0 && since <= LATEST_SECONDS
  if (!isTime || !isNameList(names) || !isNameList(signals)) {
    const wanted = `{kind, names, since, signals}, with Unix seconds and lists of at most ${RUN_WAIT_NAMES_MAX} strings`
    throw new JobArgumentError(queue, 'wait', wanted)
  }
  const kept = keptNames(kind, names)
  const reason = reasonOf(kind, kept, names[1])?.slice(0, REASON_CHARACTERS_MAX).toWellFormed()
  if (reason === undefined) return undefined
  return {
    reason,
    kind,
    names: kept,
    sinceMs: Math.round(since * 1000),
    signals: signals.map(waitName),
    ...(yields_slot === true &&
      (config?.strict_turns === false ? { yieldsSlot: true } : { offersSlot: true })),
  }
}

/** Folds the ids in a name, and replaces the characters that PostgreSQL cannot store in JSON. */
export function waitName(name: string): string {
  return storable(foldIds(name))
}

/** Returns what a stored wait is for, also if it was stored without its kind. */
export function causeOf({ kind, names, offersSlot, reason }: WaitCause): WaitCause {
  if (kind === undefined) return causeInWords(reason)
  return { reason, kind, names, ...(offersSlot && { offersSlot }) }
}

export function causeInColumns({
  reason,
  waitKind,
  waitNames,
}: WaitColumns): WaitCause | undefined {
  if (reason === null) return undefined
  const kind = (waitKind ?? undefined) as WaitCause['kind']
  return causeOf({ reason, kind, names: JSON.parse(waitNames ?? '[]') })
}

/** Returns the change or the queue that is lacking, if only a deploy can end the wait. */
export function lackIn(
  wait: Omit<WaitCause, 'reason'> | undefined,
): { readonly kind: 'code' | 'queue'; readonly name: string } | undefined {
  const { kind, names: [name = ''] = [] } = wait ?? {}
  return kind === 'code' || kind === 'queue' ? { kind, name } : undefined
}

/** Whether a run waits for something that comes from outside, and so may never come. */
export function awaitsSignal(wait: WaitCause | undefined): boolean {
  return wait?.kind === 'signal' || wait?.kind === 'request'
}

export function isWaitForSignal(wait: WaitCause | undefined, name: string): boolean {
  return wait?.kind === 'signal' && wait.names?.includes(keptName(name)) === true
}

function keptNames(kind: RunWait['kind'], names: readonly string[]): string[] {
  const [first = ''] = names
  if (kind === 'timer') return []
  if (kind === 'signal') return [...new Set(names.map(keptName))]
  // The operator needs the exact name, so its ids are not folded.
  const isExact = kind === 'code' || kind === 'queue'
  return [isExact ? storable(first.slice(0, LACKING_NAME_CHARACTERS_MAX)) : keptName(first)]
}

function keptName(name: string): string {
  return waitName(name).slice(0, REASON_CHARACTERS_MAX).toWellFormed()
}

function storable(name: string): string {
  return name.replaceAll('\0', '\uFFFD').toWellFormed()
}

/** `causeInWords` parses these words, so the wording must not change. */
function reasonOf(
  kind: RunWait['kind'],
  names: readonly string[],
  trouble: string | undefined,
): string | undefined {
  const [first = ''] = names
  switch (kind) {
    case 'signal':
      return `signal ${names.map((name) => `'${name}'`).join(' or ')}`
    case 'request':
      return `request '${first}'`
    case 'job':
      return jobWaitReason(first)
    case 'retry':
      return `a retry of step '${first}'`
    case 'limit':
      return `limit '${first}'${trouble ? `, which was ${waitName(trouble)}` : ''}`
    case 'code':
      return `a worker whose code has the change '${first}'`
    case 'queue':
      return `queue '${first}', which does not exist`
    case 'timer':
      return WAIT_FOR_TIMER
    default:
      return undefined
  }
}

function isNameList(given: unknown): boolean {
  return (
    Array.isArray(given) &&
    given.length <= RUN_WAIT_NAMES_MAX &&
    given.every((name) => typeof name === 'string')
  )
}
