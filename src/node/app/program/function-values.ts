/** Applies a contract to the arguments and results of the application's functions. */
import { isThenable } from '../../../core/base/index.ts'
import type { ContractChecks } from '../../../core/client/contract/checks.ts'
import { leavingList, leavingPart, reportingParts } from '../../../core/client/contract/parts.ts'
import type { ValueForm } from '../../../core/client/contract/value-forms.ts'
import type { ValueWarnings } from '../../../core/client/value-warnings.ts'
import {
  type Call,
  type EncodingCall,
  type RegisteredFunction,
  RunningCall,
} from '../../../core/rpc/index.ts'
import type { RawJson } from '../../../core/wire/index.ts'

/**
 * Checks results against the contract, removes the fields that it strips, and encodes rich values.
 * Apply this before the result cache, so that the cache stores results in the form in which they
 * leave.
 */
export function withOutgoingResults(
  fn: RegisteredFunction,
  checks: ContractChecks | undefined,
): RegisteredFunction {
  const results = checks?.resultsOf(fn.name)
  if (results === undefined) return fn
  const stripPart = (part: unknown) => leavingPart(results, part)
  return {
    ...fn,
    invoke(args, call) {
      if (call instanceof RunningCall && call.reporter !== undefined)
        Object.assign(call, { report: reportingParts(results, call.report.bind(call)) })
      const checked: EncodingCall = Object.assign(call, { stripPart })
      const result = fn.invoke(args, checked)
      if (!isThenable(result)) return results.strip(result)
      return result.then((value) => {
        if (!checked.hasOnlyParts) return results.strip(value)
        // A caller that is streaming gets no list.
        return value && leavingList(results, value as RawJson[])
      })
    },
  }
}

/** Decodes rich values in the arguments. Apply this last, so that the schemas see the values. */
export function withIncomingArguments(
  fn: RegisteredFunction,
  checks: ContractChecks | undefined,
): RegisteredFunction {
  const form = checks?.richFormOf(fn.name)
  if (form === undefined) return fn
  return { ...fn, invoke: (args, call) => fn.invoke(args.map(form.decode), encoding(call, form)) }
}

function encoding(call: Call, { encode }: ValueForm): EncodingCall {
  return Object.assign(call, { encodeValue: encode })
}

/** Warns if a result would change as JSON, even if its caller is in this process. */
export function withInspectedResults(
  fn: RegisteredFunction,
  warnings: ValueWarnings,
): RegisteredFunction {
  return {
    ...fn,
    invoke(args, call) {
      const result = fn.invoke(args, call)
      warnings.sampleResult('the result of', fn.name, result)
      return result
    },
  }
}
