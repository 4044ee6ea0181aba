/** Functions that yield: each value is a partial result, and what they return is the result. */
import { encodeJson, RawJson } from '../../wire/index.ts'
import type { RunningCall } from '../call.ts'
import type { Invoke } from './registry.ts'

/**
 * Longest list for a caller that waits for the end, characters: about what one answer can carry.
 */
const LIST_CHARACTERS_MAX = 16 * 1024 * 1024

/** Whether it is written as `function*` or `async function*`. */
export function isGenerator(fn: unknown): boolean {
  return /^\[object (?:Async)?GeneratorFunction\]$/.test(Object.prototype.toString.call(fn))
}

/**
 * Runs a generator to its end, as fast as its caller takes the parts. A caller that waits for the
 * result only gets what the function returns, or, if it returns nothing, the list of all it has
 * yielded.
 */
export function yielding(invoke: Invoke): Invoke {
  return async (args, call) => {
    const steps = invoke(args, call) as AsyncGenerator | Generator
    const isFollowed = (call as RunningCall).reporter?.takesParts === true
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
        const text = encodeJson(part)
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
