/** The input of a run, which its contract may refuse only when the run starts. */

import { nextInput, replayInput, startInput } from '../../core/client/contract/run-inputs.ts'
import { copyValue, encodeJson } from '../../core/wire/browser.ts'
import { problemText } from '../client/problem-texts.ts'
import { JOB_RESULT_CHARACTERS_MAX, type RunStart } from '../wire/browser.ts'
import type { History } from './history.ts'
import type { RunDeps } from './open-step.ts'
import type { RunStore } from './run-store.ts'
import { WorkflowDefinitionError } from './workflow-errors.ts'

export type NextInput = { readonly input: unknown } | { readonly json: unknown }

type InputDeps = Pick<RunDeps, 'client' | 'workflow'>

/**
 * Returns the input for the function, and notes the start of a new run.
 * @throws {SchemaError} If the run has not begun, and its input does not fit the contract.
 */
export async function inputOf(deps: InputDeps, store: RunStore): Promise<unknown> {
  const { client, workflow } = deps
  const { history, message } = store
  // A stored run may have steps without a `start` note.
  const hasBegun = history.size > 0 || history.start !== undefined
  if (hasBegun) return storedInputOf(deps, history, message.payload)
  store.keepInput()
  const json = copyValue(message.payload)
  const { validated, value } = (client.checks &&
    (await startInput(client.checks, workflow, json))) ?? { value: json }
  // A node cancels a run that has no records without a cleanup, so this precedes the first step.
  store.note('start', { result: fitting({ validated }) })
  await store.flush()
  return value
}

/** Returns the input of a run that has begun. */
export async function storedInputOf(
  { client, workflow }: InputDeps,
  { start }: History,
  payload: unknown,
): Promise<unknown> {
  // The function may change its input, and may be called again with other answers of `patched`.
  const json = copyValue(start?.generation === undefined ? payload : start.input)
  return client.checks === undefined
    ? json
    : replayInput(client.checks, workflow, json, start?.validated)
}

/**
 * Returns how the next generation of a run starts.
 * @param next What `continueAsNew` was given, or the input that `startOrSignal` has stored.
 * @throws {SchemaError} If the input does not fit the contract.
 * @throws {WorkflowDefinitionError} If it is too large.
 */
export async function nextStart(
  { client: { checks }, workflow }: InputDeps,
  history: History,
  next: NextInput,
): Promise<RunStart> {
  const generation = (history.start?.generation ?? 0) + 1
  const { json: input, validated } =
    'json' in next
      ? {
          json: next.json,
          validated: (checks && (await startInput(checks, workflow, next.json)))?.validated,
        }
      : ((checks && (await nextInput(checks, workflow, next.input))) ?? { json: next.input })
  const { length } = encodeJson(input)
  if (length <= JOB_RESULT_CHARACTERS_MAX)
    return fitting({ generation, input: input ?? null, validated })
  throw new WorkflowDefinitionError(problemText('next input is too large', length))
}

/** A run can do without the validated form of a large input. */
function fitting(start: RunStart): RunStart {
  const { validated: _, ...rest } = start
  return start.validated !== undefined && encodeJson(start).length <= JOB_RESULT_CHARACTERS_MAX
    ? start
    : rest
}
