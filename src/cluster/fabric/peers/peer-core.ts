/**
 * The logic shared by accepted and dialed links: registering them, processing peers' statuses,
 * dispatching their frames, and removing the links again. The rest of the `peers` module builds on
 * this state.
 */
import type { Env } from '../../../core/base/index.ts'
import { logOncePer, type OncePer } from '../../../core/telemetry/index.ts'
import type { CloseInfo, Connection, OutboundObject } from '../../../core/transport/index.ts'
import {
  errorLine,
  type Frame,
  type GoodbyeBody,
  type OutboundFrame,
  type StatusBody,
} from '../../../core/wire/index.ts'
import { Admission } from './admission.ts'
import { ConnectionEvents, type LostWhy } from './connection-events.ts'
import { ALIASES_MAX } from './constants.ts'
import { createDepartures, type Departures } from './departures.ts'
import { Directory } from './directory.ts'
import {
  LinkTable,
  newStatusTrack,
  type OwnedLink,
  PEER_EXTENSIONS,
  type PeerLink,
  transmit,
} from './links.ts'
import type { PeersDeps, PeersOptions } from './ports.ts'
import {
  clockOffsetOf,
  type ServerFrameValue,
  type StatusIdentity,
  statusBody,
  statusFrame,
  statusSignature,
} from './status-frame.ts'
import { StatusTable } from './status-table.ts'

type StatusFrame = OutboundFrame<ServerFrameValue<StatusBody>>

export class PeerCore {
  readonly env: Env
  readonly deps: PeersDeps
  readonly options: PeersOptions
  readonly links: LinkTable
  readonly statuses: StatusTable
  readonly directory: Directory
  readonly departures: Departures
  readonly admission: Admission
  readonly events: ConnectionEvents
  readonly oncePerPeer: OncePer
  /** Counters, under the names by which they are published. */
  readonly counters = {
    statuses_received: 0,
    statuses_sent: 0,
    /**
     * The number of STATUS frames that named a different node than the one their link belongs to.
     */
    rebinds_refused: 0,
    statuses_invalid: 0,
    /**
     * The number of gossip, fabric and consensus frames refused because their connection had no
     * known sender.
     */
    fabric_frames_refused: 0,
    frames_dispatched: 0,
    frames_unknown_role: 0,
    frames_malformed: 0,
    handler_failures: 0,
    dials: 0,
    dials_linked: 0,
    dials_duplicate: 0,
    dials_refused: 0,
    early_frames_dropped: 0,
  }
  /** Counts of the frames received on dialed links. Every STATUS reports them. */
  readonly traffic = {
    messages_processed: 0,
    /** The number of acknowledgements received, which no caller waits for. */
    rpc_responses_skipped: 0,
    server_messages: 0,
    /** The number of other frames, such as gossip, calls and publications. */
    other_messages: 0,
  }
  readonly #identity: StatusIdentity
  readonly #frameBytes: StatusBody['frame_bytes']
  /** Maps the alternative URLs under which nodes are dialed to their node ids. */
  readonly #aliases = new Map<string, string>()

  constructor(deps: PeersDeps, options: PeersOptions) {
    const { env, self } = deps
    const { clock, log } = env
    this.env = env
    this.deps = deps
    this.options = options
    this.#identity = { ...self, extensions: options.extensions ?? PEER_EXTENSIONS }
    const { frameBytesMax = Number.POSITIVE_INFINITY, writtenBytesMax = frameBytesMax } = options
    const limits = { nodeId: self.nodeId, frameBytesMax, writtenBytesMax }
    this.links = new LinkTable(env, { ...options, ...limits })
    const isLimited = Number.isFinite(writtenBytesMax) && this.#identity.extensions.length > 0
    this.#frameBytes = isLimited ? { read: frameBytesMax, written: writtenBytesMax } : undefined
    this.directory = new Directory({
      nodeId: self.nodeId,
      isConnected: (nodeId) => this.links.isConnected(nodeId),
      log: log.scope('fabric.peer_directory'),
    })
    this.statuses = new StatusTable({
      clock,
      isListed: (nodeId) => this.links.get(nodeId) !== undefined || this.directory.has(nodeId),
    })
    this.directory.onRemoved((nodeId) => this.statuses.release(nodeId))
    this.departures = createDepartures(clock, options.goodbyeGraceSeconds, log.scope('goodbye'))
    this.oncePerPeer = logOncePer({ clock, intervalMs: 60_000 })
    this.admission = new Admission(deps, options, this.departures, this.oncePerPeer)
    this.events = new ConnectionEvents({
      clock,
      log: log.scope('connection.events'),
      nodeId: self.nodeId,
    })
  }

  addAlias(alias: string, nodeId: string): void {
    this.#aliases.delete(alias)
    this.#aliases.set(alias, nodeId)
    if (this.#aliases.size > ALIASES_MAX)
      this.#aliases.delete(this.#aliases.keys().next().value as string)
  }

  /** Returns the node id behind a dialed URL, or the URL itself while the id is unknown. */
  resolve(url: string): string {
    return this.#aliases.get(url) ?? url
  }

  get aliasCount(): number {
    return this.#aliases.size
  }

  /** Sends a frame. Returns false if it cannot be sent, and never throws. */
  deliver(connection: Connection, frame: OutboundObject): boolean {
    try {
      return transmit(connection, frame)
    } catch (error) {
      this.oncePerPeer.log(`send ${connection.remote}`, (more) =>
        this.env.log
          .scope('core.connection')
          .warn(`frame to ${connection.remote} left out: ${errorLine(error)}${more}`),
      )
      return false
    }
  }

  ownStatus(more?: Pick<StatusBody, 'frame_bytes'>): StatusFrame {
    const body = statusBody(
      this.#identity,
      this.deps.local,
      Math.max(1, this.directory.size),
      { ...this.traffic },
      this.env.clock.wall(),
    )
    return statusFrame(this.env, { ...body, ...more })
  }

  /** Answers the first STATUS of a dialer. One with extensions also learns this node's limit. */
  greet(link: OwnedLink, { extensions = [] }: StatusBody): void {
    const sizes = extensions.length > 0 ? this.#frameBytes : undefined
    this.sendStatus(link, this.ownStatus(sizes && { frame_bytes: sizes }))
  }

  /**
   * A dialer does not know yet whether a Python node will answer, so its first STATUS has no limit.
   * It sends another if the peer could write more than it reads.
   */
  announceLimit(link: OwnedLink, { frame_bytes: ofPeer }: StatusBody): void {
    const own = this.#frameBytes
    if (own !== undefined && ofPeer !== undefined && ofPeer.written > own.read)
      this.sendStatus(link, this.ownStatus({ frame_bytes: own }))
  }

  /** Without the catalog, the peer could not ask this node why it lacks its functions. */
  reportOmittedCatalog(nodeId: string): void {
    const [link, own] = [this.links.best(nodeId), this.#frameBytes]
    if (link !== undefined && own !== undefined)
      this.sendStatus(link, this.ownStatus({ frame_bytes: { ...own, omits_catalog: true } }))
  }

  sendStatus(
    { connection, status }: Pick<OwnedLink, 'connection' | 'status'>,
    frame: StatusFrame = this.ownStatus(),
  ): boolean {
    if (!this.deliver(connection, frame)) return false
    status.awaitedU = frame.value.u
    status.sentAtMs = this.env.clock.monotonic()
    status.signature = statusSignature(this.deps.local)
    status.clockOffset = clockOffsetOf(this.env.clock)
    this.counters.statuses_sent++
    return true
  }

  /**
   * Adds a link whose peer has been identified by its first STATUS, replacing any link of the same
   * kind. If the peer is a new process, the links to the old process are dropped first.
   * @returns True if this is the peer's first link.
   */
  register(link: OwnedLink): boolean {
    const { nodeId, instanceId } = link
    const before = this.links.get(nodeId)?.instanceId ?? ''
    if (before !== '' && instanceId !== '' && before !== instanceId)
      this.drop(nodeId, 'restarted', 'another process answers for the url')
    return this.links.add(link)
  }

  /**
   * Notifies the observers of a peer's first link. Call it last, because observers immediately send
   * on the link.
   */
  established({ nodeId, clusterId, instanceId, kind }: OwnedLink): void {
    this.events.publish({
      type: 'connection_established',
      node_url: nodeId,
      cluster_id: clusterId,
      instance_id: instanceId,
      link: kind,
    })
  }

  /**
   * Returns true if a later STATUS names a different node, cluster or process than the one that the
   * link belongs to.
   */
  isRebind(link: OwnedLink, body: StatusBody): boolean {
    const instanceId = body.instance_id ?? ''
    const isOtherProcess =
      instanceId !== '' && link.instanceId !== '' && instanceId !== link.instanceId
    const isRebind =
      body.server_url !== link.nodeId || body.cluster_id !== link.clusterId || isOtherProcess
    if (isRebind) this.counters.rebinds_refused++
    return isRebind
  }

  /** Processes a STATUS that a peer sent over its link. */
  receiveStatus(link: OwnedLink, body: StatusBody): void {
    const { nodeId } = link
    this.counters.statuses_received++
    const previous = this.statuses.instanceOf(nodeId)
    const { status, restarted } = this.statuses.set(body)
    if (link.instanceId === '') link.instanceId = status.instance_id
    this.links.learn(nodeId, status.instance_id, status.extensions)
    if (body.frame_bytes !== undefined) this.links.learnLimit(nodeId, body.frame_bytes.read)
    if (body.frame_bytes?.omits_catalog) this.options.onCatalogOmitted?.(nodeId)
    if (restarted) {
      this.events.publish({
        type: 'instance_restarted',
        node_url: nodeId,
        instance_id: status.instance_id,
        previous_instance_id: previous ?? '',
      })
    }
  }

  /** Passes a frame to the handler of its role. Returns false if the role is not served. */
  dispatch(link: OwnedLink, frame: Frame, text: string | undefined): boolean {
    const handler = typeof frame.role === 'string' ? this.deps.handlers.get(frame.role) : undefined
    if (handler === undefined) {
      this.counters.frames_unknown_role++
      return false
    }
    this.counters.frames_dispatched++
    try {
      handler(link.nodeId, frame, text, link)
    } catch (error) {
      this.counters.handler_failures++
      const line = `frame not handled peer=${link.nodeId} role=${String(frame.role)}: ${errorLine(error)}`
      this.oncePerPeer.log(`handler ${link.nodeId}`, (more) =>
        this.env.log.scope('server').error(line + more, error),
      )
    }
    return true
  }

  /** Handles the end of a link's connection that this node did not close itself. */
  closed(link: OwnedLink, { code, error, reason }: CloseInfo): void {
    if (link.gone) return
    const why = link.complaint || reason || (error === undefined ? '' : errorLine(error))
    if (this.links.remove(link)) this.#lost(link, 'closed', code, why)
    else this.links.onInterrupted?.(link.nodeId)
  }

  /** Closes every link to a node. */
  drop(nodeId: string, why: LostWhy, reason: string, goodbye?: GoodbyeBody['reason']): void {
    this.links.endSuperseded(nodeId, reason)
    const peer = this.links.get(nodeId)
    if (peer === undefined) return
    for (const link of [peer.accepted, peer.dialed]) {
      if (link === undefined) continue
      const isLast = this.links.remove(link)
      link.connection.close(1000, reason)
      if (isLast) this.#lost(link, why, 1000, reason, goodbye)
    }
  }

  /** Handles the removal of the last link to a node. */
  #lost(
    link: OwnedLink,
    why: LostWhy,
    code: number,
    reason: string,
    goodbye?: GoodbyeBody['reason'],
  ): void {
    const { nodeId, clusterId, kind } = link
    this.statuses.markDisconnected(nodeId, clusterId)
    this.directory.dropLapsed(nodeId)
    this.statuses.release(nodeId)
    this.events.publish({
      type: 'connection_lost',
      node_url: nodeId,
      cluster_id: clusterId,
      link: kind,
      why,
      code,
      reason,
      ...(goodbye !== undefined && { goodbye }),
    })
  }
}

/** Creates a link that is not in the link table yet. */
export function newLink(
  connection: Connection,
  identity: Pick<PeerLink, 'kind' | 'nodeId' | 'clusterId' | 'instanceId' | 'credential'>,
  status: OwnedLink['status'] = newStatusTrack(),
): OwnedLink {
  return {
    ...identity,
    connection,
    get isOpen() {
      return connection.isOpen && !this.gone
    },
    gone: false,
    complaint: '',
    status,
  }
}
