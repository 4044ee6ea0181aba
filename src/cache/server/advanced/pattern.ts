/**
 * Runs regular expressions supplied by clients. Even a short expression can backtrack practically
 * for ever, so each match has a timeout, which only `node:vm` can enforce.
 */
import { runInThisContext } from 'node:vm'
import { RUNTIME, runtimeHas } from '../../../core/platform/runtime.ts'
import { errorLine } from '../../../core/wire/index.ts'
import { CacheInputError } from '../errors.ts'

/** The timeout of one match. The node serves no other request while a match runs. */
const TIME_MAX_MS = 100
/**
 * The maximum number of attempts at a match. A match that timed out is retried if it got little CPU
 * time because other processes were using the processor.
 */
const TRIES_MAX = 5

/**
 * Returns a function that tests whether the expression, with the `u` flag, matches anywhere in a
 * string.
 * @throws {CacheInputError} If the expression is invalid, or the runtime cannot interrupt a match.
 *   The returned function throws the same error if a match times out.
 */
export function compilePattern(source: string): (text: string) => boolean {
  if (!runtimeHas('regExpTimeouts'))
    throw new CacheInputError(
      `the regular expression cannot be used: ${RUNTIME} cannot limit the time of a match. Send this request to a node on Node.js`,
    )
  const run = (text: string, triesLeft = TRIES_MAX - 1): boolean => {
    const before = process.threadCpuUsage()
    try {
      return runInThisContext(
        `new RegExp(${JSON.stringify(source)}, 'u').test(${JSON.stringify(text)})`,
        { timeout: TIME_MAX_MS },
      )
    } catch (error) {
      const { system, user } = process.threadCpuUsage(before)
      const isStarved =
        (error as { code?: unknown }).code === 'ERR_SCRIPT_EXECUTION_TIMEOUT' &&
        (system + user) / 1000 < TIME_MAX_MS / 2
      if (isStarved && triesLeft > 0) return run(text, triesLeft - 1)
      throw new CacheInputError(`the regular expression cannot be used: ${errorLine(error)}`, {
        cause: error,
      })
    }
  }
  run('')
  return (text) => run(text)
}
