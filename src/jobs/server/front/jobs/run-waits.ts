/** Turns a worker's description of a wait into the words that are stored with the suspended run. */

import { foldIds } from '../../../../core/base/index.ts'
import { JOB_WAIT_PATTERN, jobWaitReason, WAIT_FOR_TIMER } from '../../../../core/wire/index.ts'
import type { StoredWait } from '../../../storage/index.ts'
import { type QueueConfig, RUN_WAIT_NAMES_MAX, type RunWait } from '../../../wire/index.ts'
import { JobArgumentError } from './job-errors.ts'

const REASON_CHARACTERS_MAX = 200
const LACKING_NAME_CHARACTERS_MAX = 150
/** The words before and after the name in the reason of a wait that only a deploy can end. */
const LACKS = {
  code: ["a worker whose code has the change '", "'"],
  queue: ["queue '", "', which does not exist"],
} as const
const LIMIT_PREFIX = 'limit '
const SIGNAL_PREFIX = 'signal '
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
  const reason = reasonOf(kind, names)?.slice(0, REASON_CHARACTERS_MAX).toWellFormed()
  if (reason === undefined) return undefined
  return {
    reason,
    sinceMs: Math.round(since * 1000),
    signals: signals.map(waitName),
    ...(yields_slot === true && !config?.strict_turns && { yieldsSlot: true }),
  }
}

/** Folds the ids in a name, and replaces the characters that PostgreSQL cannot store in JSON. */
export function waitName(name: string): string {
  return storable(foldIds(name))
}

/** Returns the change or the queue that a reason names as lacking, if it does. */
export function lackIn(
  reason: string,
): { readonly kind: keyof typeof LACKS; readonly name: string } | undefined {
  for (const kind of ['code', 'queue'] as const) {
    const [before, after] = LACKS[kind]
    if (reason.startsWith(before) && reason.endsWith(after))
      return { kind, name: reason.slice(before.length, -after.length) }
  }
  return undefined
}

/** Whether a reason is one of those that `jobWaitReason` returns. */
export function isJobWait(reason: string | null): boolean {
  return reason !== null && new RegExp(JOB_WAIT_PATTERN).test(reason)
}

/** Whether a reason says that the run waits for the permit of a limit. */
export function isLimitWait(reason: string): boolean {
  return reason.startsWith(LIMIT_PREFIX)
}

export function isWaitForSignal(reason: string, name: string): boolean {
  return reason.startsWith(SIGNAL_PREFIX) && reason.includes(`'${waitName(name)}'`)
}

function storable(name: string): string {
  return name.replaceAll('\0', '\uFFFD').toWellFormed()
}

function reasonOf(kind: RunWait['kind'], names: readonly string[]): string | undefined {
  const [first = '', trouble] = names
  const quoted = (name: string) => `'${waitName(name)}'`
  switch (kind) {
    case 'signal':
      return SIGNAL_PREFIX + [...new Set(names.map(quoted))].join(' or ')
    case 'request':
      return `request ${quoted(first)}`
    case 'job':
      return jobWaitReason(waitName(first))
    case 'retry':
      return `a retry of step ${quoted(first)}`
    case 'limit':
      return `${LIMIT_PREFIX}${quoted(first)}${trouble ? `, which was ${waitName(trouble)}` : ''}`
    case 'code':
    case 'queue':
      // The operator needs the exact name, so its ids are not folded.
      return LACKS[kind].join(storable(first.slice(0, LACKING_NAME_CHARACTERS_MAX)))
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
