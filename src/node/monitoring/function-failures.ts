/**
 * Functions of this node that throw, as the doctor and the lists of functions show them. Errors
 * that blame the caller are left out.
 */
import type { Clock } from '../../base/index.ts'
import type { Caller, RegisteredFunction } from '../../rpc/index.ts'
import { createFailureWatch } from '../../telemetry/index.ts'
import { errorLine, RPC_CODES, RpcError } from '../../wire/index.ts'
import { callerName } from '../management/calls/callers.ts'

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

/** Codes from 400 to 499 say so, as in HTTP; an overloaded function wants to be called later. */
function isOfCaller(error: unknown): boolean {
  const { code, rpcCode = code } = (error ?? {}) as { code?: unknown; rpcCode?: unknown }
  return (
    typeof rpcCode === 'number' &&
    ((rpcCode >= 400 && rpcCode < 500) || rpcCode === RPC_CODES.overloaded)
  )
}

/** The function whose failure this one passes on. */
function calledFunction(error: unknown): string | undefined {
  if (!(error instanceof RpcError)) return undefined
  const { command } = (error.details ?? {}) as { readonly command?: unknown }
  const { fun = command } = (error.explanation ?? {}) as { readonly fun?: unknown }
  return typeof fun === 'string' ? fun : undefined
}
