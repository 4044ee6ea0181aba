/**
 * How long this thread has been ready to run without getting a processor, since it began, ms. Only
 * Linux keeps that (sched-stats, in its documentation of the scheduler); undefined elsewhere.
 */
import { openSync, readSync } from 'node:fs'

/** Stays open: this is read for as long as the process lives. */
let file: number | undefined
const bytes = Buffer.alloc(128)

export function cpuWaitMs(): number | undefined {
  try {
    file ??= openSync('/proc/thread-self/schedstat', 'r')
    const length = readSync(file, bytes, 0, bytes.length, 0)
    const [ranNs, waitedNs] = bytes.toString('latin1', 0, length).split(' ').map(Number)
    // A kernel that does not count writes zeros.
    return ranNs ? (waitedNs ?? Number.NaN) / 1e6 : undefined
  } catch {
    return undefined
  }
}
