/** Runs a function of the queue system with the values that it would get from a frame. */

import type { SystemFunction } from '../../cluster/contract/index.ts'
import { bindArguments, type Call, declaredParameters, signatureOf } from '../../core/rpc/index.ts'
import {
  encodeJson,
  encodeValidated,
  isLossy,
  parseJson,
  RawJson,
  refuseUnfit,
  wholeCharacters,
} from '../../core/wire/index.ts'

export interface Arguments {
  readonly args: readonly unknown[]
  readonly kwargs: Readonly<Record<string, unknown>>
}

/**
 * Copies the arguments, so that the caller may change its values while the call waits.
 * @throws {EncodingError} If one cannot be encoded as JSON.
 */
export function copiedArguments({ args, kwargs }: Arguments): Arguments {
  const named = Object.entries(kwargs).filter(([, value]) => value !== undefined)
  return {
    args: args.map(copied),
    kwargs: Object.fromEntries(named.map(([name, value]) => [name, copied(value)])),
  }
}

function copied(value: unknown): unknown {
  const text = wholeCharacters(encodeValidated(encodeJson, value)).toWellFormed()
  refuseUnfit(text, '')
  return isLossy(text) ? new RawJson(text) : JSON.parse(text)
}

export async function runFunction(
  { name, options, run }: SystemFunction,
  call: Call,
  { args, kwargs }: Arguments,
): Promise<unknown> {
  const signature = signatureOf(name, declaredParameters(options.params ?? {}), true)
  const bound = bindArguments(signature, args, kwargs, options.raw)
  return parseJson(encodeJson(await (run as (...values: unknown[]) => unknown)(call, ...bound)))
}
