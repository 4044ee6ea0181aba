/** Keeps the fields that a contract's `returns` schema strips from leaving a function. */
import { isThenable } from '../../base/index.ts'
import type { ContractChecks } from '../../client/for-nodes.ts'
import { type RegisteredFunction, RunningCall } from '../../rpc/index.ts'

/** Apply this before the result cache, so that the cache stores no stripped field either. */
export function withStrippedResults(
  fn: RegisteredFunction,
  checks: ContractChecks | undefined,
): RegisteredFunction {
  const results = checks?.resultsOf(fn.name)
  if (results === undefined) return fn
  return {
    ...fn,
    invoke(args, call) {
      if (call instanceof RunningCall && call.reporter !== undefined)
        Object.assign(call, { report: results.reporting(call.report.bind(call)) })
      const result = fn.invoke(args, call)
      return isThenable(result) ? result.then(results.strip) : results.strip(result)
    },
  }
}
