/**
 * Support for generator functions. Each yielded value is a partial result, and the return value is
 * the final result.
 */
import { encodeJson, RawJson } from '../../wire/index.ts'
import type { EncodingCall, RunningCall } from '../call.ts'
import type { Invoke } from './registry.ts'

/**
 * The size limit of the yielded values that are collected for a caller that is not streaming. This
 * is about as much as one answer can carry.
 */
const LIST_CHARACTERS_MAX = 16 * 1024 * 1024

/** Returns whether a function is declared as `function*` or `async function*`. */
export function isGenerator(fn: unknown): boolean {
  return /^\[object (?:Async)?GeneratorFunction\]$/.test(Object.prototype.toString.call(fn))
}

/**
 * Wraps a generator so that it runs to completion, as fast as its caller consumes the parts. A
 * caller that is not streaming gets the function's return value or, if it returns nothing, an array
 * of all the values it yielded.
 */
export function yielding(invoke: Invoke): Invoke {
  return async (args, call) => {
    const steps = invoke(args, call) as AsyncGenerator | Generator
    const isFollowed = (call as RunningCall).reporter?.takesParts === true
    const { encodeValue } = call as EncodingCall
    const list: RawJson[] = []
    let characters = 0
    try {
      for (;;) {
        const step = await steps.next()
        if (step.done === true) return step.value === undefined && !isFollowed ? list : step.value
        const part: unknown = await step.value
        call.signal.throwIfAborted()
        if (isFollowed) {
          await call.report(part)
          continue
        }
        const text = encodeJson(encodeValue === undefined ? part : encodeValue(part))
        characters += text.length
        if (characters > LIST_CHARACTERS_MAX) {
          throw new RangeError(
            `'${call.fun}' yields more than ${LIST_CHARACTERS_MAX / 2 ** 20} MiB, too much for one answer; call it with stream()`,
          )
        }
        list.push(new RawJson(text))
      }
    } finally {
      await steps.return(undefined)
    }
  }
}
