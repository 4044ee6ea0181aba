/**
 * The callee's half of the HTTP edges. Any visitor can send a ticket, so one counts only if a
 * member of the fabric has issued it, and only once. Nothing is stored for any other ticket.
 *
 * A node asks the issuer of a ticket about each new edge. So each instance of a callee learns only
 * the edges that lead to it, and no message is sent while the edges stay the same.
 */
import { type Clock, copiedText, TokenBucket } from '../../../core/base/index.ts'
import { NAME_CHARACTERS_MAX } from '../../../core/telemetry/index.ts'
import type { WorkLabels } from '../../../core/wire/index.ts'
import { IncomingEdge } from './incoming-edge.ts'
import { type AnnouncedEdge, EDGES_PER_QUESTION_MAX, type EdgeAnnouncement } from './own-edges.ts'
import { isIssuedWith, type Ticket } from './ticket.ts'

/** The members of the fabric, including those of other clusters. */
export interface EdgeIssuers {
  /** Returns the id of the member for which this name in a ticket stands. */
  find(name: string): string | undefined
  /** Resolves with undefined if the member does not answer. */
  ask(nodeId: string, edges: readonly number[]): Promise<unknown>
}

/** A request whose ticket is not known to be false. */
export interface Arrival {
  readonly ticket: Ticket
  /** It is undefined while the ticket cannot be checked. */
  edge: IncomingEdge | undefined
  waitMs: number | undefined
  /**
   * Whether its span is wanted for its caller's trace, even if the request is fast and succeeds.
   */
  readonly isPart: boolean
}

interface Issuer {
  readonly nodeId: string
  secret: string | undefined
  readonly edges: Map<number, IncomingEdge>
  /** The edges with a true ticket that are still to be asked for. */
  readonly wanted: Set<number>
  isAsked: boolean
  /** Before this time, a ticket that fails the check causes no question. */
  doubtsAfterMs: number
  /** Before this time, the member is not asked, because it has failed to answer. */
  retriesAfterMs: number
}

/** The member that was first seen longest ago makes room. */
const ISSUERS_MAX = 1_000
/** All edges are forgotten when there are this many. Those still in use are asked for again. */
const EDGES_MAX = 4_000
const ASK_AGAIN_MS = 2_000
/** So many ordinary requests get a span although their tickets are unchecked. */
const UNCHECKED_RATE = { ratePerSecond: 5, burst: 50 }
const SECRET = /^[\da-f]{32}$/

export class KnownCallers {
  /** It is set while the node is a member of a fabric. */
  issuers: EdgeIssuers | undefined
  readonly #clock: Clock
  readonly #labels: WorkLabels
  readonly #byName = new Map<string, Issuer>()
  readonly #unchecked: TokenBucket
  #edgeCount = 0

  /** @param labels Those that all rows of the node's routes have. */
  constructor(clock: Clock, labels: WorkLabels) {
    this.#clock = clock
    this.#labels = labels
    this.#unchecked = new TokenBucket(clock, UNCHECKED_RATE)
  }

  get size(): { readonly issuers: number; readonly edges: number } {
    return { issuers: this.#byName.size, edges: this.#edgeCount }
  }

  /**
   * Returns undefined if the request must be treated like one without a ticket.
   * @param busyMs The longest time for which the event loop can have kept the request waiting.
   */
  admit(ticket: Ticket, busyMs: number): Arrival | undefined {
    const issuer = this.#issuerOf(ticket)
    const edge = issuer && this.#edgeOf(issuer, ticket)
    if (edge === undefined) {
      if (issuer !== undefined) this.#doubt(issuer, ticket)
      return { ticket, edge, waitMs: undefined, isPart: this.#unchecked.tryTake() }
    }
    if (!edge.use(ticket)) return undefined
    const waitMs = edge.delay.waitOf(this.#clock.monotonic() - ticket.sentMs, busyMs)
    return { ticket, edge, waitMs, isPart: true }
  }

  /** Returns the labels of a request's row, if its edge has been announced by now. */
  labelsOf(arrival: Arrival): WorkLabels | undefined {
    if (arrival.edge !== undefined) return arrival.edge.labels
    const issuer = this.#byName.get(arrival.ticket.node)
    const edge = issuer && this.#edgeOf(issuer, arrival.ticket)
    if (edge?.use(arrival.ticket)) arrival.edge = edge
    return arrival.edge?.labels
  }

  /** Returns a function that finds the ids of the members whose requests have a row's labels. */
  nodesOfEdges(): (labels: WorkLabels) => readonly string[] {
    const keyOf = ({ caller, via }: WorkLabels) => `${via} ${caller}`
    const nodes = new Map<string, string[]>()
    for (const { edges, nodeId } of this.#byName.values())
      for (const { labels } of edges.values())
        if (labels !== undefined) nodes.getOrInsertComputed(keyOf(labels), () => []).push(nodeId)
    return (labels) => nodes.get(keyOf(labels)) ?? []
  }

  #issuerOf({ node }: Ticket): Issuer | undefined {
    const known = this.#byName.get(node)
    const nodeId = known === undefined ? this.issuers?.find(node) : undefined
    if (nodeId === undefined) return known
    const [oldest] = this.#byName.size >= ISSUERS_MAX ? this.#byName : []
    if (oldest !== undefined) {
      this.#forgetEdges(oldest[1])
      this.#byName.delete(oldest[0])
    }
    const issuer: Issuer = {
      nodeId,
      secret: undefined,
      edges: new Map(),
      wanted: new Set(),
      isAsked: false,
      doubtsAfterMs: Number.NEGATIVE_INFINITY,
      retriesAfterMs: Number.NEGATIVE_INFINITY,
    }
    // The name in the ticket would hold on to its header.
    this.#byName.set(copiedText(node), issuer)
    return issuer
  }

  /** Returns undefined unless the ticket is true. */
  #edgeOf(issuer: Issuer, ticket: Ticket): IncomingEdge | undefined {
    if (issuer.secret === undefined || !isIssuedWith(ticket, issuer.secret)) return undefined
    const known = issuer.edges.get(ticket.edge)
    const edge = known ?? this.#addEdge(issuer, ticket.edge)
    if (edge.labels === undefined && issuer.wanted.size > 0) this.#askForWanted(issuer)
    return edge
  }

  #addEdge(issuer: Issuer, number: number): IncomingEdge {
    if (this.#edgeCount >= EDGES_MAX)
      for (const one of this.#byName.values()) this.#forgetEdges(one)
    const edge = new IncomingEdge()
    issuer.edges.set(number, edge)
    issuer.wanted.add(number)
    this.#edgeCount++
    return edge
  }

  #forgetEdges({ edges, wanted }: Issuer): void {
    this.#edgeCount -= edges.size
    edges.clear()
    wanted.clear()
  }

  /** A ticket that fails the check is either forged, or the first of a new process. */
  #doubt(issuer: Issuer, ticket: Ticket): void {
    const nowMs = this.#clock.monotonic()
    if (issuer.isAsked || nowMs < issuer.doubtsAfterMs) return
    issuer.doubtsAfterMs = nowMs + ASK_AGAIN_MS
    void this.#ask(issuer, [ticket.edge], ticket)
  }

  #askForWanted(issuer: Issuer): void {
    if (issuer.isAsked || this.#clock.monotonic() < issuer.retriesAfterMs) return
    void this.#ask(issuer, [...issuer.wanted.values().take(EDGES_PER_QUESTION_MAX)])
  }

  async #ask(issuer: Issuer, numbers: readonly number[], doubted?: Ticket): Promise<void> {
    issuer.isAsked = true
    const answer = await this.issuers?.ask(issuer.nodeId, numbers)
    issuer.isAsked = false
    if (!isAnnouncement(answer)) {
      issuer.retriesAfterMs = this.#clock.monotonic() + ASK_AGAIN_MS
      return
    }
    const { secret } = answer
    if (secret !== issuer.secret) this.#forgetEdges(issuer)
    issuer.secret = secret
    if (doubted && isIssuedWith(doubted, secret) && !issuer.edges.has(doubted.edge))
      this.#addEdge(issuer, doubted.edge)
    for (const [number, via, caller] of answer.edges) {
      const edge = issuer.edges.get(number)
      if (edge !== undefined) edge.labels ??= { ...this.#labels, caller: caller ?? undefined, via }
    }
    for (const number of numbers) issuer.wanted.delete(number)
    if (issuer.wanted.size > 0) this.#askForWanted(issuer)
  }
}

function isAnnouncement(answer: unknown): answer is EdgeAnnouncement {
  const { edges, secret } = Object(answer)
  const isSecretValid = typeof secret === 'string' && SECRET.test(secret)
  return isSecretValid && Array.isArray(edges) && edges.every(isAnnouncedEdge)
}

function isAnnouncedEdge(edge: unknown): edge is AnnouncedEdge {
  const [number, via, caller] = Array.isArray(edge) ? edge : []
  const isVia = typeof via === 'string' && via.length <= NAME_CHARACTERS_MAX
  return Number.isInteger(number) && isVia && (caller === null || typeof caller === 'string')
}
