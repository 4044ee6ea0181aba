/**
 * Handles accepted connections, any of which may turn out to come from a peer. The first valid
 * `server` frame fixes the connection's identity. Until then, fabric frames are served only if
 * another link proves who sent them, so that no node can enter the catalog without being
 * authorised.
 */
import type { CloseInfo, Connection, OutboundObject } from '../../../core/transport/index.ts'
import {
  CREDENTIAL_TEXTS,
  encodeRpcError,
  encodeServerReply,
  errorLine,
  type Frame,
  FrameError,
  type GoodbyeBody,
  OutboundFrame,
  RPC_CODES,
  type StatusBody,
  serverFrame,
  TEMPORARY_REFUSAL_TEXTS,
} from '../../../core/wire/index.ts'
import { ACCEPTED_LINKS_MAX, ID_LENGTH_MAX } from './constants.ts'
import { EarlyFrames } from './early-frames.ts'
import type { GoodbyeIgnored, Goodbyes } from './goodbyes.ts'
import { newStatusTrack, type OwnedLink, type PeerLink, transmit } from './links.ts'
import { newLink, type PeerCore } from './peer-core.ts'
import type { Refusal } from './ports.ts'

/**
 * What became of a frame on an accepted connection.
 *
 * - `handled`: The caller has nothing left to do.
 * - `refused`: The frame was counted, and answered if the protocol defines an answer.
 * - `not_served`: It is not a peer frame, or its role is not served. The caller responds
 *   as it does for any unknown role.
 */
export type AcceptedOutcome = 'handled' | 'refused' | 'not_served'

const IGNORED_TEXT: Readonly<Record<GoodbyeIgnored, string>> = {
  third_party: 'a node says goodbye for itself only',
  foreign_instance: 'another process answers for this url',
  own_id: 'this is the url of the node asked',
}

/** The state of one accepted connection, created at the first frame that only nodes send. */
export class AcceptedPeer {
  readonly #core: PeerCore
  readonly #goodbyes: Goodbyes
  readonly #connection: Connection
  readonly #isTenant: boolean
  /** Set by the first valid STATUS. */
  #link: OwnedLink | undefined
  /** The frames that arrived before the first valid STATUS. */
  #early: EarlyFrames | undefined

  /**
   * @param isTenant True if the connection belongs to a tenant, in which case it is treated as a
   *   client's.
   */
  constructor(core: PeerCore, goodbyes: Goodbyes, connection: Connection, isTenant: boolean) {
    this.#core = core
    this.#goodbyes = goodbyes
    this.#connection = connection
    this.#isTenant = isTenant
  }

  /** The link, once the peer has identified itself and until the link ends. */
  get link(): PeerLink | undefined {
    return this.#link?.gone === true ? undefined : this.#link
  }

  /**
   * Handles a frame with the role `server`, or with any other role that peers serve. Replies are
   * sent in the order that the protocol requires.
   */
  receive(frame: Frame, text: string | undefined): AcceptedOutcome {
    const link = this.#link
    // The connection is closing, so later frames are ignored.
    if (link?.gone === true) return 'refused'
    if (frame.role === 'server') return this.#receiveServerFrame(frame)
    if (typeof frame.role !== 'string' || this.#core.deps.handlers.get(frame.role) === undefined)
      return 'not_served'
    if (link === undefined) {
      this.#early ??= new EarlyFrames(
        this.#core,
        this.#connection,
        (nodeId) => this.#checkCredential(nodeId) === undefined,
      )
      return this.#early.receive(frame, text) ? 'handled' : 'refused'
    }
    this.#core.dispatch(link, frame, text)
    return 'handled'
  }

  /** Must be called once, when the connection has ended. */
  closed(info: CloseInfo): void {
    this.#early?.close()
    if (this.#link !== undefined) this.#core.closed(this.#link, info)
  }

  #receiveServerFrame(frame: Frame): AcceptedOutcome {
    const u = typeof frame.u === 'string' && frame.u.length <= ID_LENGTH_MAX ? frame.u : 'unknown'
    const what = (frame.server as { what?: unknown } | null | undefined)?.what
    if (what !== 'STATUS' && what !== 'GOODBYE') {
      this.#core.counters.frames_malformed++
      const message = `Unknown server message type: ${describeType(what)}`
      this.#answerError(u, RPC_CODES.unknownServerMessage, message)
      return 'refused'
    }
    let body: StatusBody | GoodbyeBody
    try {
      body = serverFrame.parse(frame).server
    } catch (error) {
      if (!(error instanceof FrameError)) throw error
      this.#core.counters.statuses_invalid++
      this.#answerError(u, RPC_CODES.internal, 'Internal server error', errorLine(error))
      return 'refused'
    }
    if (body.what === 'GOODBYE') return this.#receiveGoodbye(body, u)
    return this.#link === undefined
      ? this.#receiveFirstStatus(body, u)
      : this.#receiveStatus(this.#link, body, u)
  }

  /** Handles the first STATUS, which identifies the peer. */
  #receiveFirstStatus(body: StatusBody, u: string): AcceptedOutcome {
    const core = this.#core
    const connection = this.#connection
    const { server_url: nodeId, cluster_id: clusterId, instance_id: instanceId = '' } = body
    const refusal =
      core.admission.check(nodeId, clusterId, instanceId, connection) ??
      this.#checkCredential(nodeId) ??
      this.#checkCapacity(nodeId) ??
      core.admission.checkRate(clusterId)
    if (refusal !== undefined) {
      // Sending this node's status lets it recognise that it has dialed itself under an alias.
      if (refusal.reason === 'self') core.sendStatus({ connection, status: newStatusTrack() })
      return this.#refuse(u, refusal, nodeId, clusterId)
    }
    connection.receiveUpTo?.(core.options.frameBytesMax ?? Number.POSITIVE_INFINITY)
    const credential = connection.identity.name
    const identity = { kind: 'accepted', nodeId, clusterId, instanceId, credential } as const
    const link = newLink(connection, identity)
    this.#link = link
    const isFirst = core.register(link)
    core.greet(link, body)
    core.receiveStatus(link, body)
    this.#answer(u, 'STATUS')
    if (isFirst) core.established(link)
    this.#early?.identified(link)
    this.#early = undefined
    return 'handled'
  }

  #receiveStatus(link: OwnedLink, body: StatusBody, u: string): AcceptedOutcome {
    const core = this.#core
    const { clusterId, nodeId } = link
    if (core.isRebind(link, body)) {
      const details = `the connection is identified as ${nodeId}`
      this.#answerError(u, RPC_CODES.executionFailed, 'Status refused', details)
      return 'refused'
    }
    if (core.departures.isDeparted(nodeId, body.instance_id)) {
      const refusal = { reason: 'departed', message: TEMPORARY_REFUSAL_TEXTS.departed } as const
      this.#refuse(u, refusal, nodeId, clusterId)
      core.drop(nodeId, 'departed', refusal.message)
      return 'refused'
    }
    core.receiveStatus(link, body)
    this.#answer(u, 'STATUS')
    return 'handled'
  }

  #receiveGoodbye(body: GoodbyeBody, u: string): AcceptedOutcome {
    const { departing_node_url: nodeId, cluster_id: clusterId } = body
    const connection = this.#connection
    if (this.#link === undefined) {
      const refusal =
        this.#core.admission.check(nodeId, clusterId, '', connection) ??
        this.#checkCredential(nodeId)
      // A repeated goodbye is allowed, and a goodbye in this node's own name is ignored below.
      const isRefused = refusal?.reason !== 'departed' && refusal?.reason !== 'own_id_in_use'
      if (refusal !== undefined && isRefused) return this.#refuse(u, refusal, nodeId, clusterId)
    }
    const ignored = this.#goodbyes.check(body, this.#link)
    if (ignored !== undefined) {
      this.#answerError(u, RPC_CODES.executionFailed, 'Goodbye ignored', IGNORED_TEXT[ignored])
      return 'refused'
    }
    this.#answer(u, 'GOODBYE_PROCESSED')
    this.#goodbyes.receive(body)
    connection.close(1000, `goodbye: ${body.reason}`)
    return 'handled'
  }

  /**
   * Returns the refusal if the connection's credential does not admit the node `nodeId`, or
   * undefined if it does.
   */
  #checkCredential(nodeId: string): Refusal | undefined {
    const { links, options } = this.#core
    const { method, name, role } = this.#connection.identity
    if (role === 'client' || (this.#isTenant && role !== 'node')) {
      return {
        reason: 'identity_required',
        message: `Connection rejected: ${describeCredential(this.#connection)} ${CREDENTIAL_TEXTS.forClients}. ${NODE_ADVICE}`,
      }
    }
    if (options.requirePeerIdentity !== true) return undefined
    if (method === 'none' || name === undefined) {
      return {
        reason: 'identity_required',
        message: `Connection rejected: ${CREDENTIAL_TEXTS.missing}. ${NODE_ADVICE}`,
      }
    }
    if (options.credentialPerNode === false) return undefined
    const holder = links.nodeOfCredential(name)
    if (holder !== undefined && holder !== nodeId) {
      return {
        reason: 'identity_in_use',
        message: `Connection rejected: credential '${name}' is in use by ${holder}.`,
      }
    }
    const current = links.get(nodeId)?.accepted
    if (current?.isOpen && current.credential !== undefined && current.credential !== name) {
      return {
        reason: 'identity_in_use',
        message: `Connection rejected: ${nodeId} is linked with another credential.`,
      }
    }
    return undefined
  }

  #checkCapacity(nodeId: string): Refusal | undefined {
    const { links } = this.#core
    if (links.acceptedCount < ACCEPTED_LINKS_MAX || links.get(nodeId)?.accepted !== undefined)
      return undefined
    return { reason: 'too_many_peers', message: 'Connection rejected: too many peers.' }
  }

  /** Replies with the reason for a refusal and closes the connection. */
  #refuse(u: string, refusal: Refusal, nodeId: string, clusterId: string): AcceptedOutcome {
    this.#core.admission.noteRefusal(refusal, this.#connection.remote, nodeId, clusterId)
    this.#answerError(u, RPC_CODES.executionFailed, refusal.message)
    this.#connection.close(1000, refusal.message)
    return 'refused'
  }

  #answer(u: string, r: 'STATUS' | 'GOODBYE_PROCESSED'): void {
    const value = { r, error: null, u, intermediate_results: [], execution_summary: null }
    this.#send(new OutboundFrame(value, () => encodeServerReply(u, r)))
  }

  #answerError(u: string, code: number, message: string, details: unknown = null): void {
    const text = encodeRpcError(u, { code, message, details })
    this.#send(new OutboundFrame(JSON.parse(text) as object, () => text))
  }

  #send(frame: OutboundObject): void {
    try {
      transmit(this.#connection, frame)
    } catch {
      // The frame is below every size limit, so a failure to send means that the connection is
      // ending anyway.
    }
  }
}

const NODE_ADVICE = 'Set peer_auth_tokens and peer_auth_token on both nodes.'

/** Formats the type of an unknown server message for the error reply. */
function describeType(what: unknown): string {
  if (typeof what === 'string') return what.slice(0, 100)
  return what === undefined || what === null ? 'None' : typeof what
}

/** Describes a connection's credential for a refusal message. */
function describeCredential({ identity: { method, name, role } }: Connection): string {
  if (name === undefined || method === 'none')
    return role === 'client' ? 'this port' : 'the connection of a tenant'
  if (method === 'api-key') return `the API key '${name}'`
  return `${method === 'client-cert' ? 'the certificate' : 'the token'} '${name}'`
}
