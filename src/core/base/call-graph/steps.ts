/** Runs calls and sends as steps of the function or handler that makes them. */
import { copiedText } from '../text/copied-text.ts'
import { describeThrown } from '../thrown.ts'
import { NestedWork } from './nested-work.ts'
import { type AwaitedJob, currentScope, type WorkScope } from './work-scope.ts'

const ERROR_CHARACTERS_MAX = 300
/** No function or queue can have a longer name, but a caller may ask for one. */
const NAME_CHARACTERS_MAX = 1_100

/** Like {@link asStep} in the current scope. Outside of any scope, it only starts the work. */
export function inCurrentScope<T>(
  name: string,
  id: string | undefined,
  start: () => Promise<T>,
  job?: AwaitedJob,
): Promise<T> {
  const scope = currentScope()
  return scope === undefined ? start() : asStep(scope, name, id, start, job)
}

/**
 * Starts work as a step of a scope, and returns its promise.
 * @param id The id of the request. If it is undefined, the work resolves with its id.
 * @param job The job for which the work waits, if it is no call.
 */
export function asStep<T>(
  scope: WorkScope,
  name: string,
  id: string | undefined,
  start: () => Promise<T>,
  job?: AwaitedJob,
): Promise<T> {
  const listed = name.length > NAME_CHARACTERS_MAX ? copiedText(name, NAME_CHARACTERS_MAX) : name
  const end = beginStep(scope, listed, id ?? '')
  const endWait = scope.site?.beginWait(scope, name, id, job)
  const failed = (error: unknown): never => {
    endWait?.()
    end(copiedText(describeThrown(error).message, ERROR_CHARACTERS_MAX))
    throw error
  }
  try {
    // The derived promise is returned, so that a rejection that no code handles is still reported.
    return start().then((value) => {
      endWait?.()
      end('', id ?? String(value))
      return value
    }, failed)
  } catch (error) {
    return failed(error)
  }
}

/** Begins a step of a scope, and returns the function that ends it. */
function beginStep(
  scope: WorkScope,
  name: string,
  id: string,
): (error: string, finalId?: string) => void {
  scope.nested ??= new NestedWork()
  const { nested, outer } = scope
  const step = nested.begin(name, id, scope.now() - scope.startedMs)
  const endOuter = outer && beginStep(outer, name, id)
  return (error, finalId = id) => {
    step.error = error
    step.id = finalId
    nested.end(step, Math.max(step.offset_ms, scope.now() - scope.startedMs))
    endOuter?.(error, finalId)
  }
}
