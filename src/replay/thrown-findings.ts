/**
 * Decides whether an error of the function is due to the code. The previous code is not at hand,
 * and may throw in the same place on purpose, for example after a timeout. So an error counts only
 * if the history has gone on from there, or if it is a mistake in any program.
 */
import { describeThrown } from '../base/index.ts'
import {
  causeOfKind,
  SchemaError,
  StepFailedError,
  WorkflowDefinitionError,
} from '../client/for-replay.ts'
import { InvalidOptionError } from '../wire/index.ts'
import { lineIn } from './code-lines.ts'
import type { Finding } from './finding.ts'
import type { Rehearsal } from './rehearsal.ts'
import { isOpen, type RunExport } from './run-export.ts'

const MISTAKES = [
  ...[TypeError, ReferenceError, RangeError, SyntaxError],
  ...[InvalidOptionError, SchemaError, WorkflowDefinitionError],
]

/** The queue shortens the error of a run. */
const COMPARED_CHARACTERS = 200

/** @param watch Repeats the rehearsal, and watches what it reads. */
export async function thrownFinding(
  run: RunExport,
  rehearsal: Rehearsal,
  watch: () => Promise<Rehearsal>,
): Promise<Finding | undefined> {
  const { assumption, ending, execution, unknown } = rehearsal
  if (ending.is !== 'throws') return undefined
  const { error } = ending
  const { message, name } = describeThrown(error)
  const [next] = execution?.ahead ?? []
  if (!isSuspect(run, rehearsal, error)) return undefined
  const cause = await storedCause(message, watch)
  const isOfCode = error instanceof ReferenceError || execution?.refused !== undefined
  const isCertain =
    unknown === 'none' ||
    (cause !== undefined && isMistake(error)) ||
    (isOfCode && (unknown === 'given' || error instanceof ReferenceError))
  if (!isCertain && unknown === 'used') return undefined

  const line = lineIn((execution?.refused?.call ?? Object(error)).stack)
  const when = assumption === undefined ? 'The code' : `Once ${assumption}, the code`
  const where =
    next === undefined ? '' : ` before it comes to the stored step '${next.record.name}'`
  const doubt = isCertain ? '' : 'The replay has assumed a result, which may be the cause.'
  return {
    kind: 'throws',
    step: next?.record.name,
    message: [`${when} throws${where}: ${name}: ${sentence(message)}`, cause, doubt]
      .filter(Boolean)
      .join(' '),
    remedy: remedyFor(error, cause),
    line,
    isCertain,
    subject: `${name} ${line ?? message}`,
  }
}

function isSuspect(run: RunExport, { execution, frontier }: Rehearsal, error: unknown): boolean {
  const message = describeThrown(error).message.slice(0, COMPARED_CHARACTERS)
  if (run.state === 'failed' && run.error?.includes(message)) return false
  const hasStepsAhead = execution !== undefined && execution.ahead.length > 0
  if (frontier === undefined && (hasStepsAhead || run.state === 'completed')) return true
  // A run that was stopped or has failed says nothing about the code after its last step.
  return isOpen(run) && isMistake(error)
}

async function storedCause(
  message: string,
  watch: () => Promise<Rehearsal>,
): Promise<string | undefined> {
  const { ending, reads } = await watch()
  const isSame = ending.is === 'throws' && describeThrown(ending.error).message === message
  return isSame ? reads?.explain(message) : undefined
}

function isMistake(error: unknown): boolean {
  if (causeOfKind(error, StepFailedError) !== undefined) return false
  // Zod, Valibot and others report a value that does not fit with a list of issues.
  return MISTAKES.some((kind) => error instanceof kind) || Array.isArray(Object(error).issues)
}

function remedyFor(error: unknown, cause: string | undefined): string {
  if (cause !== undefined)
    return 'Open runs keep the values that the previous code has stored. Accept both shapes, or put the change behind run.patched.'
  if (error instanceof SchemaError)
    return 'Let the contract accept the inputs that are already stored.'
  return 'Correct the code, or put the change behind run.patched.'
}

function sentence(text: string): string {
  const line = text.replaceAll(/\s+/g, ' ').trim()
  return /[.!?]$/.test(line) ? line : `${line}.`
}
