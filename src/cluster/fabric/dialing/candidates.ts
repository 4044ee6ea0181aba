/**
 * Collects the nodes that could be dialed: the configured peers, the nodes in the peer directory,
 * nodes that vanished without a goodbye, and nodes listed by an external registry. Every node that
 * is skipped has a typed reason.
 *
 * A configured peer's URL may differ from its node id, for example by using a host name or another
 * interface. Once the id is known, the two count as one candidate and share one link. A URL that
 * turns out to lead back to this node is never a candidate again.
 */
import type { Clock } from '../../../core/base/index.ts'
import { compareCodePoints, type NodeEntry } from '../../../core/wire/index.ts'
import { FOUND_PER_CLUSTER_MAX, LOST_KEPT_SECONDS, LOST_MAX } from './constants.ts'
import { dialUrlOf } from './dial-url.ts'

export type CandidateSource = 'seed' | 'directory' | 'lost' | 'found'

export interface Candidate {
  /** The node id, or the configured URL for a configured peer whose id is not known yet. */
  readonly nodeId: string
  readonly dialUrl: string
  readonly source: CandidateSource
  /** The node's cluster, or undefined while it is unknown. */
  readonly clusterId: string | undefined
}

export type SkipReason = 'own_node' | 'departed' | 'foreign_cluster'

export interface Skipped extends Candidate {
  readonly reason: SkipReason
  /** Details of the reason, such as the rule that applied. May be empty. */
  readonly detail: string
}

export interface CandidateSet {
  /** The regular candidates, with configured peers first. Each node appears once. */
  readonly candidates: readonly Candidate[]
  /**
   * Nodes that vanished. They are dialed occasionally, but do not count towards the size of the
   * fabric.
   */
  readonly lost: readonly Candidate[]
  /**
   * Nodes listed by an external registry that are not in the peer directory yet, or that belong to
   * another cluster. They do not count towards the size of the fabric.
   */
  readonly found: readonly Candidate[]
  readonly skipped: readonly Skipped[]
}

/** The information needed to evaluate candidates. */
export interface CandidateFacts {
  /**
   * Returns the node id behind a URL, which is this node's own id if the URL led back here. Returns
   * the URL itself while the id is unknown.
   */
  resolve(url: string): string
  nodes(): Iterable<NodeFacts>
  isDeparted(nodeId: string): boolean
  federationAllows(
    clusterId: string,
    nodeId: string,
  ): { readonly allowed: boolean; readonly message: string }
}

export interface CandidatesOptions {
  readonly nodeId: string
  /** The URLs of the configured peers. */
  readonly seeds: readonly string[]
  readonly onLost?: (nodeId: string) => void
}

type NodeFacts = Pick<NodeEntry, 'node_id' | 'cluster_id' | 'transport_endpoints'>

interface Known {
  readonly dialUrl: string
  readonly clusterId: string
  readonly candidate: Candidate
  /**
   * The directory entry that the other fields were derived from. They are reused for as long as the
   * entry is the same object.
   */
  readonly facts: NodeFacts
}

function knownBy(facts: NodeFacts): Known {
  const { node_id: nodeId, cluster_id: clusterId } = facts
  const dialUrl = dialUrlOf(nodeId, facts.transport_endpoints)
  return {
    dialUrl,
    clusterId,
    candidate: { nodeId, dialUrl, source: 'directory', clusterId },
    facts,
  }
}

/** The nodes chosen and skipped so far in a round. */
interface Considered {
  readonly chosen: Map<string, Candidate>
  readonly skipped: Map<string, Skipped>
}

export class Candidates {
  readonly #clock: Clock
  readonly #facts: CandidateFacts
  readonly #self: string
  readonly #seedUrls: readonly string[]
  readonly #onLost: ((nodeId: string) => void) | undefined
  /**
   * The directory as of the last round. A node that is missing in the next round and sent no
   * goodbye is considered lost.
   */
  #known = new Map<string, Known>()
  /** The lost nodes, in the order in which they were lost. */
  readonly #lost = new Map<string, Known & { readonly expiresAtMs: number }>()
  readonly #foundBySource = new Map<string, readonly string[]>()
  #foundUrls: readonly string[] = []
  #lostTotal = 0
  #lostExpired = 0

  constructor(clock: Clock, facts: CandidateFacts, { nodeId, onLost, seeds }: CandidatesOptions) {
    this.#clock = clock
    this.#facts = facts
    this.#self = nodeId
    this.#seedUrls = [...new Set(seeds)].sort(compareCodePoints)
    this.#onLost = onLost
  }

  /** Builds the current set of candidates. Call it in every round. */
  compile(): CandidateSet {
    const facts = this.#facts
    const present = this.#readDirectory()
    const considered: Considered = { chosen: new Map(), skipped: new Map() }
    const { chosen, skipped } = considered
    for (const url of this.#seedUrls) {
      const nodeId = facts.resolve(url)
      const clusterId = present.get(nodeId)?.clusterId
      const candidate: Candidate = { nodeId, dialUrl: url, source: 'seed', clusterId }
      // Record the entry under the configured URL, which is what operators look for.
      if (nodeId === this.#self)
        skipped.set(url, { ...candidate, nodeId: url, reason: 'own_node', detail: '' })
      else this.#consider(candidate, considered)
    }
    for (const [nodeId, { candidate }] of present) {
      // This id is a URL that an earlier process of this node used.
      if (facts.resolve(nodeId) === this.#self)
        skipped.set(nodeId, { ...candidate, reason: 'own_node', detail: '' })
      else this.#consider(candidate, considered)
    }
    const found = this.#foundOutside(present, chosen)
    for (const nodeId of found.keys()) skipped.delete(nodeId)
    this.#noteVanished(present)
    const lost = this.#lostCandidates(present, found, considered)
    return {
      candidates: [...chosen.values()],
      lost,
      found: [...found.values()],
      skipped: [...skipped.values()],
    }
  }

  /** Returns the URL at which to dial a node, even if the node is not a candidate. */
  dialUrlOf(nodeId: string): string {
    return (
      this.#known.get(nodeId)?.dialUrl ??
      this.#lost.get(nodeId)?.dialUrl ??
      this.#seedUrls.find((url) => this.#facts.resolve(url) === nodeId) ??
      nodeId
    )
  }

  isSeed(nodeId: string): boolean {
    return this.#seedUrls.some((url) => this.#facts.resolve(url) === nodeId)
  }

  /**
   * Replaces the list of URLs that one source has found in external registries.
   * @returns True if the list contains new URLs.
   */
  seek(urls: readonly string[], source = ''): boolean {
    const before = new Set(this.#foundUrls)
    this.#foundBySource.set(source, urls)
    this.#foundUrls = [...new Set([...this.#foundBySource.values()].flat())]
    return this.#foundUrls.some((url) => !before.has(url))
  }

  /** Forgets a node that left with a goodbye, so that it is not dialed. */
  left(nodeId: string): void {
    this.#known.delete(nodeId)
    this.#lost.delete(nodeId)
  }

  snapshot() {
    return {
      seeds: this.#seedUrls.length,
      lost: this.#lost.size,
      lost_total: this.#lostTotal,
      lost_expired_total: this.#lostExpired,
    }
  }

  #readDirectory(): Map<string, Known> {
    const present = new Map<string, Known>()
    for (const node of this.#facts.nodes()) {
      const { node_id: nodeId } = node
      if (nodeId === this.#self) continue
      const before = this.#known.get(nodeId)
      present.set(nodeId, before?.facts === node ? before : knownBy(node))
    }
    return present
  }

  #consider(candidate: Candidate, { chosen, skipped }: Considered): void {
    const { nodeId, clusterId, source } = candidate
    if (chosen.has(nodeId) || skipped.has(nodeId)) return
    if (this.#facts.isDeparted(nodeId)) {
      skipped.set(nodeId, { ...candidate, reason: 'departed', detail: '' })
      return
    }
    // A configured peer is dialed regardless of the federation rules. They are applied once the
    // peer has identified itself.
    const decision =
      clusterId === undefined || source === 'seed'
        ? undefined
        : this.#facts.federationAllows(clusterId, nodeId)
    if (decision?.allowed === false)
      skipped.set(nodeId, { ...candidate, reason: 'foreign_cluster', detail: decision.message })
    else chosen.set(nodeId, candidate)
  }

  /**
   * Returns the candidates found in external registries. As with configured peers, the federation
   * rules are applied only once a node has identified itself, because its cluster is unknown until
   * then.
   */
  #foundOutside(
    present: ReadonlyMap<string, Known>,
    chosen: ReadonlyMap<string, Candidate>,
  ): Map<string, Candidate> {
    const facts = this.#facts
    const found = new Map<string, Candidate>()
    const ofCluster = new Map<string, number>()
    for (const url of this.#foundUrls) {
      const nodeId = facts.resolve(url)
      const isElsewhere = chosen.has(nodeId) || found.has(nodeId) || facts.isDeparted(nodeId)
      if (nodeId === this.#self || isElsewhere) continue
      const clusterId = present.get(nodeId)?.clusterId
      if (clusterId !== undefined) {
        const count = ofCluster.get(clusterId) ?? 0
        if (count >= FOUND_PER_CLUSTER_MAX) continue
        ofCluster.set(clusterId, count + 1)
      }
      found.set(nodeId, { nodeId, dialUrl: url, source: 'found', clusterId })
    }
    return found
  }

  /**
   * Marks the nodes that disappeared from the directory as lost. Configured peers are exempt,
   * because they remain candidates anyway.
   */
  #noteVanished(present: Map<string, Known>): void {
    const seedIds = new Set(this.#seedUrls.map((url) => this.#facts.resolve(url)))
    const expiresAtMs = this.#clock.monotonic() + 1000 * LOST_KEPT_SECONDS
    for (const [nodeId, node] of this.#known) {
      if (present.has(nodeId) || seedIds.has(nodeId) || this.#facts.isDeparted(nodeId)) continue
      this.#lost.set(nodeId, { ...node, expiresAtMs })
      this.#lostTotal++
      if (this.#lost.size > LOST_MAX) this.#lost.delete(this.#lost.keys().next().value as string)
      this.#onLost?.(nodeId)
    }
    this.#known = present
  }

  #lostCandidates(
    present: ReadonlyMap<string, Known>,
    found: ReadonlyMap<string, Candidate>,
    { chosen, skipped }: Considered,
  ): Candidate[] {
    const vanished: Candidate[] = []
    const now = this.#clock.monotonic()
    for (const [nodeId, { dialUrl, clusterId, expiresAtMs }] of this.#lost) {
      if (now >= expiresAtMs) {
        this.#lost.delete(nodeId)
        this.#lostExpired++
      } else if (present.has(nodeId) || this.#facts.isDeparted(nodeId)) this.#lost.delete(nodeId)
      else if (!chosen.has(nodeId) && !found.has(nodeId)) {
        const decision = this.#facts.federationAllows(clusterId, nodeId)
        const candidate: Candidate = { nodeId, dialUrl, source: 'lost', clusterId }
        if (decision.allowed) vanished.push(candidate)
        else
          skipped.set(nodeId, { ...candidate, reason: 'foreign_cluster', detail: decision.message })
      }
    }
    return vanished
  }
}
