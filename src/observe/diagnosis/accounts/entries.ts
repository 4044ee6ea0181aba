/**
 * Turns rows of measurements into the entries of accounts. A row counts for its own subject, and as
 * a *child* for the work that has waited for it.
 */
import { callerLabel, callingWork } from '../../../core/base/index.ts'
import { addedAnswers, WORK_INTERVAL_SECONDS } from '../../../core/telemetry/index.ts'
import {
  type AnswerCounts,
  isWaitForPool,
  OPEN_WORK,
  OTHER_WORK,
  queueOfStep,
  REFUSED_REQUEST,
  type WorkKind,
  type WorkRow,
  type WorkSubject,
} from '../../../core/wire/index.ts'

/** One operation of a subject, or of one of its children. */
export interface Line extends WorkSubject {
  readonly operation?: string | undefined
  /** What open work or a request waits for, or who holds a lock or a connection. */
  readonly part?: string | undefined
  readonly isChild?: true | undefined
}

export interface Sums {
  readonly count: number
  readonly ms: number
  /** The time during which the operations waited for at least one child, if that is measured. */
  readonly nestedMs: number
  /** The operations that failed, and those that were refused, given up or expired. */
  readonly failures: number
  /** The failures after which their caller has succeeded all the same. */
  readonly tolerated: number
  readonly bytes: number
  /** The time that unfinished work has spent, by Little's law. */
  readonly openMs: number
  readonly answers?: AnswerCounts
}

export interface Entry {
  /** The subject whose account gets the entry, as `KIND:NAME`. */
  readonly of: string
  readonly line: Line
  readonly sums: Sums
}

export const NOTHING: Sums = {
  count: 0,
  ms: 0,
  nestedMs: 0,
  failures: 0,
  tolerated: 0,
  bytes: 0,
  openMs: 0,
}

/** A caller waits for these operations. It does not wait while it holds something. */
const AWAITED: ReadonlySet<string | undefined> = new Set([
  ...[undefined, 'send', 'publish', 'acquire'],
  ...['request', 'forward', OPEN_WORK],
])
/** These rows are about the same calls as those without an operation. */
const OF_CALLS: ReadonlySet<string | undefined> = new Set(['request', 'forward'])

export function ownEntry(row: WorkRow): Entry {
  const { caller, operation, program, reason } = row.labels
  const holder = operation === 'hold' ? (caller ?? program) : undefined
  const part = holder ?? (operation === OPEN_WORK || row.kind === 'dependency' ? reason : undefined)
  return { of: callerLabel(row), line: { ...lineOf(row), part }, sums: sumsOf(row) }
}

/** Returns the entries of these rows in the accounts of their callers. Equal lines are added up. */
export function childEntries(rows: readonly WorkRow[]): Entry[] {
  const entries = new Map<string, Entry>()
  for (const row of rows)
    for (const of of parentsOf(row)) {
      const part = row.labels.operation === OPEN_WORK ? row.labels.reason : undefined
      const line = { ...lineOf(row), part, isChild: true } as const
      const key = `${of}\n${lineKey(line)}`
      entries.set(key, { of, line, sums: added(entries.get(key)?.sums ?? NOTHING, sumsOf(row)) })
    }
  return [...entries.values()]
}

export function lineKey({ isChild, kind, name, operation = '', part = '' }: Line): string {
  return `${isChild ? '>' : ''}${kind} ${operation} ${name}\n${part}`
}

/** Returns the line under which open work is counted once it has ended. */
export function endedLineOf({ isChild, kind, name, operation, part }: Line): Line {
  if (operation !== OPEN_WORK) return { kind, name, operation, isChild }
  const isAcquiring = kind === 'lock' || isWaitForPool(part)
  const ended = kind === 'message' ? 'handle' : undefined
  return { kind, name, operation: isAcquiring ? 'acquire' : ended, isChild }
}

/** @param weight The factor for `sums`. */
export function added(sums: Sums, more: Sums, weight = 1): Sums {
  const answers = addedAnswers(sums.answers, more.answers, weight)
  return {
    count: weight * sums.count + more.count,
    ms: weight * sums.ms + more.ms,
    nestedMs: weight * sums.nestedMs + more.nestedMs,
    failures: weight * sums.failures + more.failures,
    tolerated: weight * sums.tolerated + more.tolerated,
    bytes: weight * sums.bytes + more.bytes,
    openMs: weight * sums.openMs + more.openMs,
    ...(answers && { answers }),
  }
}

function parentsOf(row: WorkRow): string[] {
  const { kind, labels, name } = row
  if (name === OTHER_WORK) return []
  if (kind === 'step') return aroundStep(name)
  const { caller, operation } = labels
  if (caller === undefined || !AWAITED.has(operation) || caller === callerLabel(row)) return []
  const calling = callingWork(caller)
  // Steps have no rows while they run, so the run has to show what they are waiting for.
  const isInRun = operation === OPEN_WORK && calling.kind === 'step'
  return isInRun ? [caller, ...aroundStep(calling.name)] : [caller]
}

/** A step is a part of its run, and of the delivery of that run to a worker. */
function aroundStep(step: string): string[] {
  const around = (kind: WorkKind, name: string) => callerLabel({ kind, name })
  return [around('run', step.slice(0, step.indexOf('/'))), around('message', queueOfStep(step))]
}

/** Any stranger can add refusals, so they are kept apart from the time and failures of a route. */
export function operationOf({ kind, labels: { operation, reason } }: WorkRow): string | undefined {
  return kind === 'route' && reason === REFUSED_REQUEST ? reason : operation
}

function lineOf(row: WorkRow): Line {
  const { kind, name } = row
  const operation = operationOf(row)
  return { kind, name, operation: OF_CALLS.has(operation) ? undefined : operation }
}

function sumsOf({ cell, labels }: WorkRow): Sums {
  const { abandoned = 0, expired = 0, refused = 0 } = cell.losses ?? {}
  // A request for a lock is all wait.
  const ms = (cell.total ?? (labels.operation === 'acquire' ? cell.wait : undefined))?.sum_ms ?? 0
  return {
    // Work that was given up has still run, and is already counted.
    count: cell.count + refused + expired,
    ms,
    nestedMs: Math.max(0, ms - (cell.own?.sum_ms ?? ms)),
    failures: (cell.failures ?? 0) + abandoned + expired + refused,
    tolerated: cell.tolerated ?? 0,
    bytes: cell.bytes ?? 0,
    openMs: labels.operation === OPEN_WORK ? (cell.level ?? 0) * WORK_INTERVAL_SECONDS * 1000 : 0,
    ...(cell.answers && { answers: cell.answers }),
  }
}
