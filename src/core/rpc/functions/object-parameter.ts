/**
 * Declares functions that take one optional request object. Keyword arguments override its fields.
 */
import type { Call } from '../call.ts'
import type { FunctionOptions } from './function.ts'

type Fields = Readonly<Record<string, unknown>>

interface RequestFunction {
  readonly name: string
  readonly run: (call: Call, request: Fields | null, fields: Fields) => object | Promise<object>
  readonly options: FunctionOptions
}

const REQUEST: FunctionOptions = {
  params: {
    request: { type: 'dict | None', default: null, doc: 'fields of the query' },
    fields: { kind: 'var_keyword' },
  },
  withCall: true,
}

export function requestFunction(
  name: string,
  summary: string,
  run: (request: Fields, call: Call) => object | Promise<object>,
  returns = 'dict',
): RequestFunction {
  return {
    name,
    run: (call, request, fields) => run({ ...request, ...fields }, call),
    options: { ...REQUEST, returns, doc: { summary } },
  }
}
