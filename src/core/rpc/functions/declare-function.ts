/**
 * Declares the functions of the node's own systems. All of them take the running call as their
 * first argument.
 */
import type { FunctionOptions } from './function.ts'
import type { ParameterInit } from './parameters.ts'

/** @typeParam Name One of the function names that the system's definition lists. */
export function declareFunction<Name extends string>(
  name: Name,
  summary: string,
  returns: string,
  params: Readonly<Record<string, ParameterInit>>,
  run: (...args: never[]) => unknown,
  more: FunctionOptions = {},
): {
  readonly name: Name
  readonly run: (...args: never[]) => unknown
  readonly options: FunctionOptions
} {
  return { name, run, options: { params, returns, withCall: true, doc: { summary }, ...more } }
}
