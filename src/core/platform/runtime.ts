/**
 * Says what the JavaScript runtime can do. Bun and Deno have most modules of Node.js, but some of
 * their functions are stubs that return zeros or empty lists. A feature is therefore tried out,
 * unless that would be slow or have side effects. Node.js has every feature, and is never probed.
 */
import { createHook } from 'node:async_hooks'
import { access } from 'node:fs'

const { bun, deno, node } = process.versions

export const IS_NODE = bun === undefined && deno === undefined
/** The name and the version, such as `Bun 1.5.0`. */
export const RUNTIME = (bun && `Bun ${bun}`) ?? (deno && `Deno ${deno}`) ?? `Node.js ${node}`

const PROBES = {
  /** `performance.eventLoopUtilization` measures the idle time of the event loop. */
  loopIdleTime: () => performance.eventLoopUtilization().active > 0,
  /** A `PerformanceObserver` is told of each major garbage collection. */
  garbageCollections() {
    const { constants, PerformanceObserver } = process.getBuiltinModule('node:perf_hooks')
    const types: readonly string[] = Object(PerformanceObserver).supportedEntryTypes
    return types.includes('gc') && constants.NODE_PERFORMANCE_GC_MAJOR !== undefined
  },
  /** `process.getActiveResourcesInfo` lists what keeps the process alive. */
  activeResources() {
    const timer = setTimeout(() => {})
    const resources = process.getActiveResourcesInfo?.() ?? []
    clearTimeout(timer)
    return resources.length > 0
  },
  /** Async hooks report every request for I/O. */
  asyncHooks() {
    let isReported = false
    const hook = createHook({
      init(_id, type) {
        isReported ||= type === 'FSREQCALLBACK'
      },
    }).enable()
    access('.', () => {})
    hook.disable()
    return isReported
  },
  /** `fetch` publishes on the diagnostics channels of undici. A probe would need a server. */
  fetchChannels: () => deno === undefined,
  /** Files, name lookups and hashing share the thread pool of libuv. The others claim libuv too. */
  libuvThreadPool: () => false,
  /** Bun samples no allocations, and its processor profile shows an idle process as busy. */
  profiles: () => bun === undefined,
  /**
   * `receiveMessageOnPort` finds each message that the port's listener has not got yet. Deno may
   * have set one aside for the listener, so that a blocked thread waits for it in vain.
   */
  readsBesideListener: () => deno === undefined,
  /** The timeout of `node:vm` interrupts a regular expression. A probe would block for seconds. */
  regExpTimeouts: () => bun === undefined,
} satisfies Record<string, () => boolean>

type RuntimeFeature = keyof typeof PROBES

const MEASUREMENTS: readonly (readonly [needs: RuntimeFeature, name: string])[] = [
  ['garbageCollections', 'heap growth'],
  ['loopIdleTime', 'event loop idle time'],
  ['fetchChannels', 'requests made with fetch'],
  ['activeResources', 'sockets opened before the node'],
  ['libuvThreadPool', 'thread pool waits'],
  ['profiles', 'profiles'],
]

const probed = new Map<RuntimeFeature, boolean>()

export function runtimeHas(feature: RuntimeFeature): boolean {
  if (IS_NODE) return true
  if (!probed.has(feature)) probed.set(feature, passes(PROBES[feature]))
  return probed.get(feature) === true
}

/** Tells the doctor which measurements a node omits on this runtime, if any. */
export function runtimeFacts(): { runtime?: { name: string; unmeasured: string[] } } {
  const unmeasured = MEASUREMENTS.filter(([needs]) => !runtimeHas(needs)).map(([, name]) => name)
  return unmeasured.length === 0 ? {} : { runtime: { name: RUNTIME, unmeasured } }
}

/** Returns a function that reads the event loop's total idle time in ms, if that is measured. */
export function loopIdleClock(): (() => number) | undefined {
  return runtimeHas('loopIdleTime') ? () => performance.eventLoopUtilization().idle : undefined
}

function passes(probe: () => boolean): boolean {
  try {
    return probe()
  } catch {
    return false
  }
}
