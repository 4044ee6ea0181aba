/** Implements `run.answer` with the steps of request-step.ts. */

import {
  optionRules as is,
  isThenable,
  type OptionRules,
  onceResolved,
  optionProblem,
} from '../../core/base/index.ts'
import { checkCallback, checkName } from '../../core/client/check-options.ts'
import { requestSchemas } from '../../core/client/contract/run-requests.ts'
import { ResultSchemaError } from '../../core/client/errors.ts'
import { copyValue, InvalidOptionError, workflowQueue } from '../../core/wire/browser.ts'
import { REQUEST_NAME_CHARACTERS_MAX, type StepKind } from '../wire/browser.ts'
import type { Execution } from './execution.ts'
import { NEVER, type OpenStep, type StepInit } from './open-step.ts'
import { outerAttemptOf } from './outer-attempt.ts'
import { AnswerStep, decline, RequestStep } from './request-step.ts'
import { storedResult } from './stored-result.ts'
import type { AnswerOptions } from './workflow-api.ts'
import { isCancellation, WorkflowDefinitionError } from './workflow-errors.ts'

type Begin = (
  name: string,
  kind: StepKind,
  create: (init: StepInit) => OpenStep,
) => Promise<unknown>
type Handler = (input: unknown) => unknown

/**
 * @param begin Begins a step in the caller's branch.
 * @throws {InvalidOptionError} If an argument is wrong, or the caller is the work of a step.
 */
export function answerRequest(
  execution: Execution,
  begin: Begin,
  [request, handle, options = {}]: readonly [string, Handler, AnswerOptions?],
): Promise<unknown> {
  checkArguments(execution, request, handle, options)
  const { deps, store, waits } = execution
  const { checks } = deps.client
  const schema = requestSchemas(checks, deps.workflow, request)?.result
  const { refuse, step: name = request, timeoutMs = NEVER } = options
  let wait: RequestStep | undefined

  async function respond(input: unknown): Promise<unknown> {
    const value = await onceResolved(handle(input), copyValue)
    let json: unknown
    let mismatch: ResultSchemaError | undefined
    try {
      const leaving = schema
        ? checks?.leaving(schema, value, `the answer to request '${request}'`)
        : (checks?.encodeFor(workflowQueue(deps.workflow), value) ?? value)
      json = isThenable(leaving) ? await leaving : leaving
    } catch (error) {
      if (!(error instanceof ResultSchemaError)) throw error
      mismatch = error
    }
    const step = `${name} (answer)`
    // A replay has its stored answer, so it must not fail for a schema that has changed since.
    const encode = () => {
      if (mismatch) throw new WorkflowDefinitionError(mismatch.message)
      return value === undefined ? undefined : storedResult(step, () => json)
    }
    return begin(step, 'step', (init) => new AnswerStep(init, wait?.taken, encode))
  }

  async function answer(taken: unknown): Promise<unknown> {
    if (taken === undefined) return undefined
    const { input } = taken as { readonly input: unknown }
    return { input, result: await respond(input) }
  }

  function fail(error: unknown): never {
    // The error is the application's own, and the caller may have no right to read it.
    const reason = isCancellation(error) ? 'its handler was cancelled' : 'its handler has thrown'
    if (wait?.taken !== undefined && !execution.hasHalted)
      decline(store, wait.taken, 'failed', reason)
    // Like any step, it may fail before the function awaits it. An earlier handler would hide from
    // the probe of the wait who awaits it.
    answering.catch(() => {})
    throw error
  }

  const answering: Promise<unknown> = begin(name, 'wait', (init) => {
    wait = new RequestStep(init, { request, refuse, timeoutMs, waits })
    return wait
  })
    .then(answer)
    .catch(fail)
  return answering
}

function checkArguments(
  execution: Execution,
  request: string,
  handle: Handler,
  options: AnswerOptions,
): void {
  checkName('the name of a request', request)
  checkCallback('the second argument of answer', handle)
  const rules: OptionRules<AnswerOptions> = {
    refuse: is.callback,
    step: is.text,
    timeoutMs: is.milliseconds,
  }
  const problem = optionProblem('answer', options, rules)
  if (problem !== undefined) throw new InvalidOptionError(problem)
  if (request.length > REQUEST_NAME_CHARACTERS_MAX)
    throw new InvalidOptionError(
      `the name of a request may have ${REQUEST_NAME_CHARACTERS_MAX} characters, and this one has ${request.length}`,
    )
  // An attempt that fails would leave its request without an outcome.
  if (outerAttemptOf(execution) !== undefined)
    throw new InvalidOptionError(`answer('${request}') is called inside a step: call it outside`)
}
