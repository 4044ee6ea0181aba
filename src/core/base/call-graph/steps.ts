/** Runs calls and sends as steps of the function or handler that makes them. */
import { copiedText } from '../text/copied-text.ts'
import { describeThrown } from '../thrown.ts'
import { beginCallerEnd, type CallerEnd, type OutgoingRequest } from './call-ends.ts'
import { NestedWork } from './nested-work.ts'
import { type AwaitedJob, currentScope, type WorkScope } from './work-scope.ts'

const ERROR_CHARACTERS_MAX = 300
/** No function or queue can have a longer name, but a caller may ask for one. */
const NAME_CHARACTERS_MAX = 1_100

/**
 * Starts work as a step of the current scope, if there is one, and returns its promise.
 * @param id The id of the request. If it is undefined, the work resolves with its id.
 * @param job The job for which the work waits, if it is no call.
 */
export function inCurrentScope<T>(
  name: string,
  id: string | undefined,
  start: () => Promise<T>,
  job?: AwaitedJob,
): Promise<T> {
  const scope = currentScope()
  return scope === undefined ? start() : asStep(scope, name, id, start, job, undefined)
}

/** Like {@link inCurrentScope}, for a call whose caller's end is measured. */
export function asCall<T>(
  request: OutgoingRequest,
  id: string,
  start: (end?: CallerEnd) => Promise<T>,
): Promise<T> {
  const scope = currentScope()
  return scope === undefined ? start() : asStep(scope, request.fun, id, start, undefined, request)
}

/** The step and the caller's end share their readings of the clock, which are not cheap. */
function asStep<T>(
  scope: WorkScope,
  name: string,
  id: string | undefined,
  start: (end?: CallerEnd) => Promise<T>,
  job: AwaitedJob | undefined,
  request: OutgoingRequest | undefined,
): Promise<T> {
  const listed = name.length > NAME_CHARACTERS_MAX ? copiedText(name, NAME_CHARACTERS_MAX) : name
  const startMs = scope.now()
  const end = beginStep(scope, listed, id ?? '', startMs)
  const call = request && beginCallerEnd(scope, request, startMs)
  const endWait = scope.site?.beginWait(scope, name, id, job)
  const failed = (error: unknown): never => {
    const nowMs = scope.now()
    endWait?.()
    call?.failed(error, nowMs)
    end(nowMs, copiedText(describeThrown(error).message, ERROR_CHARACTERS_MAX))
    throw error
  }
  try {
    // The derived promise is returned, so that a rejection that no code handles is still reported.
    return start(call).then((value) => {
      const nowMs = scope.now()
      endWait?.()
      call?.answered(value, nowMs)
      end(nowMs, '', id ?? String(value))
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
  startMs: number,
): (nowMs: number, error: string, finalId?: string) => void {
  scope.nested ??= new NestedWork()
  const { nested, outer } = scope
  const step = nested.begin(name, id, startMs - scope.startedMs)
  const endOuter = outer && beginStep(outer, name, id, startMs)
  return (nowMs, error, finalId = id) => {
    step.error = error
    step.id = finalId
    nested.end(step, Math.max(step.offset_ms, nowMs - scope.startedMs))
    endOuter?.(nowMs, error, finalId)
  }
}
