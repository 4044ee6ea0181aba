/**
 * Hooks around every call, for the user's own logging, authorisation and metrics.
 *
 * `before` hooks run in registration order and refuse a call by throwing. `after` and `error` hooks
 * run in reverse order; they see the outcome and can not change it. If one of them fails, this is
 * reported and the call does not fail. A call that is aborted while its authorisation or a `before`
 * hook is awaited does not run.
 */
import { RPC_CODES, RpcError } from '../../wire/index.ts'
import type { Call } from '../call.ts'
import type { RegisteredFunction } from '../functions/registry.ts'

export interface CallMiddleware {
  /**
   * A hook that throws refuses the call: an `RpcError` is answered as it is, anything else as
   * "execution failed".
   */
  before?(call: Call, args: readonly unknown[]): void | Promise<void>
  /**
   * This hook and the next two may be async. They are not awaited, and their results are ignored.
   */
  after?(call: Call, outcome: { readonly result: unknown; readonly durationMs: number }): unknown
  error?(call: Call, outcome: { readonly error: unknown; readonly durationMs: number }): unknown
  /**
   * Called when one of the two above throws or rejects. If this one fails, its error is dropped.
   */
  failed?(error: unknown): unknown
}

/** The function's own authorisation refused the call, so the function did not run. */
export class NotAuthorized extends RpcError {}

/**
 * @throws RpcError 403 when the function's own authorisation refuses; the reason of the call's
 *   signal when it aborted before the function ran
 */
export async function runHooked(
  middleware: readonly CallMiddleware[],
  fn: RegisteredFunction,
  call: Call,
  args: readonly unknown[],
  now: () => number,
): Promise<unknown> {
  const startedMs = now()
  try {
    if (fn.authorize !== undefined && !(await fn.authorize(call, args))) {
      throw new NotAuthorized({
        code: RPC_CODES.forbidden,
        message: 'forbidden',
        details: `ForbiddenError: this caller may not run '${fn.name}'`,
      })
    }
    for (const hooks of middleware) {
      call.signal.throwIfAborted()
      await hooks.before?.(call, args)
    }
    call.signal.throwIfAborted()
    const result = await fn.invoke(args, call)
    notify(middleware, (hooks) => hooks.after?.(call, { result, durationMs: now() - startedMs }))
    return result
  } catch (error) {
    notify(middleware, (hooks) => hooks.error?.(call, { error, durationMs: now() - startedMs }))
    throw error
  }
}

function notify(
  middleware: readonly CallMiddleware[],
  event: (hooks: CallMiddleware) => unknown,
): void {
  for (const hooks of middleware.toReversed()) {
    watch(
      () => event(hooks),
      (error) =>
        watch(
          () => hooks.failed?.(error),
          () => {},
        ),
    )
  }
}

/** Calls a hook that is not awaited. `failed` gets its error, at once or later. */
function watch(hook: () => unknown, failed: (error: unknown) => void): void {
  try {
    const pending = hook()
    if (pending !== undefined) Promise.resolve(pending).catch(failed)
  } catch (error) {
    failed(error)
  }
}
