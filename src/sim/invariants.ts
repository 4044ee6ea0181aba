/**
 * Conditions that must hold at every moment of a run, whatever the faults. They are checked from
 * outside, on views of the nodes and on the frames between them.
 *
 * Limits on *when* something must be known allow for faults: time counts only while the network is
 * calm, without cuts, partitions and stalls.
 */
import { functionKey } from './node-view.ts'
import type { Fabric } from './sim-fabric.ts'
import { simUrl } from './sim-fabric.ts'

/**
 * Calm time after which no older node may list a departed one, ms, if it said goodbye or a link
 * broke.
 */
const GONE_LISTED_MS = { stopped: 3_000, crashed: 8_000 } as const
/**
 * The same for nodes that vanished silently: another node must probe them, others must confirm, the
 * suspicion lasts as long as the size of the fabric requires (5 s a decade of nodes), and the news
 * must spread. Also for nodes that start after a departure: they may learn of the departed node
 * from one that was cut off.
 */
const SILENT_LISTED_MS = { least: 15_000, perDecade: 11_500 }
/**
 * Additional time after a cut of the network: nodes that lost sight of many others doubt themselves
 * (Lifeguard's local health), and probe more slowly until as many of their probes are answered
 * again. Seed 651 of 20 nodes needs one second of it.
 */
const CUT_LISTED_MS = 5_000
/**
 * The same for nodes that vanished before they were well linked, or where few are left. Then so few
 * can probe them that none confirms, and the suspicion takes its full time, or the lease of their
 * entries ends (30 s by the explorer's settings).
 */
const BRIEF_LISTED_MS = 33_000
/**
 * With at most this many nodes left, a suspicion lacks confirmations: one node suspects, one may be
 * slow itself, and one has just started.
 */
const FEW_NODES = 4
/** A node that has run for less than this has links to little more than its seeds, ms. */
const BRIEF_MS = 5_000
/** Time for a node's own catalog to follow its registry, ms. */
const OWN_ENTRY_MISSING_MS = 3_000
/**
 * Nodes checked at once: a check costs more than the node's own work, and nothing here is decided
 * within a second.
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
  /** Since when a node lists one that is gone: `viewer gone`. */
  readonly #listedSince = new Map<string, number>()
  readonly #missingSince = new Map<string, number>()
  /** When a node was started again. */
  readonly #startedMs = new Map<string, number>()
  #calmFromMs = 0
  #cut = false
  /** In how many checks every node has its turn. */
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

  /** Reports that the network is disturbed from now on, or for this long. */
  disturbed(forMs?: number): void {
    if (forMs === undefined) this.#cut = true
    else this.#calmFromMs = Math.max(this.#calmFromMs, this.#fabric.nowMs + forMs)
  }

  /** Reports that no cut or partition is left. */
  calmed(): void {
    this.#cut = false
    this.#calmFromMs = Math.max(this.#calmFromMs, this.#fabric.nowMs)
  }

  departed(index: number, how: Departure): void {
    // A message that a cut or a hanging node stopped counts as not sent.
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

  /** Checks some of the nodes now, and the others in the next calls. */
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

  /** A node lists one that is gone: for how long it may depends on what it could notice. */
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
 * No message reaches a node twice, none takes more hops than it may, and no request is answered
 * twice.
 */
function watchFrames(fabric: Fabric): void {
  /** Seen answers, by client and request; the oldest are dropped. */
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
    fabric.fault('routing_loop', from, `sends a message on its way ${path.join(' > ')} to ${to}`)
  const budget = headers?.hop_budget
  if (typeof budget === 'number' && path.length - 1 > budget)
    fabric.fault(
      'hop_budget_exceeded',
      from,
      `sends a message of ${path.length} hops to ${to}; its budget is ${budget}`,
    )
}

/** The request that an rpc answer belongs to. Only null members follow it in an answer. */
function answerOf(text: string): string | undefined {
  if (!text.startsWith('{"r":')) return undefined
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
