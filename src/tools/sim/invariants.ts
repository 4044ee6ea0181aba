/**
 * The conditions that must hold at every moment of a run, regardless of the faults. They are
 * checked from outside the nodes, using the nodes' views and the frames sent between them.
 *
 * Deadlines for when a node must know something take faults into account: time only counts while
 * the network is calm, meaning that there are no cuts, partitions or stalls.
 */

import { NODE_STOPPING } from '../../core/wire/index.ts'
import type { Fabric } from './fabric-api.ts'
import { functionKey } from './node-view.ts'
import { simUrl } from './sim-fabric.ts'

/**
 * How long a node may keep listing a peer that said goodbye (`stopped`) or whose connections broke
 * (`crashed`), in milliseconds of calm time. This applies to nodes that were already running when
 * the peer departed.
 */
const GONE_LISTED_MS = { stopped: 3_000, crashed: 8_000 } as const
/**
 * How long a node may keep listing a peer that vanished silently. Another node must probe the peer,
 * others must confirm the suspicion, the suspicion timeout must pass (5 s for each factor of ten in
 * the number of nodes), and the result must spread. This limit also applies to nodes that start
 * after the departure, because they may learn of the departed peer from a node that was cut off.
 */
const SILENT_LISTED_MS = { least: 15_000, perDecade: 11_500 }
/**
 * The extra time allowed after a network cut. A node that lost contact with many peers lowers its
 * own health score (Lifeguard's local health), and probes more slowly until the same number of its
 * probes have been answered again. Seed 651 with 20 nodes needs one second of this allowance.
 */
const CUT_LISTED_MS = 5_000
/**
 * How long a node may keep listing a peer that vanished before it was well connected, or when few
 * nodes are left. In these cases so few nodes can probe the peer that none confirms the suspicion.
 * The peer is only removed when the full suspicion timeout has passed or the lease on its entries
 * expires (30 s with the explorer's settings).
 */
const BRIEF_LISTED_MS = 33_000
/**
 * With this many live nodes or fewer, a suspicion may get no confirmations: one node raises it,
 * another may be slow itself, and a third may have just started.
 */
const FEW_NODES = 4
/** A node that has run for less than this time is connected to few nodes besides its seeds. */
const BRIEF_MS = 5_000
/** The time allowed for a function in a node's registry to appear in its own catalog. */
const OWN_ENTRY_MISSING_MS = 3_000
/**
 * The number of nodes examined in one check. A check costs more than the node's own work, and no
 * invariant here has a deadline as short as a second.
 */
const NODES_PER_CHECK = 5

export type Departure = keyof typeof GONE_LISTED_MS | 'silent' | 'brief'

interface GoneNode {
  readonly how: Departure
  readonly sinceMs: number
  readonly inCut: boolean
}

export class Invariants {
  readonly #fabric: Fabric
  readonly #gone = new Map<string, GoneNode>()
  /**
   * When a node was first seen listing a departed peer. The key is the viewer's id and the peer's
   * id, separated by a space.
   */
  readonly #listedSince = new Map<string, number>()
  readonly #missingSince = new Map<string, number>()
  /** When each node was last restarted. */
  readonly #startedMs = new Map<string, number>()
  #calmFromMs = 0
  #cut = false
  /** The number of checks that it takes to cover every node once. */
  readonly #turns: number
  #turn = 0
  readonly #listedMaxMs: Readonly<Record<Departure, number>>

  /** Violations are reported as faults of the fabric. */
  constructor(fabric: Fabric) {
    this.#fabric = fabric
    this.#turns = Math.max(4, Math.ceil(fabric.size / NODES_PER_CHECK))
    this.#listedMaxMs = {
      ...GONE_LISTED_MS,
      silent: Math.max(
        SILENT_LISTED_MS.least,
        SILENT_LISTED_MS.perDecade * Math.log10(fabric.size),
      ),
      brief: BRIEF_LISTED_MS,
    }
    watchFrames(fabric)
  }

  /**
   * Records that the network is disturbed, either for `forMs` or, by default, until `calmed` is
   * called.
   */
  disturbed(forMs?: number): void {
    if (forMs === undefined) this.#cut = true
    else this.#calmFromMs = Math.max(this.#calmFromMs, this.#fabric.nowMs + forMs)
  }

  /** Records that all cuts and partitions have been repaired. */
  calmed(): void {
    this.#cut = false
    this.#calmFromMs = Math.max(this.#calmFromMs, this.#fabric.nowMs)
  }

  departed(index: number, how: Departure): void {
    // If a cut or a stalled node may have blocked the news of the departure, treat the departure as
    // silent.
    const isHeard = !this.#cut && this.#calmFromMs <= this.#fabric.nowMs
    const id = simUrl(index)
    const unheard =
      this.#fabric.nowMs - (this.#startedMs.get(id) ?? 0) < BRIEF_MS ? 'brief' : 'silent'
    this.#gone.set(id, {
      how: isHeard && how !== 'silent' ? how : unheard,
      sinceMs: this.#fabric.nowMs,
      inCut: this.#cut,
    })
  }

  returned(index: number): void {
    const id = simUrl(index)
    this.#gone.delete(id)
    this.#startedMs.set(id, this.#fabric.nowMs)
    for (const since of [this.#listedSince, this.#missingSince])
      for (const key of since.keys()) if (key.split(' ').includes(id)) since.delete(key)
  }

  /** Checks a subset of the nodes. Subsequent calls check the others. */
  check(): void {
    this.#turn = (this.#turn + 1) % this.#turns
    for (const index of this.#fabric.live) {
      if (index % this.#turns !== this.#turn) continue
      const own = simUrl(index)
      const view = this.#fabric.view(index, (nodeId) => nodeId === own)
      if (view === undefined) continue
      this.#checkListing(view.node_id, view.peers)
      this.#checkOwnEntries(view.node_id, view.functions, view.catalog)
    }
  }

  #checkListing(viewer: string, peers: readonly string[]): void {
    for (const peer of peers) {
      if (peer === viewer) this.#fabric.fault('self_listed', viewer, 'lists itself among its peers')
      const departure = this.#gone.get(peer)
      if (departure === undefined) this.#listedSince.delete(`${viewer} ${peer}`)
      else this.#checkDeparted(viewer, peer, departure)
    }
    for (const id of this.#gone.keys())
      if (!peers.includes(id)) this.#listedSince.delete(`${viewer} ${id}`)
  }

  /**
   * Checks how long a node has been listing a departed peer. The limit depends on how the node
   * could have noticed the departure.
   */
  #checkDeparted(viewer: string, peer: string, departure: GoneNode): void {
    const { nowMs } = this.#fabric
    const key = `${viewer} ${peer}`
    const sinceMs = this.#listedSince.get(key) ?? nowMs
    this.#listedSince.set(key, sinceMs)
    if (this.#cut) return
    const listedMs = nowMs - Math.max(sinceMs, this.#calmFromMs)
    const startedLater = (this.#startedMs.get(viewer) ?? 0) > departure.sinceMs
    const how = startedLater ? 'silent' : departure.how
    const maxMs =
      this.#listedMaxMs[how === 'silent' && this.#fabric.live.length <= FEW_NODES ? 'brief' : how]
    if (listedMs > maxMs + (departure.inCut ? CUT_LISTED_MS : 0))
      this.#fabric.fault(
        'departed_listed',
        viewer,
        `still lists ${peer}, which ${departure.how} ${seconds(nowMs - departure.sinceMs)} ago`,
      )
  }

  #checkOwnEntries(
    viewer: string,
    functions: readonly string[],
    catalog: ReadonlyMap<string, readonly string[]>,
  ): void {
    const own = new Set(catalog.get(viewer))
    for (const name of functions) {
      const key = `${viewer} ${name}`
      if (own.has(functionKey(name))) {
        this.#missingSince.delete(key)
        continue
      }
      const sinceMs = this.#missingSince.get(key) ?? this.#fabric.nowMs
      this.#missingSince.set(key, sinceMs)
      if (this.#fabric.nowMs - Math.max(sinceMs, this.#calmFromMs) > OWN_ENTRY_MISSING_MS)
        this.#fabric.fault(
          'own_entry_lost',
          viewer,
          `its function ${name} is missing from its own catalog`,
        )
    }
  }
}

interface SeenHeaders {
  readonly routing_path?: readonly string[]
  readonly hop_budget?: number | null
}

/**
 * Checks that no message visits a node twice, that no message exceeds its hop budget, and that no
 * request is answered twice.
 */
function watchFrames(fabric: Fabric): void {
  /** The replies seen so far, keyed by client and request id. The oldest entries are evicted. */
  const answered = new Set<string>()

  function checkAnswer(from: string, client: string, text: string): void {
    const request = answerOf(text)
    if (request === undefined) return
    const key = `${client} ${request}`
    if (answered.has(key))
      fabric.fault('answered_twice', from, `answers ${request} of ${client} again`)
    answered.add(key)
    if (answered.size > 10_000) answered.delete(answered.keys().next().value as string)
  }

  fabric.network.tap((from, to, body) => {
    if (!to.name.startsWith('c')) checkRoute(fabric, from.name, to.name, body)
    else if (typeof body === 'string') checkAnswer(from.name, to.name, body)
  })
}

function checkRoute(fabric: Fabric, from: string, to: string, body: string | object): void {
  const headers = typeof body === 'string' ? headersOfText(body) : headersOf(body)
  const path = headers?.routing_path
  if (path === undefined) return
  if (new Set(path).size < path.length)
    fabric.fault(
      'routing_loop',
      from,
      `sends a message with the looping path ${path.join(' > ')} to ${to}`,
    )
  const budget = headers?.hop_budget
  if (typeof budget === 'number' && path.length - 1 > budget)
    fabric.fault(
      'hop_budget_exceeded',
      from,
      `sends a message of ${path.length} hops to ${to}; its budget is ${budget}`,
    )
}

/** Returns the request id in an RPC reply. In a reply, the id is followed only by null members. */
function answerOf(text: string): string | undefined {
  // A stopping node has not begun a call that it refuses, so the client sends that call again.
  if (!text.startsWith('{"r":') || text.includes(NODE_STOPPING)) return undefined
  const at = text.lastIndexOf('"u":"')
  return at < 0 ? undefined : text.slice(at + 5, text.indexOf('"', at + 5))
}

function headersOf(frame: object): SeenHeaders | undefined {
  const { payload, role } = frame as { role?: unknown; payload?: { headers?: SeenHeaders } }
  return role === 'fabric-message' || role === 'fabric-bundle' ? payload?.headers : undefined
}

function headersOfText(text: string): SeenHeaders | undefined {
  return /^\{"role":"fabric-(?:message|bundle)"/.test(text)
    ? headersOf(JSON.parse(text) as object)
    : undefined
}

function seconds(ms: number): string {
  return `${(ms / 1000).toFixed(1)} s`
}
