/**
 * Measures the total time, in ms, that this thread has been runnable but waiting for a CPU. Only
 * Linux records this (see sched-stats in its scheduler documentation). The result is undefined on
 * other systems.
 */
import { openSync, readSync } from 'node:fs'

/** The file stays open, because it is read for the whole life of the process. */
let file: number | undefined
const bytes = Buffer.alloc(128)

export function cpuWaitMs(): number | undefined {
  try {
    file ??= openSync('/proc/thread-self/schedstat', 'r')
    const length = readSync(file, bytes, 0, bytes.length, 0)
    const [ranNs, waitedNs] = bytes.toString('latin1', 0, length).split(' ').map(Number)
    // A kernel that does not collect these statistics reports zeros.
    return ranNs ? (waitedNs ?? Number.NaN) / 1e6 : undefined
  } catch {
    return undefined
  }
}
