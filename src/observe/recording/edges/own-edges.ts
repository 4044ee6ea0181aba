/**
 * The caller's half of the HTTP edges. It numbers each pair of calling work and dependency, issues
 * the tickets of its requests, and announces what a number stands for to the nodes that ask.
 *
 * A number cannot be guessed, not even from other numbers and the secret. So a node that names one
 * has proved that it has received a request of that edge, and it learns about no other edge.
 *
 * Every member that asks gets the secret, because its question may stem from a forged ticket, and
 * a visitor could otherwise keep it from ever checking a true one.
 */
import { hash } from 'node:crypto'
import type { Env } from '../../../core/base/index.ts'
import type { ServedEdge } from '../../../core/wire/index.ts'
import {
  issueTicket,
  type ParentSource,
  type SignedTicket,
  ticketNameOf,
  ticketStart,
} from './ticket.ts'

export interface EdgeQuestion {
  readonly asker: string
  /** The service of the asking node. */
  readonly service?: string | undefined
  /** The numbers in the tickets that the asking node has received. */
  readonly edges: readonly number[]
}

export interface EdgeAnnouncement {
  /** It checks the tickets of this process. */
  readonly secret: string
  /** The edges that the question has named, as far as they are known. */
  readonly edges: readonly AnnouncedEdge[]
}

/** `via` is the name of the dependency, and `caller` is null for a request outside any work. */
export type AnnouncedEdge = readonly [edge: number, via: string, caller: string | null]

interface OwnEdge {
  readonly number: number
  readonly via: string
  readonly caller: string | undefined
  /** The start of its tickets. */
  start: string
  sequence: number
  /** The services whose nodes have asked last about it. */
  services: readonly string[]
}

/** All edges are forgotten when there are this many. Those still in use get new numbers. */
const EDGES_MAX = 2_000
export const EDGES_PER_QUESTION_MAX = 200
/** The nodes that have asked last about a dependency stand for all that serve it. */
const SERVERS_MAX = 16
/** These are 52 bits, so a number is a safe integer. */
const NUMBER_HEX_DIGITS = 13

export class OwnEdges {
  readonly #env: Pick<Env, 'clock' | 'random'>
  readonly #byVia = new Map<string, Map<string | undefined, OwnEdge>>()
  readonly #byNumber = new Map<number, OwnEdge>()
  readonly #servers = new Map<string, readonly string[]>()
  /** A worker has no node, so no callee can ask about its tickets. */
  #node = '0'
  /** It never leaves the process. The secret and the numbers are derived from it. */
  #seed: string | undefined
  #knownSecret: string | undefined
  #added = 0

  constructor(env: Pick<Env, 'clock' | 'random'>) {
    this.#env = env
  }

  /** Names the node in all further tickets. */
  belongTo(nodeId: string): void {
    this.#node = ticketNameOf(nodeId)
    for (const edge of this.#byNumber.values()) edge.start = ticketStart(this.#node, edge.number)
  }

  /** Returns the ticket of a request that is being written now. */
  issue(via: string, caller: string | undefined, parent: ParentSource): SignedTicket {
    const edge = this.#byVia.get(via)?.get(caller) ?? this.#add(via, caller)
    const sentMs = this.#env.clock.monotonic()
    return issueTicket(edge.start, { sequence: ++edge.sequence, sentMs, parent }, this.#secret)
  }

  announce({ asker, edges, service }: EdgeQuestion): EdgeAnnouncement {
    const known = edges.slice(0, EDGES_PER_QUESTION_MAX).flatMap((n) => this.#byNumber.get(n) ?? [])
    for (const edge of known) {
      const { services, via } = edge
      const others = this.serversOf(via).filter((nodeId) => nodeId !== asker)
      this.#servers.set(via, [...others, asker].slice(-SERVERS_MAX))
      if (service !== undefined && !services.includes(service))
        edge.services = [...services, service].slice(-SERVERS_MAX)
    }
    return {
      secret: this.#secret,
      edges: known.map(({ caller = null, number, via }) => [number, via, caller]),
    }
  }

  /** Returns the ids of the nodes that may have served a request to this dependency. */
  serversOf(via: string): readonly string[] {
    return this.#servers.get(via) ?? []
  }

  /** Returns which services have served the edges of this process, also if they have ended. */
  served(): ServedEdge[] {
    return this.#byNumber
      .values()
      .flatMap(({ caller, services, via }) => services.map((service) => ({ via, caller, service })))
      .take(EDGES_MAX)
      .toArray()
  }

  get #secret(): string {
    this.#knownSecret ??= this.#derive('secret', 32)
    return this.#knownSecret
  }

  #add(via: string, caller: string | undefined): OwnEdge {
    if (this.#byNumber.size >= EDGES_MAX)
      for (const table of [this.#byNumber, this.#byVia, this.#servers]) table.clear()
    const number = Number.parseInt(this.#derive(`edge ${++this.#added}`, NUMBER_HEX_DIGITS), 16)
    const start = ticketStart(this.#node, number)
    const edge = { number, via, caller, start, sequence: 0, services: [] }
    this.#byNumber.set(edge.number, edge)
    const callers = this.#byVia.get(via) ?? new Map<string | undefined, OwnEdge>()
    this.#byVia.set(via, callers.set(caller, edge))
    return edge
  }

  #derive(purpose: string, hexDigits: number): string {
    // The seed is drawn on first use, so that a simulation without requests draws nothing.
    this.#seed ??= Buffer.from(this.#env.random.bytes(16)).toString('hex')
    return hash('sha256', this.#seed + purpose, 'hex').slice(0, hexDigits)
  }
}
