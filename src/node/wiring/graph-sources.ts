/**
 * What a node measures of the clusters next door: round trips, answers to probes, how full its send
 * buffers are, who is alive, and how many clients each has. Every value is read at its source; what
 * is not measured is left out.
 *
 * Clusters with several links are as good as the best of them, since a message takes that one. Each
 * source passes once over the links or nodes.
 */
import { BoundedQueue, type Clock } from '../../base/index.ts'
import type {
  Catalog,
  MetricSample,
  MetricSource,
  PeerSender,
  Peers,
  ProbeRecord,
} from '../../fabric/index.ts'
import type { Settings } from '../../settings/index.ts'
import type { Neighbor, NeighborLinks } from './neighbor-links.ts'

export interface GraphSourcesDeps {
  readonly clock: Clock
  readonly nodeId: string
  readonly settings: Pick<Settings, 'clusterId' | 'connectionsMax' | 'sendBufferBytesMax'>
  readonly catalog: Pick<Catalog, 'nodes'>
  readonly peers: {
    readonly sender: Pick<PeerSender, 'bufferedBytes' | 'roundTripAtMs' | 'roundTripMs'>
    readonly statusOf: Peers['statusOf']
  }
  readonly neighbors: Pick<NeighborLinks, 'costs' | 'isAlive'> & {
    connectedPeers(): Iterable<Neighbor>
  }
  /** Accepted connections of this node. */
  ownClients(): number
}

/** Probes of a link that show how many get lost: at one a second and link, half a minute. */
const PROBES_COUNTED = 32

type ReadLink = (neighbor: Neighbor) => MetricSample | undefined

interface Outcome {
  readonly atMs: number
  /** Undefined: no answer in time. */
  readonly roundTripMs: number | undefined
}

export class GraphSources {
  readonly sources: readonly MetricSource[]
  readonly #deps: GraphSourcesDeps
  readonly #own: string
  /** The latest probes of each linked node. */
  readonly #outcomes = new Map<string, BoundedQueue<Outcome>>()

  constructor(deps: GraphSourcesDeps) {
    this.#deps = deps
    this.#own = deps.settings.clusterId
    const ofLinks = (name: string, read: ReadLink): MetricSource => ({
      name,
      samples: () => this.#bestOfLinks(read),
    })
    this.sources = [
      ofLinks('latency of links', (neighbor) => this.#latencyOf(neighbor)),
      ofLinks('bandwidth of links', (neighbor) => this.#bandwidthOf(neighbor)),
      ofLinks('utilization of links', (neighbor) => this.#utilizationOf(neighbor)),
      ofLinks('loss of probes', (neighbor) => this.#lossOf(neighbor)),
      ofLinks('jitter of probes', (neighbor) => this.#jitterOf(neighbor)),
      { name: 'health and load of clusters', samples: () => this.#clusters() },
    ]
  }

  /** A probe of a linked node has ended. */
  probed({ cause, duration_ms, extended, result, target_node: target }: ProbeRecord): void {
    // A node that was paused has not measured anything, and a probe about a lost link has no link
    // to measure. One that ends after its link would be remembered for ever.
    const { sender } = this.#deps.peers
    if (cause !== 'round' || extended || sender.bufferedBytes(target) === undefined) return
    const probes = this.#outcomes.get(target) ?? new BoundedQueue<Outcome>(PROBES_COUNTED)
    this.#outcomes.set(target, probes)
    const roundTripMs = result === 'success' ? duration_ms : undefined
    probes.push({ atMs: this.#deps.clock.monotonic(), roundTripMs })
  }

  /** The link to the node is gone. */
  forget(nodeId: string): void {
    this.#outcomes.delete(nodeId)
  }

  /** The lowest value of the links to each other cluster; a link without one is left out. */
  *#bestOfLinks(read: ReadLink): Generator<MetricSample> {
    const best = new Map<string, MetricSample>()
    for (const neighbor of this.#deps.neighbors.connectedPeers()) {
      const { clusterId } = neighbor
      if (clusterId === this.#own) continue
      const sample = read(neighbor)
      const known = best.get(clusterId)
      if (sample !== undefined && (known === undefined || sample.value < known.value))
        best.set(clusterId, sample)
    }
    yield* best.values()
  }

  /** Half of the round trip, unless the operator says more. */
  #latencyOf({ clusterId, nodeId }: Neighbor): MetricSample | undefined {
    const { neighbors, peers } = this.#deps
    const known = neighbors.costs[clusterId]?.latency_ms
    if (known !== undefined && known !== null) return this.#edge('latency', clusterId, known)
    const roundTripMs = peers.sender.roundTripMs(nodeId)
    const atMs = peers.sender.roundTripAtMs(nodeId)
    return roundTripMs === undefined || atMs === undefined
      ? undefined
      : this.#edge('latency', clusterId, roundTripMs / 2, atMs)
  }

  #bandwidthOf({ clusterId }: Neighbor): MetricSample | undefined {
    const known = this.#deps.neighbors.costs[clusterId]?.bandwidth_mbps
    return known === undefined || known === null
      ? undefined
      : this.#edge('bandwidth', clusterId, known)
  }

  #utilizationOf({ clusterId, nodeId }: Neighbor): MetricSample | undefined {
    const { peers, settings } = this.#deps
    const waiting = peers.sender.bufferedBytes(nodeId)
    return waiting === undefined
      ? undefined
      : this.#edge('utilization', clusterId, Math.min(1, waiting / settings.sendBufferBytesMax))
  }

  /** A single lost probe says little; three or more say something. */
  #lossOf({ clusterId, nodeId }: Neighbor): MetricSample | undefined {
    const probes = [...(this.#outcomes.get(nodeId) ?? [])]
    const last = probes.at(-1)
    if (last === undefined) return undefined
    const lost = probes.filter(({ roundTripMs }) => roundTripMs === undefined).length
    const confidence = probes.length / (probes.length + 1)
    return this.#edge('packet_loss', clusterId, lost / probes.length, last.atMs, confidence)
  }

  /** Mean difference between the one-way times of answers that follow each other. */
  #jitterOf({ clusterId, nodeId }: Neighbor): MetricSample | undefined {
    const answered = [...(this.#outcomes.get(nodeId) ?? [])].flatMap(({ atMs, roundTripMs }) =>
      roundTripMs === undefined ? [] : { atMs, roundTripMs },
    )
    const last = answered.at(-1)
    if (last === undefined || answered.length < 2) return undefined
    let sum = 0
    let before = answered[0]?.roundTripMs as number
    for (const { roundTripMs } of answered) {
      sum += Math.abs(roundTripMs - before) / 2
      before = roundTripMs
    }
    return this.#edge('jitter', clusterId, sum / (answered.length - 1), last.atMs)
  }

  /**
   * The part of the nodes of each cluster that is alive, and of their room for clients that is
   * taken. They are assumed to have as much as this one.
   */
  *#clusters(): Generator<MetricSample> {
    const { catalog, neighbors, settings } = this.#deps
    const nextDoor = new Set([this.#own])
    for (const { clusterId } of neighbors.connectedPeers()) nextDoor.add(clusterId)
    const nodes = catalog.nodes().filter(({ cluster_id }) => nextDoor.has(cluster_id))
    for (const [clusterId, all] of Map.groupBy(nodes, ({ cluster_id }) => cluster_id)) {
      const alive = all.filter(({ node_id: id }) => this.#isAlive(id))
      yield this.#node('health', clusterId, alive.length / all.length)
      const clients = alive.flatMap(({ node_id: id }) => this.#clientsOf(id) ?? [])
      if (clients.length === 0) continue
      const total = clients.reduce((sum, count) => sum + count, 0)
      const share = total / (clients.length * settings.connectionsMax)
      yield this.#node('utilization', clusterId, Math.min(1, share))
    }
  }

  #isAlive(id: string): boolean {
    return id === this.#deps.nodeId || this.#deps.neighbors.isAlive(id)
  }

  /** Undefined: not reported. */
  #clientsOf(id: string): number | undefined {
    const { nodeId, ownClients, peers } = this.#deps
    return id === nodeId ? ownClients() : peers.statusOf(id)?.active_clients
  }

  #edge(
    kind: MetricSample['kind'],
    targetId: string,
    value: number,
    measuredAtMs = this.#deps.clock.monotonic(),
    confidence = 1,
  ): MetricSample {
    return { kind, sourceId: this.#own, targetId, value, measuredAtMs, confidence }
  }

  #node(kind: MetricSample['kind'], sourceId: string, value: number): MetricSample {
    const measuredAtMs = this.#deps.clock.monotonic()
    return { kind, sourceId, targetId: null, value, measuredAtMs, confidence: 1 }
  }
}
