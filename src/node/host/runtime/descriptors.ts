/**
 * Counts the open file descriptors of this process, so that dialling can wait when they run short.
 * This works only on Linux.
 */
import { readdirSync, readFileSync } from 'node:fs'
import { withoutSpans } from '../../../core/base/index.ts'

interface Descriptors {
  readonly used: number
  readonly limit: number
}

/**
 * How long a count is cached. Listing thousands of descriptors takes milliseconds, and a joining
 * node dials many others at once.
 */
const COUNT_CACHE_MS = 100
let count: Descriptors | undefined
let countedAtMs = Number.NEGATIVE_INFINITY

export function openDescriptors(): Descriptors | undefined {
  const nowMs = performance.now()
  if (nowMs - countedAtMs >= COUNT_CACHE_MS) {
    count = withoutSpans(countDescriptors)
    countedAtMs = nowMs
  }
  return count
}

function countDescriptors(): Descriptors | undefined {
  try {
    const limit = /^Max open files\s+(\d+)/m.exec(readFileSync('/proc/self/limits', 'utf8'))?.[1]
    return limit === undefined
      ? undefined
      : { used: readdirSync('/proc/self/fd').length, limit: Number(limit) }
  } catch (error) {
    // Counting needs a descriptor itself, so it fails when all of them are in use.
    const isExhausted = (error as NodeJS.ErrnoException).code === 'EMFILE'
    return isExhausted && count !== undefined
      ? { used: count.limit, limit: count.limit }
      : undefined
  }
}
