/**
 * Tracks this node's functions that throw, for the doctor and the function lists. Errors that are
 * the caller's fault are ignored.
 */
import type { Clock } from '../../base/index.ts'
import type { Caller, RegisteredFunction } from '../../rpc/index.ts'
import { createFailureWatch } from '../../telemetry/index.ts'
import { errorLine, RPC_CODES, RpcError } from '../../wire/index.ts'
import { callerName } from '../management/calls/caller-name.ts'

export type FunctionFailures = ReturnType<typeof createFunctionFailures>

export function createFunctionFailures(clock: Clock) {
  const watch = createFailureWatch(clock)
  return {
    lastErrors: watch.lastErrors,
    list: watch.list,
    threw(fn: RegisteredFunction, caller: Caller, error: unknown) {
      if (isOfCaller(error)) return
      watch.failed(fn.name, {
        caller: callerName(caller),
        error: errorLine(error),
        because: calledFunction(error),
      })
      fn.watch ??= {
        called(by) {
          if (!watch.called(fn.name, callerName(by))) fn.watch = undefined
        },
      }
    },
  }
}

/**
 * As in HTTP, codes 400 to 499 mean that the caller is at fault. An overload error is not a failure
 * either, because it only asks the caller to retry later.
 */
function isOfCaller(error: unknown): boolean {
  const { code, rpcCode = code } = (error ?? {}) as { code?: unknown; rpcCode?: unknown }
  return (
    typeof rpcCode === 'number' &&
    ((rpcCode >= 400 && rpcCode < 500) || rpcCode === RPC_CODES.overloaded)
  )
}

/** Returns the name of the called function whose failure this error propagates, if any. */
function calledFunction(error: unknown): string | undefined {
  if (!(error instanceof RpcError)) return undefined
  const { command } = (error.details ?? {}) as { readonly command?: unknown }
  const { fun = command } = (error.explanation ?? {}) as { readonly fun?: unknown }
  return typeof fun === 'string' ? fun : undefined
}
