/**
 * Decides whether an error of the function is due to the code. The previous code is not at hand,
 * and may throw in the same place on purpose, for example after a timeout. So an error counts only
 * if the history has gone on from there, if it is a mistake in any program, or if a stored value
 * lacks what the code has just looked for.
 */
import { describeThrown } from '../../core/base/index.ts'
import { SchemaError } from '../../core/wire/browser.ts'
import { InvalidOptionError } from '../../core/wire/index.ts'
import type { StepRecord } from '../wire/index.ts'
import {
  causeOfKind,
  StepFailedError,
  WorkflowDefinitionError,
} from '../workflows/workflow-errors.ts'
import { lineIn } from './code-lines.ts'
import type { Finding } from './finding.ts'
import type { Plan, Rehearsal } from './rehearsal.ts'
import { isOpen, type RunExport } from './run-export.ts'

const MISTAKES = [
  ...[TypeError, ReferenceError, RangeError, SyntaxError],
  ...[InvalidOptionError, SchemaError, WorkflowDefinitionError],
]

/** The queue shortens the error of a run. */
const COMPARED_CHARACTERS = 200

const DOUBTS = {
  certain: undefined,
  assumed: 'The replay has assumed a result, which may be the cause.',
  'perhaps intended': 'The previous code may do the same.',
}

/** Why an error may be due to the code. */
type Ground = 'went on' | 'mistake' | 'only a stored value'

/** Repeats the rehearsal that has thrown, with a change. */
type Repeat = (changes: Partial<Plan>) => Promise<Rehearsal>

export async function thrownFinding(
  run: RunExport,
  rehearsal: Rehearsal,
  repeat: Repeat,
): Promise<Finding | undefined> {
  const { assumed, assumption, ending, execution } = rehearsal
  if (ending.is !== 'throws') return undefined
  const { error } = ending
  const ground = groundFor(run, rehearsal, error)
  if (ground === undefined) return undefined
  const cause = (await throwingAgain(error, repeat({ watchesReads: true })))?.reads?.explain(
    error,
    leftOutIn(rehearsal),
  )
  let verdict = verdictOn(rehearsal, error, ground, cause)
  if (verdict === undefined) return undefined
  // A placeholder is true, and may lead into a branch that this run would never take.
  const mayBeAstray =
    verdict === 'certain' && assumed.length > 0 && !(error instanceof ReferenceError)
  if (mayBeAstray && !(await throwingAgain(error, repeat({ isNegative: true }))))
    verdict = 'assumed'

  const mayBeIntended = cause === undefined && !isMistake(error)
  // After a removal, stored steps stay ahead while the function goes on to an error at its end.
  const mayFollowRemoval =
    ground === 'went on' && mayBeIntended && isOpen(run) && execution?.hasNewOutcome
  const stepsAhead = execution?.ahead.map(({ record }) => record.name) ?? []
  const { message, name } = describeThrown(error)
  const failed = causeOfKind(error, StepFailedError)?.step
  const [next] = execution?.ahead ?? []
  const line = lineIn((execution?.refused?.call ?? Object(error)).stack)
  const when = assumption === undefined ? 'The code' : `Once ${assumption}, the code`
  const where =
    next === undefined ? '' : ` before it comes to the stored step '${next.record.name}'`
  return {
    // What a run did after a step had failed was probably its cleanup.
    kind: failed !== undefined && run.state !== 'completed' ? 'skips-cleanup' : 'throws',
    step: next?.record.name,
    message: [`${when} throws${where}: ${name}: ${sentence(message)}`, cause]
      .filter(Boolean)
      .join(' '),
    remedy: remedyFor(error, cause),
    line,
    mayBeIntended,
    doubt: DOUBTS[verdict],
    isCertain: verdict === 'certain',
    ...(ground === 'only a stored value' && { unlessFailedWith: comparedPartOf(error) }),
    ...(mayFollowRemoval && {
      unlessFailedAfter: { message: comparedPartOf(error), steps: stepsAhead },
    }),
    ...(rehearsal.frontier !== undefined && assumed.length > 0 && { unlessPassed: assumed }),
    subject: `${name} ${failed ?? line ?? message}`,
  }
}

function groundFor(
  run: RunExport,
  { execution, frontier, unknown }: Rehearsal,
  error: unknown,
): Ground | undefined {
  if (run.state === 'failed' && run.error?.includes(comparedPartOf(error))) return undefined
  // Code without a step that fails comes further than the run did.
  const hasStepsAhead = execution?.ahead.some(({ record }) => record.error === undefined)
  const hasEndedCleanly = run.state === 'completed' || run.records.at(-1)?.note === 'unwound'
  if (frontier === undefined && (hasStepsAhead || hasEndedCleanly)) return 'went on'
  if (isOfStep(error)) return undefined
  const hasLeftOut = execution !== undefined && execution.unreached.length > 0
  // A run that was stopped or has failed says nothing about the code after its last step.
  if (!isOpen(run)) return hasLeftOut && unknown === 'none' ? 'only a stored value' : undefined
  if (isMistake(error)) return 'mistake'
  return unknown === 'none' ? 'only a stored value' : undefined
}

/** @param cause The stored value that explains the error, if one does. */
function verdictOn(
  rehearsal: Rehearsal,
  error: unknown,
  ground: Ground,
  cause: string | undefined,
): keyof typeof DOUBTS | undefined {
  const { assumption, execution, unknown } = rehearsal
  if (ground === 'only a stored value') {
    if (cause === undefined) return undefined
    return assumption === undefined ? 'certain' : 'perhaps intended'
  }
  if (unknown === 'none' || cause !== undefined || error instanceof ReferenceError) return 'certain'
  if (unknown === 'used') return undefined
  return execution?.refused === undefined ? 'assumed' : 'certain'
}

function leftOutIn({ execution }: Rehearsal): StepRecord | undefined {
  return execution?.unreached[0]?.record
}

function comparedPartOf(error: unknown): string {
  return describeThrown(error).message.slice(0, COMPARED_CHARACTERS)
}

/** Resolves with the rehearsal if it throws the same error. */
async function throwingAgain(
  error: unknown,
  repetition: Promise<Rehearsal>,
): Promise<Rehearsal | undefined> {
  const rehearsal = await repetition
  const { ending } = rehearsal
  const again = ending.is === 'throws' ? describeThrown(ending.error).message : undefined
  return again === describeThrown(error).message ? rehearsal : undefined
}

function isOfStep(error: unknown): boolean {
  return causeOfKind(error, StepFailedError) !== undefined
}

function isMistake(error: unknown): boolean {
  if (isOfStep(error)) return false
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
