/**
 * Supplies a node's measurements of its neighbouring clusters: round-trip times, probe results,
 * send buffer usage, which nodes are alive, and how many clients each has. Every value is read from
 * its source, and values that were not measured are omitted.
 *
 * A cluster with several links is rated by the best of them, since that is the one that a message
 * takes. Each source makes a single pass over the links or nodes.
 */

import type { Catalog, PeerSender, Peers, ProbeRecord } from '../../../cluster/fabric/index.ts'
import { BoundedQueue, type Clock } from '../../../core/base/index.ts'
import type { Settings } from '../../../core/settings/index.ts'
import type { MetricSample, MetricSource } from '../../../federation/routing/index.ts'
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
  /** Returns the number of connections that this node has accepted. */
  ownClients(): number
}

/**
 * How many recent probes of a link are used to estimate packet loss. At one probe per second and
 * link, this covers half a minute.
 */
const PROBES_COUNTED = 32

type ReadLink = (neighbor: Neighbor) => MetricSample | undefined

interface ProbeResult {
  readonly atMs: number
  /** Undefined if the probe timed out. */
  readonly roundTripMs: number | undefined
}

export class GraphSources {
  readonly sources: readonly MetricSource[]
  readonly #deps: GraphSourcesDeps
  readonly #own: string
  /** The latest probes of each linked node. */
  readonly #outcomes = new Map<string, BoundedQueue<ProbeResult>>()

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

  /** Records the result of a probe of a linked node. */
  probed({ cause, duration_ms, extended, result, target_node: target }: ProbeRecord): void {
    // Skip a probe during which this node was paused, because it measured nothing, and a probe
    // triggered by a lost link, because there is no link to measure. Also skip a probe that ends
    // after its link has closed, because its record would never be removed.
    const { sender } = this.#deps.peers
    if (cause !== 'round' || extended || sender.bufferedBytes(target) === undefined) return
    const probes = this.#outcomes.get(target) ?? new BoundedQueue<ProbeResult>(PROBES_COUNTED)
    this.#outcomes.set(target, probes)
    const roundTripMs = result === 'success' ? duration_ms : undefined
    probes.push({ atMs: this.#deps.clock.monotonic(), roundTripMs })
  }

  /** Called when the link to the node has closed. */
  forget(nodeId: string): void {
    this.#outcomes.delete(nodeId)
  }

  /**
   * Yields the lowest value among the links to each other cluster. Links without a value are
   * skipped.
   */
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

  /** Uses the latency that the operator configured, or else half the round-trip time. */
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

  /**
   * Confidence grows with the number of probes. A single lost probe says little, whereas three or
   * more are meaningful.
   */
  #lossOf({ clusterId, nodeId }: Neighbor): MetricSample | undefined {
    const probes = [...(this.#outcomes.get(nodeId) ?? [])]
    const last = probes.at(-1)
    if (last === undefined) return undefined
    const lost = probes.filter(({ roundTripMs }) => roundTripMs === undefined).length
    const confidence = probes.length / (probes.length + 1)
    return this.#edge('packet_loss', clusterId, lost / probes.length, last.atMs, confidence)
  }

  /** Jitter is the mean difference between the one-way times of consecutive replies. */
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
   * Yields, for each cluster, the fraction of its nodes that are alive and the fraction of their
   * client capacity that is in use. Every node is assumed to have the same capacity as this one.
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

  /** Returns undefined if the node has not reported its number of clients. */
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
