/**
 * Simulates clusters of nodes in virtual time for tests. Each node runs the real route control,
 * messages take one millisecond, and links can be cut.
 */
import { createSeededRandom, silentLog, type VirtualTime } from '../../src/core/base/index.ts'
import { type Neighbor, UNKNOWN_LINK } from '../../src/federation/routing/neighbor.ts'
import type { RouteMessage } from '../../src/federation/routing/path-vector/ports.ts'
import {
  RouteControl,
  type RouteControlOptions,
} from '../../src/federation/routing/path-vector/route-control.ts'
import { createSynchronousTime } from './synchronous-time.ts'

export interface SimulatedNode extends Neighbor {
  readonly control: RouteControl
}

export interface Delivery {
  readonly from: string
  readonly to: string
  readonly message: RouteMessage
}

export interface SimulatedClusters {
  readonly time: VirtualTime
  readonly nodes: ReadonlyMap<string, SimulatedNode>
  /** Every copy of a message that was sent, in order. */
  readonly sent: Delivery[]
  /**
   * Adds a node. Its cluster is the part of the id before the dot, so `oslo.1` belongs to `oslo`.
   */
  add(nodeId: string, options?: Partial<RouteControlOptions>): SimulatedNode
  /** Links two nodes. Both ends are notified immediately. */
  link(a: string, b: string, latencyMs?: number): void
  cut(a: string, b: string): void
  node(nodeId: string): SimulatedNode
  /**
   * Returns the nodes through which a message would travel now. If the path ends early, its last
   * element is `!` followed by the reason.
   */
  travel(from: string, destination: string): string[]
}

const LATENCY_MS = 1

export function simulateClusters(): SimulatedClusters {
  const time = createSynchronousTime()
  const nodes = new Map<string, SimulatedNode>()
  const links = new Map<string, Map<string, number>>()
  const sent: Delivery[] = []
  const clusterOf = (nodeId: string): string => nodeId.replace(/\..*/, '')
  const linksOf = (nodeId: string): Map<string, number> => links.get(nodeId) ?? new Map()
  const node = (nodeId: string): SimulatedNode => {
    const found = nodes.get(nodeId)
    if (found === undefined) throw new Error(`there is no node ${nodeId}`)
    return found
  }

  function add(nodeId: string, options: Partial<RouteControlOptions> = {}): SimulatedNode {
    const clusterId = clusterOf(nodeId)
    const peers = new Map<string, number>()
    links.set(nodeId, peers)
    const control = new RouteControl(
      {
        env: {
          clock: time.clock,
          timers: time.timers,
          random: createSeededRandom(nodeId, () => 0),
          log: silentLog,
        },
        neighbors: {
          clusterOf,
          connectedPeers: () =>
            Array.from(peers.keys(), (peer) => ({ nodeId: peer, clusterId: clusterOf(peer) })),
          has: () => true,
          linkMetrics(cluster) {
            const latencies = [...peers]
              .filter(([peer]) => clusterOf(peer) === cluster)
              .map(([, latency]) => latency)
            return latencies.length === 0
              ? undefined
              : { ...UNKNOWN_LINK, latency_ms: Math.min(...latencies) }
          },
        },
        transmitter: {
          send(message, targets) {
            for (const to of targets) {
              sent.push({ from: nodeId, to, message })
              time.timers.after(LATENCY_MS, () => {
                if (peers.has(to)) nodes.get(to)?.control.receive(message, nodeId)
              })
            }
          },
        },
        security: { verify: () => 'ok' },
      },
      {
        clusterId,
        nodeId,
        routeTtlSeconds: 30,
        announceIntervalSeconds: 10,
        ...options,
      },
    )
    const made = { nodeId, clusterId, control }
    nodes.set(nodeId, made)
    return made
  }

  function travel(from: string, destination: string): string[] {
    const way = [from]
    for (let at = from; clusterOf(at) !== destination;) {
      const route = node(at).control.table.select(destination, [], way)
      if (route === undefined) return [...way, '!no_route']
      const next =
        route.via ?? [...linksOf(at).keys()].find((peer) => clusterOf(peer) === route.nextHop)
      if (next === undefined || !linksOf(at).has(next)) return [...way, '!no_peer']
      if (way.includes(next)) return [...way, '!loop']
      way.push(next)
      at = next
    }
    return way
  }

  return {
    time,
    nodes,
    sent,
    add,
    link(a, b, latencyMs = 5) {
      linksOf(a).set(b, latencyMs)
      linksOf(b).set(a, latencyMs)
      node(a).control.connected(b)
      node(b).control.connected(a)
    },
    cut(a, b) {
      linksOf(a).delete(b)
      linksOf(b).delete(a)
      node(a).control.connectionLost(b)
      node(b).control.connectionLost(a)
    },
    node,
    travel,
  }
}
