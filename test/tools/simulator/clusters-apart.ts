/**
 * Simulates many single-node clusters in virtual time, linked either directly (a mesh) or through
 * hubs. It measures how much traffic and time they need to discover each other.
 */
import { connectWith } from '../../../src/client.ts'
import type { SettingsInput } from '../../../src/node/app/index.ts'
import { createFabric, type Fabric } from '../../../src/tools/sim/index.ts'

/** The number of hubs in a federation that uses hubs. */
const HUBS = 4
const SEEDS = 3
/** The settling time before a change is made, and before idle traffic is measured. */
const SETTLE_MS = 4_000
/** The interval of route announcements. */
const ANNOUNCE_MS = 10_000
/** The interval of STATUS frames. They are noticeable only when there is little other traffic. */
const STATUS_MS = 60_000
const LIMIT_MS = 120_000
const CALLS = 40

export type Shape = 'mesh' | 'hubs'

export interface Traffic {
  readonly messages: number
  readonly bytes: number
}

export interface FederationCost {
  readonly shape: Shape
  /** The number of clusters, including the hubs. */
  readonly clusters: number
  readonly links: number
  /** The highest number of links of any node. */
  readonly linksMax: number
  /** The time from starting all nodes until each can call the functions of all others. */
  readonly startSeconds: number
  /** The time from registering a function in one cluster until all others can call it. */
  readonly changeSeconds: number
  /** The average traffic that a mesh node or a leaf receives in ten idle seconds. */
  readonly heard: Traffic
  /** The average traffic that a mesh node or a hub receives and sends in the same ten seconds. */
  readonly handled: Traffic
  /** The traffic that the busiest node receives and sends. */
  readonly busiest: Traffic
  readonly callsAnswered: number
}

const url = (index: number) => `ws://n${index}:7000`

function settingsOf(shape: Shape, index: number, clusters: number): SettingsInput {
  const seeds = Array.from({ length: Math.min(SEEDS, clusters) }, (_, i) => i).filter(
    (i) => i !== index,
  )
  const common = { clusterId: `c${index}`, logLevel: 'ERROR' } as const
  if (shape === 'hubs')
    return {
      ...common,
      peers: [],
      federationConfig: { federationMode: 'permissive_bridging' },
      fabricHubs: Array.from({ length: HUBS }, (_, i) => url(i)),
    }
  return {
    ...common,
    peers: seeds.map(url),
    federationConfig: { federationMode: 'permissive_bridging' },
  }
}

/** @param onRest Called with the fabric before idle traffic is measured. */
export async function measureFederation(
  shape: Shape,
  clusters: number,
  onRest: (fabric: Fabric) => void = () => {},
): Promise<FederationCost> {
  using fabric = await createFabric(
    { connect: connectWith },
    {
      nodes: clusters,
      seed: 1,
      start: false,
      settings: (index) => settingsOf(shape, index, clusters),
      // Frames to leaves are small and frames between hubs are large, so a typical size per kind of
      // frame would be misleading.
      network: { exactBytes: shape === 'hubs' },
    },
  )
  for (let i = 0; i < clusters; i++) {
    fabric.register(i, `at.c${i}`, () => i)
    fabric.starting(i).catch((error: Error) => fabric.fault('start_failed', `n${i}`, error.message))
  }
  /**
   * The number of nodes that decide where a call runs: all nodes in a mesh, and otherwise the hubs.
   */
  const deciding = shape === 'mesh' ? clusters : HUBS
  const known = (index: number) => fabric.node(index).snapshot().fabric?.catalog.functions ?? 0
  const ways = (index: number) =>
    fabric.node(index).snapshot().fabric?.routing.routes.statistics.destinations_tracked ?? 0
  const isReady = (index: number) => index < deciding || linksOf(fabric, index) >= 2
  const each = (test: (index: number) => boolean) => {
    for (let i = 0; i < clusters; i++) if (!test(i)) return false
    return true
  }
  const base = () => Math.max(...Array.from({ length: deciding }, (_, i) => known(i)))

  const isAgreed = () =>
    fabric.live.length === clusters &&
    each(
      (i) =>
        isReady(i) &&
        (i >= deciding || (ways(i) === clusters - 1 && knowsAll(fabric, i, clusters))),
    )
  const startSeconds = await secondsUntil(fabric, isAgreed)
  await fabric.advance(SETTLE_MS)

  const before = base()
  fabric.register(clusters - 1, 'changed', () => 'changed')
  const changeSeconds = await secondsUntil(fabric, () =>
    each((i) => i >= deciding || known(i) > before),
  )
  await fabric.advance(SETTLE_MS)

  onRest(fabric)
  const start = Array.from({ length: clusters }, (_, i) => fabric.traffic(i))
  const restMs = shape === 'mesh' ? ANNOUNCE_MS : STATUS_MS
  await fabric.advance(restMs)
  const traffic = start.map((was, i) => {
    const now = fabric.traffic(i)
    const part = ANNOUNCE_MS / restMs
    const received = {
      messages: part * (now.messagesReceived - was.messagesReceived),
      bytes: part * (now.bytesReceived - was.bytesReceived),
    }
    const sent = {
      messages: part * (now.messagesSent - was.messagesSent),
      bytes: part * (now.bytesSent - was.bytesSent),
    }
    return {
      heard: received,
      handled: { messages: received.messages + sent.messages, bytes: received.bytes + sent.bytes },
    }
  })
  const ordinary = shape === 'mesh' ? traffic : traffic.slice(HUBS)
  const links = Array.from({ length: clusters }, (_, i) => linksOf(fabric, i))

  let callsAnswered = 0
  for (let call = 0; call < CALLS; call++) {
    const from = (call * 37) % clusters
    const to = (call * 71 + 5) % clusters
    if ((await fabric.call(from, `at.c${to}`).catch(() => undefined)) === to) callsAnswered++
  }
  return {
    shape,
    clusters,
    links: links.reduce((sum, count) => sum + count, 0) / 2,
    linksMax: Math.max(...links),
    startSeconds,
    changeSeconds,
    heard: mean(ordinary.map(({ heard }) => heard)),
    handled: mean(
      (shape === 'mesh' ? traffic : traffic.slice(0, HUBS)).map(({ handled }) => handled),
    ),
    busiest: {
      messages: Math.max(...traffic.map(({ handled }) => handled.messages)),
      bytes: Math.max(...traffic.map(({ handled }) => handled.bytes)),
    },
    callsAnswered: callsAnswered / CALLS,
  }
}

function knowsAll(fabric: Fabric, index: number, clusters: number): boolean {
  return (fabric.node(index).snapshot().fabric?.catalog.nodes ?? 0) >= clusters
}

function linksOf(fabric: Fabric, index: number): number {
  return fabric.node(index).snapshot().fabric?.peers.links.peers ?? 0
}

function mean(all: readonly Traffic[]): Traffic {
  const sum = (of: (one: Traffic) => number) =>
    all.reduce((total, one) => total + of(one), 0) / all.length
  return { messages: sum(({ messages }) => messages), bytes: sum(({ bytes }) => bytes) }
}

async function secondsUntil(fabric: Fabric, condition: () => boolean): Promise<number> {
  const startMs = fabric.nowMs
  if (!(await fabric.until(condition, LIMIT_MS, 10)))
    throw new Error('the clusters do not come to know one another')
  return (fabric.nowMs - startMs) / 1000
}
