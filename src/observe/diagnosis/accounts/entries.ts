/**
 * Turns rows of measurements into the entries of accounts. A row counts for its own subject, and as
 * a *child* for the work that has waited for it.
 */
import { callerLabel, callingWork } from '../../../core/base/index.ts'
import { addedAnswers, addedShapes, WORK_INTERVAL_SECONDS } from '../../../core/telemetry/index.ts'
import {
  type AnswerCounts,
  ASKED,
  isCallerEnd,
  isWaitForPool,
  OPEN_WORK,
  OTHER_WORK,
  queueOfStep,
  REFUSED_REQUEST,
  UNANSWERED,
  type WorkKind,
  type WorkRow,
  type WorkSubject,
} from '../../../core/wire/index.ts'

/** One operation of a subject, or of one of its children. */
export interface Line extends WorkSubject {
  readonly operation?: string | undefined
  /** What open work or a request waits for, who holds a resource, or which node was asked. */
  readonly part?: string | undefined
  readonly isChild?: true | undefined
  /** For a route that has served requests, the address to which they were sent. */
  readonly via?: string | undefined
}

/** The operation of the lines with the callee's end of an edge. Their `part` is its node. */
export const SERVED = 'served'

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
  /** The time before the operations began. */
  readonly waitMs?: number
  /** The operations that repeated a failed or abandoned one within the same run of their caller. */
  readonly repeats?: number
  /** The failures that the caller has given up, such as after its own timeout. */
  readonly abandoned?: number
  readonly answers?: AnswerCounts
  readonly shapes?: AnswerCounts
}

export interface SheetLine {
  readonly line: Line
  readonly sums: Sums
}

export interface Entry extends SheetLine {
  /** The subject whose account gets the entry, as `KIND:NAME`. */
  readonly of: string
  /** For the callee's end of calls, the name of the node that has run them. */
  readonly node?: string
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
  ...['request', 'forward', OPEN_WORK, ASKED, UNANSWERED],
])
/** These rows are about the same calls as those without an operation. */
const OF_CALLS: ReadonlySet<string | undefined> = new Set(['request', 'forward'])

export function ownEntry(row: WorkRow): Entry {
  const { caller, operation, program, reason } = row.labels
  const holder = operation === 'hold' ? (caller ?? program) : undefined
  const part = holder ?? (operation === OPEN_WORK || row.kind === 'dependency' ? reason : undefined)
  return { of: callerLabel(row), line: { ...lineOf(row), part }, sums: sumsOf(row) }
}

/**
 * Returns the entries of these rows in the accounts of their callers. Equal lines are added up. A
 * call may have an entry from each of its ends, which edge-ends.ts joins.
 */
export function childEntries(rows: readonly WorkRow[]): Entry[] {
  const entries = new Map<string, Entry>()
  for (const row of rows)
    for (const of of parentsOf(row)) {
      const line = childLineOf(row)
      const node = servingNodeOf(row)
      const key = `${of}\n${lineKey(line)}\n${node}`
      const sums = added(entries.get(key)?.sums ?? NOTHING, sumsOf(row))
      entries.set(key, { of, line, sums, ...(node !== undefined && { node }) })
    }
  return [...entries.values()]
}

export function lineKey(line: Line): string {
  const { isChild, kind, name, operation = '', part = '', service, via } = line
  const edge = via === undefined ? '' : `\n${via} ${service}`
  return `${isChild ? '>' : ''}${kind} ${operation} ${name}\n${part}${edge}`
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
  const shapes = addedShapes(sums.shapes, more.shapes, weight)
  return {
    count: weight * sums.count + more.count,
    ms: weight * sums.ms + more.ms,
    nestedMs: weight * sums.nestedMs + more.nestedMs,
    failures: weight * sums.failures + more.failures,
    tolerated: weight * sums.tolerated + more.tolerated,
    bytes: weight * sums.bytes + more.bytes,
    openMs: weight * sums.openMs + more.openMs,
    ...positive({
      waitMs: weight * (sums.waitMs ?? 0) + (more.waitMs ?? 0),
      repeats: weight * (sums.repeats ?? 0) + (more.repeats ?? 0),
      abandoned: weight * (sums.abandoned ?? 0) + (more.abandoned ?? 0),
    }),
    ...(answers && { answers }),
    ...(shapes && { shapes }),
  }
}

/** Most lines have none of these amounts, and entries travel. */
function positive(amounts: Record<'abandoned' | 'repeats' | 'waitMs', number>) {
  const { abandoned, repeats, waitMs } = amounts
  return {
    ...(waitMs > 0 && { waitMs }),
    ...(repeats > 0 && { repeats }),
    ...(abandoned > 0 && { abandoned }),
  }
}

function childLineOf(row: WorkRow): Line {
  const { kind, labels, name } = row
  if (isCallerEnd(kind, labels.operation))
    return { kind, name, operation: ASKED, part: labels.callee ?? OTHER_WORK }
  const { node = OTHER_WORK, operation, reason, service, via } = labels
  if (kind === 'route') return { kind, name, service, via, operation: SERVED, part: node }
  const part = operation === OPEN_WORK ? reason : undefined
  return { ...lineOf(row), part, isChild: true, ...(servingNodeOf(row) && { service }) }
}

/** The rows of lost and forwarded calls are recorded by a node that has not run them. */
function servingNodeOf({ kind, labels: { node = OTHER_WORK, operation } }: WorkRow) {
  const isServed = kind === 'call' && (operation === undefined || operation === OPEN_WORK)
  return isServed ? node : undefined
}

function parentsOf(row: WorkRow): string[] {
  const { kind, labels, name } = row
  if (kind === 'step') return name === OTHER_WORK ? [] : aroundStep(name)
  if (name === OTHER_WORK || !AWAITED.has(labels.operation)) return []
  if (kind !== 'route') return callersOf(row)
  const { via } = labels
  return via === undefined
    ? []
    : [...callersOf(row), callerLabel({ kind: 'dependency', name: via })]
}

function callersOf(row: WorkRow): string[] {
  const { caller, operation } = row.labels
  if (caller === undefined || caller === callerLabel(row)) return []
  const calling = callingWork(caller)
  // Steps have no rows while they run, so the run has to show what they are waiting for.
  const isInRun = isOpen(operation) && calling.kind === 'step'
  return isInRun ? [caller, ...aroundStep(calling.name)] : [caller]
}

function isOpen(operation: string | undefined): boolean {
  return operation === OPEN_WORK || operation === UNANSWERED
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
  // The wait for a worker thread is a part of the call's time.
  const waitMs = cell.in_threads ? 0 : (cell.wait?.sum_ms ?? 0)
  return {
    // Work that was given up has still run, and is already counted.
    count: cell.count + refused + expired,
    ms,
    nestedMs: Math.max(0, ms - (cell.own?.sum_ms ?? ms)),
    failures: (cell.failures ?? 0) + abandoned + expired + refused,
    tolerated: cell.tolerated ?? 0,
    bytes: cell.bytes ?? 0,
    openMs: isOpen(labels.operation) ? (cell.level ?? 0) * WORK_INTERVAL_SECONDS * 1000 : 0,
    ...positive({ waitMs, repeats: cell.repeats ?? 0, abandoned }),
    ...(cell.answers && { answers: cell.answers }),
    ...(cell.shapes && { shapes: cell.shapes }),
  }
}
