/** Runs calls and sends as steps of the function or handler that makes them. */
import { describeThrown } from '../thrown.ts'
import { NestedWork } from './nested-work.ts'
import { currentScope, type WorkScope } from './work-scope.ts'

const ERROR_CHARACTERS_MAX = 300

/** Like {@link asStep} in the current scope. Outside of any scope, it only starts the work. */
export function inCurrentScope<T>(
  name: string,
  id: string | undefined,
  start: () => Promise<T>,
): Promise<T> {
  const scope = currentScope()
  return scope === undefined ? start() : asStep(scope, name, id, start)
}

/**
 * Starts work as a step of a scope, and returns its promise.
 * @param id The id of the request. If it is undefined, the work resolves with its id.
 */
export function asStep<T>(
  scope: WorkScope,
  name: string,
  id: string | undefined,
  start: () => Promise<T>,
): Promise<T> {
  scope.nested ??= new NestedWork()
  const { nested } = scope
  const step = nested.begin(name, id ?? '', scope.now() - scope.startedMs)
  const failed = (error: unknown): never => {
    step.error = describeThrown(error).message.slice(0, ERROR_CHARACTERS_MAX)
    nested.end(step, scope.now() - scope.startedMs)
    throw error
  }
  try {
    // The derived promise is returned, so that a rejection that no code handles is still reported.
    return start().then((value) => {
      if (id === undefined) step.id = String(value)
      nested.end(step, scope.now() - scope.startedMs)
      return value
    }, failed)
  } catch (error) {
    return failed(error)
  }
}
