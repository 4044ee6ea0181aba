/**
 * Handles the connections that this node dialed. This node sends its STATUS first, and the
 * connection becomes a link once the peer's own STATUS has identified the peer. A refusal arrives
 * as an error reply followed by a close, and is reported as a failed dial with that reason. This
 * side never replies to a `server` frame, because the peer would mistake the reply for an unknown
 * request.
 */
import type { Cancel } from '../../../core/base/index.ts'
import type { CloseInfo, Connection } from '../../../core/transport/index.ts'
import {
  errorLine,
  type Frame,
  FrameError,
  type GoodbyeBody,
  glanceAtFrame,
  type StatusBody,
  serverFrame,
  TEMPORARY_REFUSAL_TEXTS,
} from '../../../core/wire/index.ts'
import { EARLY_FRAMES_MAX, IDENTIFY_TIMEOUT_MS } from './constants.ts'
import { type DialRefusal, DialRefused } from './dial-refused.ts'
import type { Goodbyes } from './goodbyes.ts'
import { newStatusTrack, type OwnedLink, type PeerLink } from './links.ts'
import { newLink, type PeerCore } from './peer-core.ts'
import type { RefusalReason } from './ports.ts'

/** The maximum length of the text kept from a peer's error reply. */
const ERROR_TEXT_MAX = 300

const DIAL_REFUSALS: Readonly<Record<RefusalReason, DialRefusal>> = {
  departed: 'departed',
  federation: 'refused_by_federation',
  self: 'self',
  own_id_in_use: 'own_id_in_use',
  identity_required: 'refused_by_federation',
  identity_in_use: 'refused_by_federation',
  invalid_id: 'invalid_status',
  outdated_release: 'outdated_release',
  too_many_peers: 'refused_by_federation',
  rate_limited: 'refused_by_federation',
  stopping: 'stopping',
}

/** A connection that this node opened, both before and after it becomes a link. */
export class DialedConnection {
  readonly #core: PeerCore
  readonly #goodbyes: Goodbyes
  readonly #connection: Connection
  readonly #expectedNodeId: string
  readonly #context: string
  readonly #status = newStatusTrack()
  #link: OwnedLink | undefined
  /**
   * Frames, such as gossip, that arrived before the peer's status. They are held until the status
   * arrives.
   */
  #early: { readonly frame: Frame; readonly text: string | undefined }[] = []
  #isSettled = false
  #cancelTimeout: Cancel = () => {}
  #resolve: (link: PeerLink) => void = () => {}
  #reject: (error: DialRefused) => void = () => {}

  /**
   * @param expectedNodeId The node that was dialed. If the peer identifies itself with another id,
   *   it is stored under that id, and this one becomes an alias.
   * @param context The purpose of the dial, for the log.
   */
  constructor(
    core: PeerCore,
    goodbyes: Goodbyes,
    connection: Connection,
    expectedNodeId: string,
    context: string,
  ) {
    this.#core = core
    this.#goodbyes = goodbyes
    this.#connection = connection
    this.#expectedNodeId = expectedNodeId
    this.#context = context
  }

  /**
   * Sends this node's STATUS, and resolves once the peer's STATUS has identified the peer. Rejects
   * with `DialRefused` if the connection does not become a link.
   * @returns The link. It replaces any link that was dialed to the same node under another name.
   */
  open(): Promise<PeerLink> {
    this.#core.counters.dials++
    return new Promise((resolve, reject) => {
      this.#resolve = resolve
      this.#reject = reject
      const fail = (): void => this.#fail('timeout', `${IDENTIFY_TIMEOUT_MS} ms`)
      this.#cancelTimeout = this.#core.env.timers.after(IDENTIFY_TIMEOUT_MS, fail)
      this.#connection.attach({
        message: (text) => this.#receiveText(text),
        object: (value) => this.#receive(value as Frame, undefined),
        malformed: (error) => this.#onMalformed(error),
        close: (info) => this.#onClose(info),
      })
      if (this.#core.admission.isStopping) this.#fail('stopping', '')
      else this.#core.sendStatus({ connection: this.#connection, status: this.#status })
    })
  }

  #receiveText(text: string): void {
    let frame: Frame
    try {
      frame = glanceAtFrame(text)
    } catch (error) {
      this.#onMalformed(error as Error)
      return
    }
    this.#receive(frame, text)
  }

  #receive(frame: Frame, text: string | undefined): void {
    const link = this.#link
    if ((this.#isSettled && link === undefined) || link?.gone === true) return
    const { counters, traffic } = this.#core
    traffic.messages_processed++
    if (frame.role === 'server') this.#receiveServerFrame(frame)
    else if ('r' in frame) this.#receiveAnswer(frame)
    else {
      traffic.other_messages++
      if (link !== undefined) this.#core.dispatch(link, frame, text)
      else if (this.#early.length < EARLY_FRAMES_MAX) this.#early.push({ frame, text })
      else counters.early_frames_dropped++
    }
  }

  #receiveServerFrame(frame: Frame): void {
    const { counters, traffic } = this.#core
    const link = this.#link
    traffic.server_messages++
    let body: StatusBody | GoodbyeBody
    try {
      body = serverFrame.parse(frame).server
    } catch (error) {
      if (!(error instanceof FrameError)) throw error
      counters.statuses_invalid++
      if (link === undefined) this.#fail('invalid_status', errorLine(error))
      return
    }
    if (body.what === 'STATUS') {
      if (link === undefined) this.#receiveFirstStatus(body)
      else this.#receiveStatus(link, body)
    } else if (link === undefined) this.#fail('departed', body.reason)
    else if (this.#goodbyes.check(body, link) === undefined) this.#goodbyes.receive(body)
  }

  /** Handles the first STATUS, which identifies the peer. */
  #receiveFirstStatus(body: StatusBody): void {
    const core = this.#core
    const connection = this.#connection
    const { server_url: nodeId, cluster_id: clusterId, instance_id: instanceId = '' } = body
    const refusal = core.admission.check(nodeId, clusterId, instanceId, connection)
    if (refusal?.reason === 'self') core.addAlias(this.#expectedNodeId, core.deps.self.nodeId)
    if (refusal !== undefined) {
      core.admission.noteRefusal(refusal, connection.remote, nodeId, clusterId)
      this.#fail(DIAL_REFUSALS[refusal.reason], refusal.message)
      return
    }
    if (nodeId !== this.#expectedNodeId) core.addAlias(this.#expectedNodeId, nodeId)
    // The newest link wins, as it does on the peer's side, so both keep the same connection.
    if (core.links.get(nodeId)?.dialed?.isOpen) core.counters.dials_duplicate++
    this.#settle()
    core.counters.dials_linked++
    const identity = {
      kind: 'dialed',
      nodeId,
      clusterId,
      instanceId,
      credential: undefined,
    } as const
    const link = newLink(connection, identity, this.#status)
    this.#link = link
    const isFirst = core.register(link)
    core.receiveStatus(link, body)
    core.announceLimit(link, body)
    if (isFirst) core.established(link)
    this.#resolve(link)
    const waiting = this.#early
    this.#early = []
    for (const { frame, text } of waiting) if (!link.gone) core.dispatch(link, frame, text)
  }

  #receiveStatus(link: OwnedLink, body: StatusBody): void {
    const core = this.#core
    if (core.isRebind(link, body)) return
    if (core.departures.isDeparted(link.nodeId, body.instance_id))
      core.drop(link.nodeId, 'departed', TEMPORARY_REFUSAL_TEXTS.departed)
    else core.receiveStatus(link, body)
  }

  /**
   * Handles the reply to a STATUS that this node sent. An error means that the link is refused. Any
   * other reply provides a round-trip measurement.
   */
  #receiveAnswer(frame: Frame): void {
    const { env, links, traffic } = this.#core
    const link = this.#link
    traffic.rpc_responses_skipped++
    const error = frame.error as { message?: unknown } | null | undefined
    if (error !== undefined && error !== null) {
      const isText = typeof error.message === 'string'
      const text = isText ? String(error.message) : 'an error without a message'
      if (link === undefined) this.#fail('refused_by_peer', text.slice(0, ERROR_TEXT_MAX))
      else link.complaint = text.slice(0, ERROR_TEXT_MAX)
      return
    }
    const status = this.#status
    if (frame.r !== 'STATUS' || frame.u !== status.awaitedU) return
    status.awaitedU = ''
    if (link !== undefined)
      links.noteRoundTrip(link.nodeId, env.clock.monotonic() - status.sentAtMs)
  }

  #onMalformed(error: Error): void {
    const { counters, env, oncePerPeer } = this.#core
    counters.frames_malformed++
    oncePerPeer.log(`frame ${this.#connection.remote}`, (more) =>
      env.log
        .scope('core.connection')
        .warn(`frame skipped peer=${this.#expectedNodeId} reason=${errorLine(error)}${more}`),
    )
  }

  #onClose(info: CloseInfo): void {
    this.#core.deps.dials.closed?.(this.#connection, info)
    if (this.#link !== undefined) this.#core.closed(this.#link, info)
    else this.#fail('closed', `${info.code} ${info.reason}`.trim())
  }

  #fail(reason: DialRefusal, detail: string): void {
    if (!this.#settle()) return
    this.#early = []
    const { counters, env, oncePerPeer } = this.#core
    const nodeId = this.#expectedNodeId
    const line = `dialed peer is no link peer=${nodeId} context=${this.#context} reason=${reason}${detail === '' ? '' : `: ${detail}`}`
    counters.dials_refused++
    oncePerPeer.log(`dial ${nodeId}`, (more) => env.log.scope('core.connection').info(line + more))
    this.#connection.close(1000, reason)
    this.#reject(new DialRefused(nodeId, reason, detail))
  }

  /** Marks the dial as finished. Returns false if it already had an outcome. */
  #settle(): boolean {
    if (this.#isSettled) return false
    this.#isSettled = true
    this.#cancelTimeout()
    return true
  }
}
