/** Observes the pauses of garbage collection, for traces and for chains of waits. */
import { hostname } from 'node:os'
import { constants, type PerformanceEntry, PerformanceObserver } from 'node:perf_hooks'
import type { Cancel, Clock } from '../../core/base/index.ts'
import { runtimeHas } from '../../core/platform/runtime.ts'
import {
  explainPauses,
  type OpenWait,
  type WaitReport,
  type WorkTable,
} from '../../core/telemetry/index.ts'

type Pauses = WorkTable['examples']['pauses']

/** A healthy process has many shorter pauses, which would displace the ones that matter. */
const PAUSE_MS_MIN = 2
/** Work waits for garbage collection if that has taken half of its time, and at least this long. */
const WAIT_MS_MIN = 50
/** One long pause is no fault, so several must have taken a share of the recent time. */
const FAULT = { windowMs: 10_000, countMin: 3, shareMin: 0.2 }

export function watchGarbageCollections(clock: Clock, work: WorkTable): Cancel | undefined {
  if (!runtimeHas('garbageCollections')) return undefined
  const { pauses } = work.examples
  const observer = new PerformanceObserver((list) => {
    for (const entry of list.getEntries()) {
      if (entry.duration < PAUSE_MS_MIN) continue
      const at = clock.wall() - (performance.now() - entry.startTime) / 1000
      pauses.add({ at, ms: entry.duration, isForced: isForced(entry) })
    }
  })
  observer.observe({ entryTypes: ['gc'] })
  const stopWaits = work.waits.add({
    report(report) {
      report.pauseWithin = (ms) => waitWithin(pauses, report, ms)
    },
  })
  return () => {
    stopWaits()
    observer.disconnect()
  }
}

function isForced(entry: PerformanceEntry): boolean {
  return (Object(entry).detail?.flags & constants.NODE_PERFORMANCE_GC_FLAGS_FORCED) !== 0
}

function waitWithin(pauses: Pauses, { at }: WaitReport, ms: number): OpenWait | undefined {
  const own = ms < WAIT_MS_MIN ? undefined : pauses.within(at - ms / 1000, ms)
  if (own === undefined || own.total_ms < Math.max(WAIT_MS_MIN, ms / 2)) return undefined
  const { count = 0, total_ms = 0 } =
    pauses.within(at - FAULT.windowMs / 1000, FAULT.windowMs) ?? {}
  return {
    kind: 'garbage_collection',
    name: 'garbage collection',
    place: `${hostname()}, process ${process.pid}`,
    ms: own.total_ms,
    is_fault: count >= FAULT.countMin && total_ms >= FAULT.shareMin * FAULT.windowMs,
    ...explainPauses(own),
  }
}
