/**
 * Measures how long this thread has run, and how long it has been runnable but waiting for a CPU.
 * Only Linux records the wait (see sched-stats in its scheduler documentation).
 */
import { openSync, readSync } from 'node:fs'
import type { ThreadTimes } from '../../../core/telemetry/index.ts'

/** The file stays open, because it is read for the whole life of the process. */
let file: number | undefined
const bytes = Buffer.alloc(128)

export function threadTimes(): ThreadTimes {
  const processMs = usedMs(process.cpuUsage())
  const scheduled = schedulerTimes()
  const ranMs = scheduled?.ranMs ?? usedMs(process.threadCpuUsage())
  return { ranMs, waitedMs: scheduled?.waitedMs, othersMs: processMs - ranMs }
}

function usedMs({ system, user }: NodeJS.CpuUsage): number {
  return (user + system) / 1000
}

function schedulerTimes(): { readonly ranMs: number; readonly waitedMs: number } | undefined {
  try {
    file ??= openSync('/proc/thread-self/schedstat', 'r')
    const length = readSync(file, bytes, 0, bytes.length, 0)
    const [ranNs, waitedNs = 0] = bytes.toString('latin1', 0, length).split(' ').map(Number)
    // A kernel that does not collect these statistics reports zeros.
    return ranNs ? { ranMs: ranNs / 1e6, waitedMs: waitedNs / 1e6 } : undefined
  } catch {
    return undefined
  }
}
