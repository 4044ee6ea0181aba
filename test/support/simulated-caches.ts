/**
 * Simulates the caches of one cluster in virtual time. The caches are real, and their messages are
 * delayed, lost or blocked by a partition. The simulator (src/tools/sim) is not used here: it runs
 * whole nodes, so hundreds of seeds would take minutes, and its connections never lose individual
 * messages.
 */

import type { Copies } from '../../src/cache/server/copies/copies.ts'
import { MemoryCopies } from '../../src/cache/server/copies/memory-copies.ts'
import type { CachePeer } from '../../src/cache/server/fabric/peers.ts'
import { type CachePayload, Replication } from '../../src/cache/server/fabric/replication.ts'
import { CacheLevels, type Levels, matchesEntry } from '../../src/cache/server/levels.ts'
import { Fetching } from '../../src/cache/server/loading/fetch.ts'
import { createNodeCache, type NodeCache } from '../../src/cache/server/node-cache.ts'
import { CacheRequests } from '../../src/cache/server/requests/requests.ts'
import {
  besideDecided,
  createHomeLevels,
  optionsAtHome,
} from '../../src/cache/server/strong/owned-entries.ts'
import { createHomes, type Homes } from '../../src/cache/server/strong/owners.ts'
import { withStrongOperations } from '../../src/cache/server/strong/strong-levels.ts'
import { cachePayloads } from '../../src/cache/wire/index.ts'
import {
  createSeededRandom,
  createVirtualTime,
  type Env,
  silentLog,
  type VirtualTime,
} from '../../src/core/base/index.ts'
import { RawJson } from '../../src/core/wire/index.ts'

export interface SimulatedCache {
  readonly nodeId: string
  readonly env: Env
  readonly copies: Copies
  readonly levels: Levels
  readonly cache: Omit<NodeCache, 'notify'>
  readonly replication: Replication
  readonly homes: Homes
}

export interface SimulatedCachesOptions {
  readonly nodes: number
  readonly seed?: number | string
  /** The fraction of messages that are lost, from 0 to 1. */
  readonly loss?: number
  readonly bytesMax?: number
  /**
   * For each node, the nodes that it treats as the authorities (homes) for keys. By default, these
   * are all nodes. A node without peers replaces values in place only if this list is empty.
   */
  readonly members?: (index: number) => readonly string[]
  /** Enables a planted bug, in which the home of a key trusts whatever copy it has. */
  readonly homesBelieveAll?: boolean
  /** Set this to false to simulate older nodes, which do not compare roots. */
  readonly comparesRoots?: boolean
}

export interface SimulatedCaches {
  readonly time: VirtualTime
  readonly size: number
  /** @throws Error If the node is down. */
  node(index: number): SimulatedCache
  isUp(index: number): boolean
  crash(index: number): void
  start(index: number): void
  /**
   * Partitions the nodes, so that each group can reach only its own members. Nodes that are in no
   * group form one additional group.
   */
  partition(...groups: readonly (readonly number[])[]): void
  heal(): void
  /** Shifts the wall clock of a node. */
  skew(index: number, seconds: number): void
  lose(share: number): void
  /** Whether messages between two nodes arrive. */
  reaches(from: number, to: number): boolean
  /** The sender, receiver and payload of every message sent. */
  readonly sent: { readonly from: number; readonly to: number; readonly payload: CachePayload }[]
}

/** An unreachable node is still considered present for this long. */
const NOTICED_MS = 1_000
const LATENCY_MS = 5

export function simulateCaches(options: SimulatedCachesOptions): SimulatedCaches {
  const {
    bytesMax = 2 ** 20,
    comparesRoots = true,
    homesBelieveAll = false,
    loss = 0,
    members = () => everybody,
    nodes: size,
    seed = 1,
  } = options
  const time = createVirtualTime()
  const random = createSeededRandom(`network ${seed}`, () => 0)
  const running: (SimulatedCache | undefined)[] = []
  const starts: number[] = []
  const skews = Array.from({ length: size }, () => 0)
  const since: number[] = []
  const sent: { from: number; to: number; payload: CachePayload }[] = []
  let islands: readonly number[] = Array.from({ length: size }, () => 0)
  /** For each pair of nodes, the last time that they could reach each other. */
  const metMs = new Map<string, number>()
  let lossShare = loss
  const idOf = (index: number): string => `ws://n${index}:1`
  const everybody = Array.from({ length: size }, (_, index) => idOf(index))
  const indexOf = (nodeId: string): number => Number(/n(\d+)/.exec(nodeId)?.[1])
  const pair = (a: number, b: number): string => [a, b].sort().join(' ')

  function reaches(from: number, to: number): boolean {
    const isMet =
      running[from] !== undefined && running[to] !== undefined && islands[from] === islands[to]
    if (isMet) metMs.set(pair(from, to), time.clock.monotonic())
    return isMet
  }

  const seemsThere = (from: number, to: number): boolean =>
    reaches(from, to) ||
    time.clock.monotonic() - (metMs.get(pair(from, to)) ?? Number.NEGATIVE_INFINITY) < NOTICED_MS

  function start(index: number): void {
    const run = (starts[index] ?? 0) + 1
    starts[index] = run
    const isAlive = (): boolean => starts[index] === run && running[index] !== undefined
    const guarded = (fn: () => void) => () => {
      if (isAlive()) fn()
    }
    const clock = {
      wall: () => time.clock.wall() + (skews[index] ?? 0),
      monotonic: time.clock.monotonic,
    }
    const env: Env = {
      clock,
      random: createSeededRandom(`${seed} ${index} ${run}`, () => clock.wall() * 1000),
      log: silentLog,
      timers: {
        after: (ms, fn) => time.timers.after(ms, guarded(fn)),
        every: (ms, fn) => time.timers.every(ms, guarded(fn)),
      },
    }
    since[index] = clock.wall()
    const nodeId = idOf(index)
    const decided = new MemoryCopies(env, bytesMax)
    const copies =
      members(index).length === 0
        ? decided
        : besideDecided(new MemoryCopies(env, bytesMax), decided, clock)

    const peers = (): CachePeer[] =>
      Array.from({ length: size }, (_, other) => other)
        .filter((other) => other !== index && seemsThere(index, other))
        .map((other) => ({
          nodeId: idOf(other),
          clusterId: 'oak',
          listsChanges: true,
          comparesRoots,
          since: since[other],
          profile: undefined,
        }))

    function send(target: string, _id: string, payload: CachePayload): boolean {
      const to = indexOf(target)
      if (!seemsThere(index, to)) return false
      sent.push({ from: index, to, payload })
      const { text } = cachePayloads.encode(payload)
      const isLost = random.next() < lossShare
      time.timers.after(LATENCY_MS * (0.5 + random.next()), () => {
        if (isLost || !reaches(index, to)) return
        const decoded = cachePayloads.decode(new RawJson(text), time.clock.wall())
        if ('rejected' in decoded) throw new Error(decoded.rejected)
        running[to]?.replication.receive(nodeId, decoded.payload)
      })
      return true
    }

    const replication = new Replication({
      env,
      nodeId,
      clusterId: 'oak',
      copies,
      coordinates: { latitude: 0, longitude: 0 },
      network: { peers, send, isBusy: () => false },
      invalidated: (pattern) => fetching.invalidated((key) => matchesEntry(pattern, key)),
    })
    const levels = new CacheLevels({ env, nodeId: () => nodeId, copies, others: () => replication })
    const homeLevels = createHomeLevels({
      env,
      nodeId: () => nodeId,
      copies,
      decided,
      levels,
      others: () => replication,
    })
    const requests = new CacheRequests({
      env,
      clusterId: 'oak',
      copies,
      levels: homesBelieveAll ? levels : homeLevels,
    })
    const homes = createHomes({
      env,
      nodeId: () => nodeId,
      members: members(index),
      perform: (request) =>
        requests.answer({ ...request, options: optionsAtHome(request.options) }),
      ask: (home, request, theirs, timeoutMs) =>
        new Promise((resolve, reject) => {
          const to = indexOf(home)
          env.timers.after(timeoutMs, () => reject(new Error('no answer in time')))
          const over = (then: () => void) => {
            const isLost = random.next() < lossShare
            time.timers.after(LATENCY_MS * (0.5 + random.next()), () => {
              if (!isLost && reaches(index, to)) then()
            })
          }
          over(
            () =>
              void running[to]?.homes
                .serve(request, theirs)
                .then((answer) => over(() => isAlive() && resolve(answer)), reject),
          )
        }),
    })
    const strong = withStrongOperations(levels, env, homes.run)
    const fetching = new Fetching({
      env,
      clusterId: 'oak',
      nodeId: () => nodeId,
      copies,
      levels,
      others: () => replication,
    })
    running[index] = {
      nodeId,
      env,
      copies,
      levels,
      replication,
      homes,
      cache: createNodeCache(strong, 'oak', fetching),
    }
    replication.start()
  }

  for (let index = 0; index < size; index++) start(index)

  return {
    time,
    size,
    sent,
    start,
    reaches,
    isUp: (index) => running[index] !== undefined,
    node(index) {
      const node = running[index]
      if (node === undefined) throw new Error(`node ${index} is down`)
      return node
    },
    crash(index) {
      running[index] = undefined
    },
    partition(...groups) {
      for (let a = 0; a < size; a++) for (let b = 0; b < a; b++) reaches(a, b)
      islands = islands.map((_, index) => groups.findIndex((group) => group.includes(index)) + 1)
    },
    heal() {
      islands = islands.map(() => 0)
    },
    skew(index, seconds) {
      skews[index] = (skews[index] ?? 0) + seconds
    },
    lose(share) {
      lossShare = share
    },
  }
}
