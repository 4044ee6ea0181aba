/**
 * Regular expressions of clients. JavaScript can try for ever to match a short one, so each try has
 * a time limit, which only `node:vm` can set.
 */
import { runInThisContext } from 'node:vm'
import { errorLine } from '../../../wire/index.ts'
import { CacheInputError } from '../errors.ts'

/** Nobody else is served meanwhile. */
const TIME_MAX_MS = 100
/**
 * How often a try is repeated that hardly ran in its time, because other programs had the
 * processor.
 */
const TRIES_MAX = 5

/** Of this thread. Node.js 22.18 measures only the whole process. */
function cpuUsage(since?: NodeJS.CpuUsage): NodeJS.CpuUsage {
  const newer: { threadCpuUsage?: typeof process.cpuUsage; pid: number } = process
  return newer.threadCpuUsage?.(since) ?? process.cpuUsage(since)
}

/**
 * Returns whether an expression, with the flag `u`, matches anywhere in a text.
 * @throws CacheInputError for what is no expression, and later when a text takes too long
 */
export function compilePattern(source: string): (text: string) => boolean {
  const run = (text: string, triesLeft = TRIES_MAX - 1): boolean => {
    const before = cpuUsage()
    try {
      return runInThisContext(
        `new RegExp(${JSON.stringify(source)}, 'u').test(${JSON.stringify(text)})`,
        { timeout: TIME_MAX_MS },
      )
    } catch (error) {
      const { system, user } = cpuUsage(before)
      const isStarved =
        (error as { code?: unknown }).code === 'ERR_SCRIPT_EXECUTION_TIMEOUT' &&
        (system + user) / 1000 < TIME_MAX_MS / 2
      if (isStarved && triesLeft > 0) return run(text, triesLeft - 1)
      throw new CacheInputError(`the regular expression can not be used: ${errorLine(error)}`, {
        cause: error,
      })
    }
  }
  run('')
  return (text) => run(text)
}
