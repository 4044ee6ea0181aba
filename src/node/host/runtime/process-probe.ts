/**
 * Uses the runtime's own instruments to measure this process: CPU time, memory and event loop
 * delay.
 */

import { totalmem } from 'node:os'
import {
  constants,
  type Histogram,
  type PerformanceEntry,
  PerformanceObserver,
  performance,
} from 'node:perf_hooks'
import { getHeapSpaceStatistics, getHeapStatistics } from 'node:v8'
import { resourceLimits } from 'node:worker_threads'
import { heapUsedBytes } from '../../../core/platform/heap-used.ts'
import { runtimeHas } from '../../../core/platform/runtime.ts'
import {
  HeapGrowth,
  HeapLevel,
  type IntervalUsage,
  lostToOwnThreadsMs,
  type ProcessProbe,
} from '../../../core/telemetry/index.ts'
import { threadTimes } from './cpu-wait.ts'
import { oldGenerationLimit } from './heap-limit.ts'
import { loopDelaysMs } from './loop-delays.ts'
import { type LoopGaps, watchLoopGaps } from './loop-gaps.ts'

type GcEntry = PerformanceEntry & { readonly detail: { readonly kind: number } }

/**
 * How often the event loop delay is sampled. Each sample includes the interval itself, which is
 * subtracted later. The interval should be short, because the first one after each reading goes
 * unmeasured (the runtime has nothing to compare it with). But each sample wakes the process, and
 * at 10 ms that would be most of an idle node's CPU usage.
 */
const LOOP_RESOLUTION_MS = 20

export function createProcessProbe(): ProcessProbe {
  let loop: LoopGaps | undefined
  let intervals: IntervalMeter | undefined
  let observer: PerformanceObserver | undefined
  let heapKept: number | undefined
  const growth = new HeapGrowth()
  let cpuBefore: { readonly atMs: number; readonly usedMs: number } | undefined

  let system = { rss_bytes: 0, memory_limit_bytes: totalmem() }

  /**
   * Linux reports these figures in files, which a process without free descriptors cannot open. The
   * last reading then stands in, because the node must still be able to report that shortage.
   */
  function systemMemory(): typeof system {
    try {
      system = { rss_bytes: process.memoryUsage.rss(), memory_limit_bytes: memoryLimit() }
    } catch {
      // The next reading tries again.
    }
    return system
  }

  function heapLimit(): number {
    return oldGenerationLimit({
      reportedBytes: getHeapStatistics().heap_size_limit,
      memoryBytes: systemMemory().memory_limit_bytes,
      flags: [process.env.NODE_OPTIONS, ...process.execArgv].join(' '),
      threadMegabytes: resourceLimits.maxOldGenerationSizeMb,
    })
  }

  function heapOutlook(keptBytes: number) {
    const limit = heapLimit()
    return {
      heap_kept_bytes: keptBytes,
      heap_limit_bytes: limit,
      heap_left_seconds: growth.secondsUntil(limit, performance.now()),
    }
  }

  function cpuPercent(usedMs: number): number | null {
    const now = { atMs: performance.now(), usedMs }
    const before = cpuBefore
    cpuBefore = now
    if (before === undefined || now.atMs <= before.atMs) return null
    return (100 * (now.usedMs - before.usedMs)) / (now.atMs - before.atMs)
  }

  return {
    start() {
      if (loop !== undefined) return
      loop = watchLoopGaps(LOOP_RESOLUTION_MS)
      intervals = new IntervalMeter()
      observer = new PerformanceObserver((list) => {
        for (const entry of list.getEntries()) {
          // Measure only after a major collection, because in between the heap also contains
          // garbage.
          if ((entry as GcEntry).detail.kind === constants.NODE_PERFORMANCE_GC_MAJOR) {
            heapKept = getHeapStatistics().used_heap_size
            growth.note(performance.now(), heapKept)
            intervals?.collected()
          }
        }
      })
      if (runtimeHas('garbageCollections')) observer.observe({ entryTypes: ['gc'] })
      cpuBefore = { atMs: performance.now(), usedMs: cpuUsedMs() }
    },
    stop() {
      loop?.stop()
      observer?.disconnect()
      intervals?.stop()
      intervals = undefined
      loop = undefined
      observer = undefined
      cpuBefore = undefined
    },
    interval: () => intervals?.read(),
    memory: () => ({
      heap_kept_bytes: heapKept,
      heap_limit_bytes: runtimeHas('garbageCollections') ? heapLimit() : undefined,
      ...systemMemory(),
    }),
    read() {
      const usedMs = cpuUsedMs()
      const reading = {
        cpu_usage_percent: cpuPercent(usedMs),
        cpu_seconds_total: usedMs / 1000,
        ...systemMemory(),
        heap_used_bytes: heapUsedBytes(),
        ...(heapKept !== undefined && heapOutlook(heapKept)),
        event_loop_p99_ms: loop === undefined ? null : loopDelayMs(loop.gaps),
        started_at: performance.timeOrigin / 1000,
      }
      loop?.gaps.reset()
      return reading
    },
  }
}

/** Measures for the table, whose intervals differ from those of the probe's other reader. */
class IntervalMeter {
  /** Its timer starts with that of the probe, so both share their wake-ups. */
  readonly #loop = watchLoopGaps(LOOP_RESOLUTION_MS)
  /** Without reports of collections, garbage would look like a leak. */
  readonly #heap = runtimeHas('garbageCollections') ? new HeapLevel() : undefined
  #before = timesNow()

  collected(): void {
    this.#heap?.collected(performance.now(), oldGenerationBytes())
  }

  read(): IntervalUsage {
    const [before, now] = [this.#before, timesNow()]
    const passedMs = Math.max(1, now.atMs - before.atMs)
    const waitedMs = (now.waitedMs ?? 0) - (before.waitedMs ?? 0)
    const ownMs = Math.min(waitedMs, lostToOwnThreadsMs(before, now))
    const thread = { ranMs: now.ranMs - before.ranMs, waitedMs: waitedMs - ownMs }
    const delays = loopDelaysMs(this.#loop.gaps, LOOP_RESOLUTION_MS, thread)
    this.#before = now
    this.#loop.gaps.reset()
    return {
      heapBytes: this.#heap?.read(now.atMs, oldGenerationBytes()),
      cpuPercent: Math.round((1_000 * thread.ranMs) / passedMs) / 10,
      loopDelaysMs: delays,
    }
  }

  stop(): void {
    this.#loop.stop()
  }
}

/** Returns user plus system CPU time, converted from microseconds to milliseconds. */
function cpuUsedMs(): number {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1000
}

function timesNow() {
  return { atMs: performance.now(), ...threadTimes() }
}

function oldGenerationBytes(): number {
  return getHeapSpaceStatistics()
    .filter(({ space_name }) => !space_name.startsWith('new_'))
    .reduce((sum, { space_used_size }) => sum + space_used_size, 0)
}

function loopDelayMs(loop: Histogram): number | null {
  return loop.count === 0 ? null : Math.max(0, loop.percentile(99) / 1e6 - LOOP_RESOLUTION_MS)
}

/**
 * Returns the container's memory limit if there is one below the host's memory, and otherwise the
 * host's memory.
 */
function memoryLimit(): number {
  const constrained = process.constrainedMemory()
  const total = totalmem()
  return constrained > 0 && constrained < total ? constrained : total
}
