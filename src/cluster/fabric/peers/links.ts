/**
 * Holds the open links to peers and sends frames over them. Each node id has at most one dialed and
 * one accepted link.
 *
 * The dialed link is preferred, because a node of the Python implementation allows larger frames on
 * a link that it accepted. If sending to a peer keeps failing, its circuit breaker blocks further
 * sends for a while. A new link resets the breaker to closed.
 */
import type { Cancel, Env, LogScope } from '../../../core/base/index.ts'
import {
  CircuitBreaker,
  type CircuitState,
  type Connection,
  logChanges,
  MessageTooLargeError,
  type OutboundObject,
  SendBufferFullError,
} from '../../../core/transport/index.ts'
import {
  compareCodePoints,
  errorLine,
  exceedsBytes,
  type SizeLimit,
} from '../../../core/wire/index.ts'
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
  | 'backlog/2'
  | 'tokens/1'
  | 'silences/1'
  | 'users/1'
  | 'queue-news/1'
  | 'output/1'
  | 'queue-names/1'
  | 'queue-routes/1'
  | 'limits/1'
  | 'batches/1'
  | 'hub/1'
  | 'leaf/1'
/**
 * The extensions that every node announces. `batches/1` and the hub roles (`hub/1`, `leaf/1`)
 * depend on the node's settings.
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
  'backlog/2',
  'tokens/1',
  'silences/1',
  'users/1',
  'queue-news/1',
  'output/1',
  'queue-names/1',
  'queue-routes/1',
  'limits/1',
]

export type LinkKind = 'dialed' | 'accepted'

/** A connection whose peer has been identified. The identity is set once and never changes. */
export interface PeerLink {
  readonly kind: LinkKind
  readonly nodeId: string
  readonly clusterId: string
  /** The peer's instance id, or an empty string until the peer has sent it. */
  readonly instanceId: string
  /** The name of the credential that the peer presented. Set only on accepted links. */
  readonly credential: string | undefined
  readonly connection: Connection
  readonly isOpen: boolean
}

/** A link with the additional state that the `peers` module keeps. */
export interface OwnedLink extends PeerLink {
  instanceId: string
  /**
   * True once the link has been replaced or closed. Anything that still arrives on it is ignored,
   * including its close event.
   */
  gone: boolean
  /**
   * The last error that the peer replied with. It is more informative than the close that follows.
   */
  complaint: string
  readonly status: ReturnType<typeof newStatusTrack>
}

/** Creates the state that tracks the last STATUS sent over a link. */
export function newStatusTrack() {
  return {
    /** The id of the last STATUS, while its reply is outstanding. */
    awaitedU: '',
    sentAtMs: Number.NEGATIVE_INFINITY,
    /** A digest of those fields of the last STATUS whose changes are sent promptly. */
    signature: '',
    /**
     * The wall clock minus the monotonic clock when the STATUS was sent, in seconds. If the
     * difference has changed since, the wall clock was set.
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
  /** The largest frame that the peer reads, if it has said so. */
  readBytesMax: number | undefined
  roundTripMs: number | undefined
  lastRoundTripMs: number | undefined
  /** When the round trip was last measured, in monotonic milliseconds. */
  roundTripAtMs: number | undefined
  readonly breaker: CircuitBreaker
  sent: number
  failed: number
}

/** The interface through which other modules use the links. */
export interface PeerSender {
  /** Returns the sorted ids of the nodes with an open, identified link. */
  connected(): readonly string[]
  /** Returns the sorted ids of the connected nodes that announced an extension. */
  connectedWith(extension: PeerExtension): readonly string[]
  isConnected(nodeId: string): boolean
  /**
   * Sends a frame to a peer. Returns false if there is no open link, the frame is too large for the
   * link, or the circuit breaker is open. Never throws.
   */
  send(nodeId: string, frame: OutboundObject): boolean
  has(nodeId: string, extension: PeerExtension): boolean
  /** Returns the size, in bytes, that a frame to the peer should not exceed. */
  frameBytesMax(nodeId: string): number
  /** Returns that size with the node that sets it, unless it is the fixed one of a Python node. */
  sizeLimit?(nodeId: string): SizeLimit | undefined
  /**
   * Returns the round-trip time of the peer's link in milliseconds, smoothed if it is measured
   * repeatedly. Returns undefined before the first measurement.
   */
  roundTripMs(nodeId: string): number | undefined
  /** Returns the round-trip time of the peer's last reply, in milliseconds. */
  lastRoundTripMs(nodeId: string): number | undefined
  /**
   * Measures the round-trip time of the peer's link now, in milliseconds. Resolves with undefined
   * if there is no link or no reply arrives in time.
   */
  measureRoundTrip(nodeId: string): Promise<number | undefined>
  /**
   * Returns the monotonic time at which a reply from the peer last measured the round trip. Returns
   * undefined if it was never measured, or only by transport pings.
   */
  roundTripAtMs(nodeId: string): number | undefined
  /** Returns the number of unsent bytes for the peer, or undefined if there is no link. */
  bufferedBytes(nodeId: string): number | undefined
  /**
   * Returns the number of bytes received over the peer's links, including those of incomplete
   * messages.
   */
  receivedBytes(nodeId: string): number
  /**
   * Returns the fraction of frames for the peer that were sent successfully, from 0 to 1. Returns
   * undefined if there is no link or no frame has been sent yet.
   */
  deliveryRatio(nodeId: string): number | undefined
  clusterOf(nodeId: string): string | undefined
}

/** The part of `PeerSender` that gossip and sync use. */
export type MeshLinks = Pick<
  PeerSender,
  'clusterOf' | 'connected' | 'connectedWith' | 'frameBytesMax' | 'has' | 'isConnected' | 'send'
>

export interface LinkTableOptions {
  readonly nodeId: string
  /**
   * The largest frame sent to any peer, in bytes. A lower limit applies to nodes of the Python
   * implementation that dialed this node.
   */
  readonly frameBytesMax: number
  /** The size above which every connection of this node refuses a frame by itself. */
  readonly writtenBytesMax: number
  readonly breaker?: {
    readonly failureThreshold?: number
    readonly recoveryTimeoutMs?: number
    readonly successThreshold?: number
  }
  /** Called when a peer's circuit breaker changes state. */
  readonly onBreaker?: ((nodeId: string, state: CircuitState) => void) | undefined
}

/** One peer's links, as shown to the operator. */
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

/**
 * The weight of a new round-trip sample. It is the value that TCP uses for smoothing (alpha in RFC
 * 6298).
 */
const ROUND_TRIP_GAIN = 1 / 8
/**
 * The weight of a sample below the current estimate. It is higher because the earlier, slower
 * samples reflect a busy node, such as one that is starting, rather than the network path.
 */
const SHORTER_GAIN = 1 / 2

/**
 * Sends a frame as an object if the connection accepts objects, and otherwise as text.
 * @throws {MessageTooLargeError} If the frame exceeds the connection's size limit.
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
  /** Links that were replaced by a newer one and will be closed shortly. */
  readonly #superseded = new Map<OwnedLink, Cancel>()
  /** The cached, sorted list of node ids. It is reset to undefined when the peers change. */
  #sorted: readonly string[] | undefined
  readonly #sortedWith = new Map<PeerExtension, readonly string[]>()
  #acceptedCount = 0
  /** See `Peers.onInterrupted`. */
  onInterrupted: ((nodeId: string) => void) | undefined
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

  // Methods for other modules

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
      if (
        hasPythonFrameLimit(peer, link) &&
        exceedsBytes(frame.text, REFERENCE_FRAME_BYTES_HARD_MAX)
      ) {
        const limit = `the ${REFERENCE_FRAME_BYTES_HARD_MAX} bytes it reads on a link it dialed`
        this.#noteTooLarge(nodeId, `larger than ${limit}`)
        return false
      }
      // The peer would close the link, and so fail everything else that is on its way.
      const { readBytesMax = Number.POSITIVE_INFINITY } = peer
      if (readBytesMax < this.#options.writtenBytesMax && exceedsBytes(frame.text, readBytesMax)) {
        this.#noteTooLarge(nodeId, `larger than its peer_message_bytes_max of ${readBytesMax}`)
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
    if (peer === undefined || link === undefined) return frameBytesMax
    const ofPeer = hasPythonFrameLimit(peer, link) ? REFERENCE_FRAME_BYTES_MAX : peer.readBytesMax
    return Math.min(ofPeer ?? frameBytesMax, frameBytesMax)
  }

  sizeLimit(nodeId: string): SizeLimit | undefined {
    const bytesMax = this.frameBytesMax(nodeId)
    if (bytesMax === this.#peers.get(nodeId)?.readBytesMax) return { node: nodeId, bytesMax }
    const isOwn = bytesMax === this.#options.frameBytesMax && this.isConnected(nodeId)
    return isOwn ? { node: this.#options.nodeId, bytesMax } : undefined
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

  // Methods used within the `peers` module

  get(nodeId: string): Readonly<PeerState> | undefined {
    return this.#peers.get(nodeId)
  }

  values(): Iterable<Readonly<PeerState>> {
    return this.#peers.values()
  }

  get acceptedCount(): number {
    return this.#acceptedCount
  }

  /** Returns the link over which frames are sent to the peer. */
  best(nodeId: string): OwnedLink | undefined {
    return bestOf(this.#peers.get(nodeId))
  }

  /**
   * Adds a link. An existing link of the same kind is replaced and closed shortly afterwards.
   * Returns true if this is the peer's first link.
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
    if (old !== undefined) this.onInterrupted?.(nodeId)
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
      readBytesMax: undefined,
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

  /**
   * Removes a link. Returns true if it was the peer's last one, not counting links that have been
   * replaced.
   */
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

  /** Closes a node's replaced links immediately. */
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

  /** Stores the instance id and extensions that a peer announced. */
  learn(nodeId: string, instanceId: string, extensions: readonly string[]): void {
    const peer = this.#peers.get(nodeId)
    if (peer === undefined) return
    if (instanceId !== '') peer.instanceId = instanceId
    // Nearly every STATUS announces the same extensions as the previous one.
    if (sameMembers(peer.extensions, extensions)) return
    peer.extensions = extensions.length === 0 ? NONE : new Set(extensions)
    this.#sortedWith.clear()
  }

  learnLimit(nodeId: string, readBytesMax: number): void {
    const peer = this.#peers.get(nodeId)
    if (peer !== undefined && readBytesMax >= 1) peer.readBytesMax = readBytesMax
  }

  /** Records a measured round-trip time, in milliseconds. */
  noteRoundTrip(nodeId: string, ms: number): void {
    const peer = this.#peers.get(nodeId)
    if (peer === undefined) return
    const before = peer.roundTripMs
    peer.roundTripAtMs = this.#env.clock.monotonic()
    peer.lastRoundTripMs = ms
    const gain = ms < (before ?? 0) ? SHORTER_GAIN : ROUND_TRIP_GAIN
    peer.roundTripMs = before === undefined ? ms : before + gain * (ms - before)
  }

  /** Returns the id of the linked node that presented this credential. */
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

/**
 * Returns true if a link has a 1 MiB frame limit, which nodes of the Python implementation enforce
 * on links that they dialed.
 */
function hasPythonFrameLimit(peer: PeerState, link: OwnedLink): boolean {
  return link.kind === 'accepted' && peer.extensions.size === 0
}

/**
 * Returns a peer's round-trip time, which normally comes from replies to statuses and probes. A
 * node of the Python implementation that dialed this node answers neither, so transport pings are
 * used for it.
 */
function roundTripOf({ accepted, dialed, roundTripMs }: PeerState): number | undefined {
  return roundTripMs ?? dialed?.connection.roundTripMs ?? accepted?.connection.roundTripMs
}

/**
 * Returns true if a set and a list have the same members.
 * @param list A list without duplicates. A list that has duplicates counts as different.
 */
function sameMembers(set: ReadonlySet<string>, list: readonly string[]): boolean {
  return set.size === list.length && list.every((item) => set.has(item))
}
