/**
 * This node's view of the nodes in other clusters, assembled from links, dialling and failure
 * detection.
 */

import type { FabricHost } from '../../cluster/contract/index.ts'
import type { ConnectionEvent } from '../../cluster/fabric/index.ts'
import type { Cancel, Clock } from '../../core/base/index.ts'
import { CLUSTER_MISMATCH_TEXT } from '../../core/wire/index.ts'
import type { SeenNode } from './judgement.ts'

/** The maximum number of nodes to remember, including those whose links have ended. */
const REMEMBERED_MAX = 10_000
/**
 * How long a lost link is remembered. It matches how long the dialler keeps trying a node that is
 * gone.
 */
const FORGOTTEN_AFTER_MS = 3_600_000
/**
 * Dial reasons that say nothing about a cluster's health, because the node is not dialled or left
 * gracefully.
 */
const NOT_DIALED: ReadonlySet<string> = new Set(['own_node', 'departed', 'foreign_cluster'])

export interface SightingsDeps {
  readonly clock: Clock
  readonly fabric: FabricHost
  readonly ownCluster: string
  /** Called when a link to another cluster is established or lost, or stops responding. */
  changed(): void
}

export class Sightings {
  readonly #deps: SightingsDeps
  /** The cluster of each node, including nodes that have since left the catalog. */
  readonly #clusters = new Map<string, string>()
  /**
   * For each node whose last link ended without a goodbye, how it ended and when, in monotonic
   * milliseconds.
   */
  readonly #endings = new Map<string, { readonly how: string; readonly atMs: number }>()
  /** The nodes that refuse links from this node. */
  readonly #refusing = new Set<string>()
  readonly #stops: readonly Cancel[]

  constructor(deps: SightingsDeps) {
    const { changed, fabric, ownCluster } = deps
    this.#deps = deps
    this.#stops = [
      fabric.peers.events.observe((event) => this.#noteLink(event)),
      fabric.observeMembers(({ event: { node_id: id }, state }) => {
        const cluster = this.#clusters.get(id)
        if (state === 'suspect' && cluster !== undefined && cluster !== ownCluster) changed()
      }),
    ]
  }

  /**
   * Returns a node's cluster, or the node's URL if its cluster is unknown.
   * @param detail The message from a refused dial, which may name the cluster.
   */
  subjectOf(id: string, detail = ''): string {
    const refusedBy = CLUSTER_MISMATCH_TEXT.read(detail)?.local
    if (refusedBy !== undefined && !this.#clusters.has(id)) remember(this.#clusters, id, refusedBy)
    return this.#clusters.get(id) ?? id
  }

  /**
   * Returns the nodes grouped by cluster. A node whose cluster is not known yet is listed under its
   * URL.
   */
  read(): Map<string, SeenNode[]> {
    const { fabric, ownCluster } = this.#deps
    const seen = new Map<string, SeenNode[]>()
    const links = new Map(fabric.peers.links().map((link) => [link.node_url, link]))
    const dials = this.#readDials()
    for (const id of new Set([...links.keys(), ...dials.keys(), ...this.#endings.keys()])) {
      const dial = dials.get(id)
      const subject = this.subjectOf(id, dial?.detail)
      if (subject === ownCluster || id === fabric.nodeId) continue
      const node = this.#nodeOf(id, links.get(id), dial)
      const nodes = seen.get(subject)
      if (nodes === undefined) seen.set(subject, [node])
      else nodes.push(node)
    }
    return seen
  }

  stop(): void {
    for (const stop of this.#stops) stop()
  }

  #noteLink(event: ConnectionEvent): void {
    const { changed, clock, ownCluster } = this.#deps
    if (event.type === 'instance_restarted') return
    const { cluster_id: cluster, node_url: id } = event
    remember(this.#clusters, id, cluster)
    if (cluster === ownCluster) return
    this.#refusing.delete(id)
    if (event.type === 'connection_established' || event.why !== 'closed') this.#endings.delete(id)
    else
      remember(this.#endings, id, {
        how: event.reason || `closed with code ${event.code}`,
        atMs: clock.monotonic(),
      })
    changed()
  }

  #readDials(): Map<string, Dial> {
    const dials = this.#deps.fabric.dialing
      .explain()
      .filter(({ reason }) => !NOT_DIALED.has(reason))
    for (const { candidate: id, cluster_id: cluster, reason } of dials) {
      if (cluster !== null) remember(this.#clusters, id, cluster)
      // A refusal stays in effect while the node is being redialled.
      if (reason === 'refused') this.#refusing.add(id)
      else if (reason === 'backing_off' || reason === 'linked') this.#refusing.delete(id)
    }
    return new Map(dials.map((dial) => [dial.candidate, dial]))
  }

  #nodeOf(id: string, link: Link | undefined, dial: Dial | undefined): SeenNode {
    const { clock, fabric } = this.#deps
    const state = fabric.membership.stateOf(id)
    const endedMs = clock.monotonic() - (this.#endings.get(id)?.atMs ?? 0)
    if (state === 'left' || endedMs > FORGOTTEN_AFTER_MS) this.#endings.delete(id)
    return {
      nodeId: id,
      isLinked: link !== undefined,
      isSilent: link !== undefined && (state === 'failed' || link.breaker === 'open'),
      isSuspect: state === 'suspect',
      roundTripMs: link?.round_trip_ms ?? null,
      lastRoundTripMs: link === undefined ? null : (fabric.links.lastRoundTripMs(id) ?? null),
      dial,
      isRefused: this.#refusing.has(id),
      lostBy: this.#endings.get(id)?.how ?? '',
    }
  }
}

type Dial = ReturnType<FabricHost['dialing']['explain']>[number]
type Link = ReturnType<FabricHost['peers']['links']>[number]

function remember<T>(map: Map<string, T>, key: string, value: T): void {
  map.set(key, value)
  if (map.size > REMEMBERED_MAX) map.delete(map.keys().next().value as string)
}
