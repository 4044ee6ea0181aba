/** Encodes the result of a step for its record. */

import { describeThrown } from '../../core/base/index.ts'
import { encodeJson, encodeValidated, RawJson } from '../../core/wire/browser.ts'
import { problemText } from '../client/problem-texts.ts'
import { JOB_RESULT_CHARACTERS_MAX } from '../wire/browser.ts'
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
    const problem = problemText('result is not JSON', step, describeThrown(cause).message)
    throw new WorkflowDefinitionError(problem, { cause })
  }
  if (text.length <= JOB_RESULT_CHARACTERS_MAX) return new RawJson(text)
  throw new WorkflowDefinitionError(problemText('result is too large', step, text.length))
}
