/**
 * The open links to peers, at most one dialed and one accepted per node id, and the sending of
 * frames over them.
 *
 * The dialed link is preferred: a reference node reads more on a link it accepted. If sending to a
 * peer keeps failing, its circuit breaker stops it for a while; a new link starts with a closed
 * one.
 */
import type { Cancel, Env, LogScope } from '../../base/index.ts'
import {
  CircuitBreaker,
  type CircuitState,
  type Connection,
  logChanges,
  MessageTooLargeError,
  type OutboundObject,
  SendBufferFullError,
} from '../../transport/index.ts'
import { compareCodePoints, errorLine } from '../../wire/index.ts'
import {
  REFERENCE_FRAME_BYTES_HARD_MAX,
  REFERENCE_FRAME_BYTES_MAX,
  SUPERSEDED_LINGER_MS,
} from './constants.ts'

/** An extension of the common protocol that a node may announce. */
export type PeerExtension =
  | 'sync/1'
  | 'swim/1'
  | 'roles/1'
  | 'routes/1'
  | 'bundles/1'
  | 'status/1'
  | 'callers/1'
  | 'backlog/1'
  | 'tokens/1'
  | 'silences/1'
  | 'batches/1'
  | 'hub/1'
  | 'leaf/1'
/**
 * Of every node; `batches/1`, and what a node is towards hubs (`hub/1`, `leaf/1`), come with its
 * settings.
 */
export const PEER_EXTENSIONS: readonly PeerExtension[] = [
  'sync/1',
  'swim/1',
  'roles/1',
  'routes/1',
  'bundles/1',
  'status/1',
  'callers/1',
  'backlog/1',
  'tokens/1',
  'silences/1',
]

export type LinkKind = 'dialed' | 'accepted'

/** One connection whose other side is known. The identity is set once and never changes. */
export interface PeerLink {
  readonly kind: LinkKind
  readonly nodeId: string
  readonly clusterId: string
  /** Empty until the peer has sent it. */
  readonly instanceId: string
  /** Name of the credential the peer presented; only on accepted links. */
  readonly credential: string | undefined
  readonly connection: Connection
  readonly isOpen: boolean
}

/** A link with the state that this room needs. */
export interface OwnedLink extends PeerLink {
  instanceId: string
  /** Replaced or closed: whatever still arrives on it is ignored, its end included. */
  gone: boolean
  /** The last error that the peer answered with: it explains more than the close that follows. */
  complaint: string
  readonly status: ReturnType<typeof newStatusTrack>
}

/** The last STATUS that was sent over a link. */
export function newStatusTrack() {
  return {
    /** Id of the last STATUS whose answer is still to come. */
    awaitedU: '',
    sentAtMs: Number.NEGATIVE_INFINITY,
    /** Digest of the members of the last STATUS whose changes are sent at once. */
    signature: '',
    /**
     * The wall clock less the monotonic one when it was sent, s: another one now means that the
     * wall clock was set.
     */
    clockOffset: 0,
  }
}

/** The state of one peer while it has a link. */
interface PeerState {
  readonly nodeId: string
  clusterId: string
  dialed: OwnedLink | undefined
  accepted: OwnedLink | undefined
  instanceId: string
  extensions: ReadonlySet<string>
  roundTripMs: number | undefined
  lastRoundTripMs: number | undefined
  /** When it was measured last. */
  roundTripAtMs: number | undefined
  readonly breaker: CircuitBreaker
  sent: number
  failed: number
}

/** The links as other rooms see them. */
export interface PeerSender {
  /** Node ids with an open identified link, in order. */
  connected(): readonly string[]
  /** Those of them that announced an extension, in order. */
  connectedWith(extension: PeerExtension): readonly string[]
  isConnected(nodeId: string): boolean
  /** False: no link, too large for the link, closed, or stopped by the breaker. Never throws. */
  send(nodeId: string, frame: OutboundObject): boolean
  has(nodeId: string, extension: PeerExtension): boolean
  /** Size that a frame to the peer should not exceed, bytes. */
  frameBytesMax(nodeId: string): number
  /**
   * Round trip of its link, ms, smoothed where it is measured often; undefined before the first
   * measurement.
   */
  roundTripMs(nodeId: string): number | undefined
  /** What the last answer of the peer took, ms. */
  lastRoundTripMs(nodeId: string): number | undefined
  /**
   * Measures the round trip of its link now, ms; undefined: there is no link, or no answer in time.
   */
  measureRoundTrip(nodeId: string): Promise<number | undefined>
  /**
   * When an answer of the peer last measured it, monotonic; undefined: never, or only pings of the
   * transport did.
   */
  roundTripAtMs(nodeId: string): number | undefined
  /** Unsent bytes for the peer; undefined without a link. */
  bufferedBytes(nodeId: string): number | undefined
  /** Bytes that have arrived over its links, also of messages that are not complete. */
  receivedBytes(nodeId: string): number
  /**
   * Share of the frames for the peer that were sent, 0 to 1; undefined without a link or a frame.
   */
  deliveryRatio(nodeId: string): number | undefined
  clusterOf(nodeId: string): string | undefined
}

/** What gossip and sync need of links. */
export type MeshLinks = Pick<
  PeerSender,
  'clusterOf' | 'connected' | 'connectedWith' | 'frameBytesMax' | 'has' | 'isConnected' | 'send'
>

export interface LinkTableOptions {
  /** Largest frame to any peer except reference nodes that dialed this one, bytes. */
  readonly frameBytesMax: number
  readonly breaker?: {
    readonly failureThreshold?: number
    readonly recoveryTimeoutMs?: number
    readonly successThreshold?: number
  }
  /** Called when the breaker of a peer changes. */
  readonly onBreaker?: ((nodeId: string, state: CircuitState) => void) | undefined
}

/** One peer's links, for the operator. */
export interface LinkView {
  readonly node_url: string
  readonly cluster_id: string
  readonly instance_id: string
  readonly dialed: string | null
  readonly accepted: string | null
  readonly extensions: readonly string[]
  readonly round_trip_ms: number | null
  readonly frames_sent: number
  readonly sends_failed: number
  readonly breaker: CircuitState
}

/** Weight of a new sample, as TCP smooths its round trip (RFC 6298, alpha). */
const ROUND_TRIP_GAIN = 1 / 8
/**
 * Of a shorter one: what took longer before was a busy node, such as one that starts, and not the
 * way.
 */
const SHORTER_GAIN = 1 / 2

/**
 * As a value where the connection takes values, else as text.
 * @throws MessageTooLargeError
 */
export function transmit(connection: Connection, frame: OutboundObject): boolean {
  return connection.sendObject === undefined
    ? connection.send(frame.text, true)
    : connection.sendObject(frame)
}

const NONE: ReadonlySet<string> = new Set()

export class LinkTable implements PeerSender {
  readonly #env: Pick<Env, 'clock' | 'log' | 'timers'>
  readonly #options: LinkTableOptions
  readonly #log: LogScope
  readonly #peers = new Map<string, PeerState>()
  /** Links that were replaced by a newer one and end a little later. */
  readonly #superseded = new Map<OwnedLink, Cancel>()
  /** Node ids in order; undefined after a change. */
  #sorted: readonly string[] | undefined
  readonly #sortedWith = new Map<PeerExtension, readonly string[]>()
  #acceptedCount = 0
  readonly #counters = {
    frames_sent: 0,
    sends_without_link: 0,
    sends_too_large: 0,
    sends_refused_by_breaker: 0,
    sends_failed: 0,
    links_replaced: 0,
  }

  constructor(env: Pick<Env, 'clock' | 'log' | 'timers'>, options: LinkTableOptions) {
    this.#env = env
    this.#options = options
    this.#log = env.log.scope('core.connection')
  }

  // What other rooms see

  connected(): readonly string[] {
    this.#sorted ??= [...this.#peers.keys()].sort(compareCodePoints)
    return this.#sorted
  }

  connectedWith(extension: PeerExtension): readonly string[] {
    let list = this.#sortedWith.get(extension)
    if (list === undefined) {
      list = this.connected().filter((nodeId) => this.has(nodeId, extension))
      this.#sortedWith.set(extension, list)
    }
    return list
  }

  isConnected(nodeId: string): boolean {
    return this.best(nodeId) !== undefined
  }

  send(nodeId: string, frame: OutboundObject): boolean {
    const peer = this.#peers.get(nodeId)
    const link = bestOf(peer)
    if (peer === undefined || link === undefined) {
      this.#counters.sends_without_link++
      return false
    }
    if (!peer.breaker.mayExecute()) {
      this.#counters.sends_refused_by_breaker++
      return false
    }
    try {
      if (isNarrow(peer, link) && exceeds(frame.text, REFERENCE_FRAME_BYTES_HARD_MAX)) {
        const limit = `the ${REFERENCE_FRAME_BYTES_HARD_MAX} bytes it reads on a link it dialed`
        this.#noteTooLarge(nodeId, `larger than ${limit}`)
        return false
      }
      if (transmit(link.connection, frame)) {
        peer.breaker.onSuccess()
        peer.sent++
        this.#counters.frames_sent++
        return true
      }
    } catch (error) {
      // The frame is at fault, not the link.
      if (error instanceof MessageTooLargeError || error instanceof SendBufferFullError) {
        this.#noteTooLarge(nodeId, errorLine(error))
        return false
      }
      this.#log.error(`frame to ${nodeId} not sent: ${errorLine(error)}`, error)
    }
    peer.breaker.onFailure()
    this.#logBreaker(peer, 'send_failed')
    peer.failed++
    this.#counters.sends_failed++
    return false
  }

  #noteTooLarge(nodeId: string, why: string): void {
    this.#counters.sends_too_large++
    this.#log.warn(`frame to ${nodeId} left out: ${why}`)
  }

  has(nodeId: string, extension: PeerExtension): boolean {
    return this.#peers.get(nodeId)?.extensions.has(extension) ?? false
  }

  frameBytesMax(nodeId: string): number {
    const { frameBytesMax } = this.#options
    const peer = this.#peers.get(nodeId)
    const link = bestOf(peer)
    if (peer === undefined || link === undefined || !isNarrow(peer, link)) return frameBytesMax
    return Math.min(REFERENCE_FRAME_BYTES_MAX, frameBytesMax)
  }

  roundTripMs(nodeId: string): number | undefined {
    const peer = this.#peers.get(nodeId)
    return peer && roundTripOf(peer)
  }

  lastRoundTripMs(nodeId: string): number | undefined {
    return this.#peers.get(nodeId)?.lastRoundTripMs
  }

  async measureRoundTrip(nodeId: string): Promise<number | undefined> {
    const connection = this.best(nodeId)?.connection
    const startedMs = this.#env.clock.monotonic()
    try {
      await connection?.ping()
    } catch {
      return undefined
    }
    return connection && this.#env.clock.monotonic() - startedMs
  }

  roundTripAtMs(nodeId: string): number | undefined {
    return this.#peers.get(nodeId)?.roundTripAtMs
  }

  bufferedBytes(nodeId: string): number | undefined {
    return this.best(nodeId)?.connection.bufferedBytes
  }

  receivedBytes(nodeId: string): number {
    const { accepted, dialed } = this.#peers.get(nodeId) ?? {}
    return (accepted?.connection.receivedBytes ?? 0) + (dialed?.connection.receivedBytes ?? 0)
  }

  deliveryRatio(nodeId: string): number | undefined {
    const { failed = 0, sent = 0 } = this.#peers.get(nodeId) ?? {}
    return sent + failed === 0 ? undefined : sent / (sent + failed)
  }

  clusterOf(nodeId: string): string | undefined {
    return this.#peers.get(nodeId)?.clusterId
  }

  // What this room needs

  get(nodeId: string): Readonly<PeerState> | undefined {
    return this.#peers.get(nodeId)
  }

  values(): Iterable<Readonly<PeerState>> {
    return this.#peers.values()
  }

  get acceptedCount(): number {
    return this.#acceptedCount
  }

  /** The link for frames to the peer. */
  best(nodeId: string): OwnedLink | undefined {
    return bestOf(this.#peers.get(nodeId))
  }

  /**
   * Adds a link; one of the same kind is replaced and ends a little later. True when it is the
   * peer's first.
   */
  add(link: OwnedLink): boolean {
    const { nodeId, kind } = link
    const known = this.#peers.get(nodeId)
    const peer = known ?? this.#addPeer(link)
    const old = peer[kind]
    if (old !== undefined) {
      this.#counters.links_replaced++
      const end = (): void => this.#end(old, 'replaced by a newer link')
      this.#superseded.set(old, this.#env.timers.after(SUPERSEDED_LINGER_MS, end))
    } else if (kind === 'accepted') this.#acceptedCount++
    peer[kind] = link
    peer.breaker.reset()
    this.#logBreaker(peer, 'new_link')
    return known === undefined
  }

  #addPeer({ clusterId, instanceId, nodeId }: OwnedLink): PeerState {
    const peer: PeerState = {
      nodeId,
      clusterId,
      dialed: undefined,
      accepted: undefined,
      instanceId,
      extensions: NONE,
      roundTripMs: undefined,
      lastRoundTripMs: undefined,
      roundTripAtMs: undefined,
      breaker: this.#createBreaker(nodeId),
      sent: 0,
      failed: 0,
    }
    this.#peers.set(nodeId, peer)
    this.#listsChanged()
    return peer
  }

  #logBreaker({ breaker, nodeId }: PeerState, event: 'new_link' | 'send_failed'): void {
    const log = this.#env.log.scope('core.transport.circuit_breaker')
    if (log.debugOn) log.debug(`breaker ${nodeId} state=${breaker.state} event=${event}`)
  }

  #createBreaker(nodeId: string): CircuitBreaker {
    const logChange = logChanges(this.#env.log, nodeId)
    return new CircuitBreaker(this.#env.clock, this.#options.breaker, (change) => {
      logChange(change)
      this.#options.onBreaker?.(nodeId, change.to)
    })
  }

  /** Removes a link. True when it was the peer's last; replaced links do not count. */
  remove(link: OwnedLink): boolean {
    const peer = this.#peers.get(link.nodeId)
    link.gone = true
    this.#superseded.get(link)?.()
    this.#superseded.delete(link)
    if (peer?.[link.kind] !== link) return false
    peer[link.kind] = undefined
    if (link.kind === 'accepted') this.#acceptedCount--
    if (peer.dialed !== undefined || peer.accepted !== undefined) return false
    this.#peers.delete(link.nodeId)
    this.#listsChanged()
    return true
  }

  /** Ends the replaced links of a node. */
  endSuperseded(nodeId: string, reason: string): void {
    for (const link of [...this.#superseded.keys()])
      if (link.nodeId === nodeId) this.#end(link, reason)
  }

  #end(link: OwnedLink, reason: string): void {
    this.#superseded.get(link)?.()
    this.#superseded.delete(link)
    link.gone = true
    link.connection.close(1000, reason)
  }

  #listsChanged(): void {
    this.#sorted = undefined
    this.#sortedWith.clear()
  }

  /** Stores what the peer sent about itself. */
  learn(nodeId: string, instanceId: string, extensions: readonly string[]): void {
    const peer = this.#peers.get(nodeId)
    if (peer === undefined) return
    if (instanceId !== '') peer.instanceId = instanceId
    // Nearly every STATUS equals the last one.
    if (sameMembers(peer.extensions, extensions)) return
    peer.extensions = extensions.length === 0 ? NONE : new Set(extensions)
    this.#sortedWith.clear()
  }

  /** A measured round trip, ms. */
  noteRoundTrip(nodeId: string, ms: number): void {
    const peer = this.#peers.get(nodeId)
    if (peer === undefined) return
    const before = peer.roundTripMs
    peer.roundTripAtMs = this.#env.clock.monotonic()
    peer.lastRoundTripMs = ms
    const gain = ms < (before ?? 0) ? SHORTER_GAIN : ROUND_TRIP_GAIN
    peer.roundTripMs = before === undefined ? ms : before + gain * (ms - before)
  }

  /** The linked node that presented this credential. */
  nodeOfCredential(name: string): string | undefined {
    for (const { nodeId, accepted } of this.#peers.values())
      if (accepted?.credential === name && accepted.isOpen) return nodeId
    return undefined
  }

  list(): LinkView[] {
    const peers = [...this.#peers.values()].sort((a, b) => compareCodePoints(a.nodeId, b.nodeId))
    return peers.map((peer) => ({
      node_url: peer.nodeId,
      cluster_id: peer.clusterId,
      instance_id: peer.instanceId,
      dialed: peer.dialed?.connection.remote ?? null,
      accepted: peer.accepted?.connection.remote ?? null,
      extensions: [...peer.extensions],
      round_trip_ms: roundTripOf(peer) ?? null,
      frames_sent: peer.sent,
      sends_failed: peer.failed,
      breaker: peer.breaker.state,
    }))
  }

  snapshot() {
    let dialed = 0
    let reference = 0
    for (const peer of this.#peers.values()) {
      if (peer.dialed !== undefined) dialed++
      if (peer.extensions.size === 0) reference++
    }
    return {
      peers: this.#peers.size,
      dialed,
      accepted: this.#acceptedCount,
      reference_peers: reference,
      ...this.#counters,
    }
  }
}

function bestOf(peer: PeerState | undefined): OwnedLink | undefined {
  if (peer === undefined) return undefined
  if (peer.dialed?.isOpen) return peer.dialed
  return peer.accepted?.isOpen ? peer.accepted : undefined
}

/** Reference nodes cut links they dialed at 1 MiB. */
function isNarrow(peer: PeerState, link: OwnedLink): boolean {
  return link.kind === 'accepted' && peer.extensions.size === 0
}

/**
 * Round trips come from answered statuses and probes. A reference node that dialed this one answers
 * neither: for it, they come from pings.
 */
function roundTripOf({ accepted, dialed, roundTripMs }: PeerState): number | undefined {
  return roundTripMs ?? dialed?.connection.roundTripMs ?? accepted?.connection.roundTripMs
}

/** @param list without repetitions; with them, it counts as different */
function sameMembers(set: ReadonlySet<string>, list: readonly string[]): boolean {
  return set.size === list.length && list.every((item) => set.has(item))
}

/** A character is one to three bytes, so that most texts need no counting. */
function exceeds(text: string, bytes: number): boolean {
  if (text.length > bytes) return true
  return text.length * 3 > bytes && new TextEncoder().encode(text).byteLength > bytes
}
