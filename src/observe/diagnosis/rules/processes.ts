/**
 * Rules for processes that cannot keep up because their event loop stalls or their memory runs out.
 */

import type {
  NodeFacts,
  Period,
  ProcessFacts,
  Severity,
  Stall,
} from '../../../core/telemetry/index.ts'
import {
  BLOCKED_UNNAMED_MS,
  commands,
  DELAYED_CASES,
  duration,
  type Examination,
  explainPauses,
  type Fault,
  faults,
  HEAP_LEFT_SECONDS,
  HEAP_SHARE,
  isCrowdedOut,
  isStarved,
  LINK_ENDS_MS,
  rule,
  STALL_LOADING_SECONDS,
  STALL_MS,
  STALL_OVER_PAUSES,
  STALL_OVER_SECONDS,
  STALL_STARTUP_SECONDS,
  STARVED_LONG_MS,
  STARVED_TOTAL_MS,
  starvedMs,
  subjects,
} from '../../../core/telemetry/index.ts'

const HEAP = { kind: 'resource', name: 'heap', by: 'node' }
const EVENT_LOOP = { kind: 'resource', name: 'event_loop', by: 'node' }

export const memoryShort = rule({
  code: 'memory_short',
  find: ({ nodes }: Examination) =>
    nodes.filter(({ process }) => isFull(process) || isFilling(process)),
  severity: 'warning',
  node: ({ node_id }) => node_id,
  summary: ({ node_id, process }) =>
    isFull(process)
      ? `Node ${node_id} has nearly used up its memory. Its process will crash when the heap is full.`
      : `Node ${node_id} needs more and more memory. At this rate, its heap will be full in ${duration(process.heap_left_seconds ?? 0)}, and its process will crash.`,
  evidence: ({ node_id, process }) => [heapLine(node_id, process)],
  remedy:
    'Restart it before that happens, with more memory if it needs it: NODE_OPTIONS=--max-old-space-size=MB. If it grows again, mpreg debug bundle --heap shows what the heap contains.',
  command: commands.workShow(HEAP),
  work: HEAP,
  wantsProfile: 'heap',
  // The time spent on garbage collection is unknown, so for measured work this is only a lead.
  explainsCases: { ...DELAYED_CASES, kinds: [] },
  effects: ({ node_id }) => [faults.memoryLeaking(node_id)],
  many: 'nodes have nearly used up their memory',
  // When little memory is left, garbage collection takes most of the time. Callers notice the
  // node's failure before it is declared dead.
  causes: ({ node_id }) => [faults.memoryShort(node_id), faults.nodeUnavailable(node_id)],
})

function isFull({ heap_kept_bytes: kept = 0, heap_limit_bytes: limit = 0 }: ProcessFacts): boolean {
  return limit > 0 && kept >= limit * HEAP_SHARE
}

function isFilling({ heap_left_seconds: left }: ProcessFacts): boolean {
  return typeof left === 'number' && left < HEAP_LEFT_SECONDS
}

function heapLine(
  node: string,
  { heap_kept_bytes: kept = 0, heap_limit_bytes: limit = 0 }: ProcessFacts,
): string {
  const shown = (bytes: number): string => `${Math.round(bytes / 2 ** 20)} MB`
  return `${node}: ${shown(kept)} of at most ${shown(limit)} are in use after a garbage collection`
}

interface StalledNode {
  readonly by: NodeFacts
  readonly stalls: readonly Stall[]
  readonly recentSeconds: number
  /** Whether the stalls came while the application was loading, so that no work has waited. */
  readonly isLoading: boolean
}

/** Reports an event loop that was blocked by code, by garbage collection or by other threads. */
export const blockedLoops = rule({
  code: 'event_loop_stalled',
  find: (exam: Examination) =>
    stalledNodes(exam, (stall, startedAt) => {
      // On a busy host, a process takes longer to load its code.
      const isStarting = stall.at - starvedMs(stall) / 1000 - startedAt <= STALL_STARTUP_SECONDS
      return !isStarved(stall) && !isStarting
    }),
  severity: 'warning',
  // A single short stall with no suspect function may be a garbage collection.
  minor: (one) =>
    one.isLoading ||
    isOver(one) ||
    (one.stalls.length === 1 &&
      functionsIn(one.stalls).length === 0 &&
      longest(one.stalls, (stall) => stall.ms - starvedMs(stall)) < BLOCKED_UNNAMED_MS),
  node: ({ by }) => by.node_id,
  since: ({ stalls }) => Math.min(...stalls.map(({ at }) => at)),
  summary: (one) => {
    const [suspect] = functionsIn(one.stalls)
    const blocked = `The event loop of node ${one.by.node_id} was blocked ${howOften(one)}`
    const cause = runtimeCause(one.stalls)
    if (cause === undefined) return `${blocked}${suspect === undefined ? '' : `, by '${suspect}'`}.`
    return `${blocked}, by ${cause.text}${suspect === undefined ? '' : `, while '${suspect}' ran`}.`
  },
  subjects: ({ by, stalls }) => [
    subjects.node(by.node_id),
    ...functionsIn(stalls)
      .slice(0, 1)
      .map((name) => subjects.function(name)),
  ],
  evidence: ({ by, stalls }) =>
    stalls.slice(-5).map((stall) => {
      const { functions = [], garbage_collection: pauses } = stall
      const ran =
        functions.length === 0
          ? ''
          : `, while ${functions.map((name) => `'${name}'`).join(', ')} ran`
      const collected = pauses
        ? `, with ${inSeconds(pauses.total_ms)} of that in garbage collection`
        : ''
      const crowded = isCrowdedOut(stall)
        ? `, and waited ${inSeconds(stall.cpu_wait_ms ?? 0)} for processors that its other threads used`
        : ''
      return `${by.node_id}: blocked for ${inSeconds(stall.ms)}, ${duration(by.wall_clock - stall.at)} ago${ran}${collected}${crowded}`
    }),
  remedy: ({ stalls }) => {
    const cause = runtimeCause(stalls)
    if (cause !== undefined) return cause.remedy
    const [suspect] = functionsIn(stalls)
    return suspect === undefined
      ? 'Find the function that blocks the event loop, and move it to a worker thread. Check the machine for swapping and CPU limits.'
      : `Run '${suspect}' in a worker thread: register it as { module, export }.`
  },
  command: commands.workShow(EVENT_LOOP),
  work: EVENT_LOOP,
  // A single stall is over before a profile could see it.
  wantsProfile: (one) =>
    one.stalls.length > 1 && !isOver(one) && !one.isLoading ? 'cpu' : undefined,
  explainsMs: stalledMs,
  explainsCases: DELAYED_CASES,
  many: 'nodes had a blocked event loop',
  causes: ({ by, stalls }) => [
    faults.loopStalled(by.node_id),
    ...linksEndedBy(by, stalls),
    ...functionsIn(stalls).map(faults.callsFailing),
  ],
  acted: ({ stalls }) => stalls.map(periodOf),
})

/**
 * Reports a node that was runnable while its host ran other processes. A busy host on which all
 * work still gets done is not a fault.
 */
export const starvedNodes = rule({
  code: 'cpu_starved',
  find: (exam: Examination) => stalledNodes(exam, isStarved),
  severity: (one): Severity => (isShort(one) ? 'info' : 'warning'),
  minor: (one) => one.isLoading || isOver(one) || isShort(one),
  node: ({ by }) => by.node_id,
  since: ({ stalls }) => Math.min(...stalls.map(({ at }) => at)),
  summary: (one) => `Node ${one.by.node_id} was starved of CPU time ${howOften(one)}.`,
  evidence: ({ by, stalls }) =>
    stalls
      .slice(-5)
      .map(
        (stall) =>
          `${by.node_id}: was paused for ${inSeconds(stall.ms)}, ${duration(by.wall_clock - stall.at)} ago, and waited ${inSeconds(starvedMs(stall))} of that for a processor`,
      ),
  remedy:
    'Look for other programs that keep the processors of that machine busy, and for a CPU limit of the container or service. Move one of them, or raise the limit.',
  command: ({ by }) => commands.explainPeer(by.node_id),
  explainsMs: stalledMs,
  explainsCases: DELAYED_CASES,
  many: 'nodes were starved of CPU time',
  causes: ({ by, stalls }) => [faults.loopStalled(by.node_id), ...linksEndedBy(by, stalls)],
  acted: ({ stalls }) => stalls.map(periodOf),
})

/** Returns the nodes with recent stalls of the given kind. */
function stalledNodes(
  exam: Examination,
  isMeant: (stall: Stall, startedAt: number) => boolean,
): StalledNode[] {
  const { nodes, recentSeconds } = exam
  return nodes.flatMap((by): StalledNode[] => {
    const startedAt = by.wall_clock - by.uptime_seconds
    const stalls = by.process.stalls.filter(
      (stall) =>
        stall.ms >= STALL_MS &&
        exam.isRecent(by, stall.at) &&
        stall.at - startedAt > STALL_STARTUP_SECONDS &&
        isMeant(stall, startedAt),
    )
    const serving = stalls.filter(
      (stall) => !stall.is_before_work || periodOf(stall).from - startedAt > STALL_LOADING_SECONDS,
    )
    if (serving.length > 0) return [{ by, stalls: serving, recentSeconds, isLoading: false }]
    return stalls.length === 0 ? [] : [{ by, stalls, recentSeconds, isLoading: true }]
  })
}

function isOver({ by, stalls }: StalledNode): boolean {
  const times = stalls.map(({ at }) => at)
  const last = Math.max(...times)
  const pause = (last - Math.min(...times)) / Math.max(1, times.length - 1)
  return by.wall_clock - last > Math.max(STALL_OVER_SECONDS, STALL_OVER_PAUSES * pause)
}

/** No operation can have lost more than this to the stalls. */
function stalledMs({ stalls }: StalledNode): number {
  return stalls.reduce((sum, { ms }) => sum + ms, 0)
}

function isShort(one: StalledNode): boolean {
  return stalledMs(one) < STARVED_TOTAL_MS && longest(one.stalls, ({ ms }) => ms) < STARVED_LONG_MS
}

function longest(stalls: readonly Stall[], msOf: (stall: Stall) => number): number {
  return Math.max(...stalls.map(msOf))
}

/** Explains the stalls by garbage collection or other threads, if those took half of their time. */
function runtimeCause(stalls: readonly Stall[]): ReturnType<typeof explainPauses> | undefined {
  const sum = (msOf: (stall: Stall) => number | undefined): number =>
    stalls.reduce((total, stall) => total + (msOf(stall) ?? 0), 0)
  const halfMs = sum(({ ms }) => ms) / 2
  const total_ms = sum((stall) => stall.garbage_collection?.total_ms)
  const forced_ms = sum((stall) => stall.garbage_collection?.forced_ms)
  if (total_ms >= halfMs) return explainPauses({ total_ms, forced_ms })
  if (sum((stall) => (isCrowdedOut(stall) ? stall.cpu_wait_ms : 0)) < halfMs) return undefined
  return {
    text: 'other threads of its process that kept the processors busy',
    remedy:
      'Use fewer worker threads (rpc_worker_threads_max, UV_THREADPOOL_SIZE or those of a library), or give the process more processors.',
  }
}

/** Returns the functions that ran during the stalls, starting with the latest stall. */
function functionsIn(stalls: readonly Stall[]): readonly string[] {
  return [...new Set(stalls.toReversed().flatMap(({ functions = [] }) => functions))]
}

/**
 * Returns the fault of the node's links if a stall was long enough for peers to consider them
 * dead.
 */
function linksEndedBy(by: NodeFacts, stalls: readonly Stall[]): Fault[] {
  return longest(stalls, ({ ms }) => ms) < LINK_ENDS_MS ? [] : [faults.linksBreaking(by.node_id)]
}

function periodOf({ at, ms }: Stall): Period {
  return { from: at - ms / 1000, until: at }
}

function howOften({ recentSeconds, stalls }: StalledNode): string {
  const times = stalls.length === 1 ? 'once' : `${stalls.length} times`
  return `${times} in the last ${duration(recentSeconds)}, for up to ${inSeconds(longest(stalls, ({ ms }) => ms))}`
}

function inSeconds(ms: number): string {
  return `${(ms / 1000).toFixed(1)} s`
}
