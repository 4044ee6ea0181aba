/** Encodes the result of a step for its record. */
import { describeThrown } from '../../base/index.ts'
import {
  encodeJson,
  encodeValidated,
  JOB_RESULT_CHARACTERS_MAX,
  RawJson,
} from '../../wire/browser.ts'
import { WorkflowDefinitionError } from './workflow-errors.ts'

/**
 * @param prepare Returns the value as the contract would send it.
 * @throws {WorkflowDefinitionError} If the value cannot be stored.
 */
export function storedResult(step: string, prepare: () => unknown): RawJson {
  let text: string
  try {
    text = encodeValidated(encodeJson, prepare())
  } catch (cause) {
    const problem = `the result of step '${step}' cannot be stored (${describeThrown(cause).message}): return plain data`
    throw new WorkflowDefinitionError(problem, { cause })
  }
  if (text.length <= JOB_RESULT_CHARACTERS_MAX) return new RawJson(text)
  throw new WorkflowDefinitionError(
    `the result of step '${step}' has ${text.length} characters as JSON, and the limit is ${JOB_RESULT_CHARACTERS_MAX}: return a reference to the data instead`,
  )
}
