/** Replays one run, and describes the result for a person or a test. */
import { isDeepStrictEqual } from 'node:util'
import { describeThrown } from '../../core/base/index.ts'
import { encodeJson, parseJson } from '../../core/wire/index.ts'
import type { StepKind, StepState } from '../wire/index.ts'
import { RunExportError } from './errors.ts'
import type { Finding, ReplayDifference } from './finding.ts'
import type { Rehearsal } from './rehearsal.ts'
import { replayRun } from './replay-run.ts'
import { hasInput, isOpen, type RunExport } from './run-export.ts'
import type { WorkflowCode } from './workflow-code.ts'

export type { ReplayDifference }

export interface ReplayReport {
  readonly workflow: string
  readonly id: string
  /** The steps that the code has asked for up to the end of the history, in that order. */
  readonly steps: readonly {
    readonly name: string
    readonly kind: StepKind
    /** A step is `new` if the history does not have it. */
    readonly state: StepState | 'new'
  }[]
  /** The stored steps that the code has not asked for. */
  readonly unreached: readonly string[]
  /** A sentence that says what the code does at the end of the history. */
  readonly ending: string
  /** It is empty if the run is safe on this code. */
  readonly differences: readonly ReplayDifference[]
  /** The differences that are uncertain, or may be intended. */
  readonly warnings: readonly ReplayDifference[]
}

const VALUE_CHARACTERS_MAX = 200
const STEPS_NAMED = 3

/**
 * @throws {RunExportError} If the export lacks the run's input.
 * @throws {InvalidOptionError} If the code does not define the run's workflow.
 */
export async function replayReport(run: RunExport, code: WorkflowCode): Promise<ReplayReport> {
  const workflow = code.workflowOf(run)
  if (!hasInput(run))
    throw new RunExportError(
      `run ${run.id} has completed, and has not kept its input: add it to the export as "input"`,
    )
  const { findings, first } = await replayRun(run, workflow)
  const asked = first.asked.slice(0, first.frontier?.count)
  return {
    workflow: run.workflow,
    id: run.id,
    steps: asked.map(({ step: { kind, name }, stored }) => ({
      name,
      kind,
      state: stored?.state ?? 'new',
    })),
    unreached: first.execution?.unreached.map(({ record }) => record.name) ?? [],
    ending: endingOf(run, first),
    differences: findings.filter(({ isCertain }) => isCertain).map(differenceOf),
    warnings: findings.filter(({ isCertain }) => !isCertain).map(differenceOf),
  }
}

export function differenceOf({
  doubt,
  kind,
  line,
  message,
  remedy,
  step,
}: Finding): ReplayDifference {
  return { kind, step, message: doubt ? `${message} ${doubt}` : message, remedy, line }
}

function endingOf(run: RunExport, { assumption, ending, frontier }: Rehearsal): string {
  if (frontier !== undefined) {
    const names = frontier.open.slice(0, STEPS_NAMED).map(({ step }) => `'${step.name}'`)
    const more = frontier.open.length > STEPS_NAMED ? ' and more' : ''
    return `The code ${isOpen(run) ? 'goes' : 'would go'} on with ${names.join(', ')}${more}.`
  }
  const subject = assumption === undefined ? 'The code' : `Once ${assumption}, the code`
  switch (ending.is) {
    case 'returns': {
      const { json } = ending
      if (json === undefined) return `${subject} returns.`
      const returns = `${subject} returns ${shortened(json)}`
      if (run.state !== 'completed') return `${returns}.`
      return isDeepStrictEqual(parseJson(json), run.result)
        ? `${returns}, as the run did.`
        : `${returns}, and the run returned ${shortened(encodeJson(run.result))}.`
    }
    case 'throws': {
      const { message, name } = describeThrown(ending.error)
      return `${subject} throws ${name}: ${shortened(message)}`
    }
    case 'cancelled':
      return `${subject} ends as cancelled.`
    case 'continues':
      return `${subject} continues as a new run.`
    case 'waits':
    case 'stuck':
      return `${subject} does not go on.`
  }
}

function shortened(text: string): string {
  return text.length > VALUE_CHARACTERS_MAX ? `${text.slice(0, VALUE_CHARACTERS_MAX)}…` : text
}
