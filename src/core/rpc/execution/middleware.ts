/**
 * Hooks that run around every call, for the application's own logging, authorisation and metrics.
 *
 * `before` hooks run in registration order, and refuse a call by throwing. `after` and `error`
 * hooks run in reverse order. They see the outcome but cannot change it. If one of those fails, the
 * failure is reported and the call is not affected. A call that is aborted while its authorisation
 * or a `before` hook is being awaited does not run.
 */
import type { Call } from '../call.ts'
import { NotAuthorized } from '../functions/authorize.ts'
import type { RegisteredFunction } from '../functions/registry.ts'

export interface CallMiddleware {
  /**
   * Runs before the function, and refuses the call by throwing. An `RpcError` reaches the caller
   * unchanged, and any other error is reported as "execution failed".
   */
  before?(call: Call, args: readonly unknown[]): void | Promise<void>
  /**
   * Runs after the function has returned. This hook, `error` and `failed` may be async. They are
   * not awaited, and their results are ignored.
   */
  after?(call: Call, outcome: { readonly result: unknown; readonly durationMs: number }): unknown
  error?(call: Call, outcome: { readonly error: unknown; readonly durationMs: number }): unknown
  /**
   * Called when `after` or `error` throws or rejects. If this hook fails too, its error is
   * discarded.
   */
  failed?(error: unknown): unknown
}

/**
 * Runs a function with its authorisation hook and the middleware. Rejects with an `RpcError` of
 * code 403 if the function's authorisation refuses, and with the signal's abort reason if the call
 * is aborted before the function runs.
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
    if (fn.authorize !== undefined && !(await fn.authorize(call, args)))
      throw new NotAuthorized(`this caller may not run '${fn.name}'`)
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

/** Calls a hook without awaiting it. If the hook throws or rejects, `failed` gets the error. */
function watch(hook: () => unknown, failed: (error: unknown) => void): void {
  try {
    const pending = hook()
    if (pending !== undefined) Promise.resolve(pending).catch(failed)
  } catch (error) {
    failed(error)
  }
}
