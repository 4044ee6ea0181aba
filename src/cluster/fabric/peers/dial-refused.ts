/** The reason why a dialed connection did not become a link. */
import { MpregError } from '../../../core/wire/index.ts'

export type DialRefusal =
  /** The peer refused the link by replying with an error. `detail` holds the error's text. */
  | 'refused_by_peer'
  /** The rules of this node do not allow the peer's cluster or node. */
  | 'refused_by_federation'
  /** The peer said goodbye and its grace period has not passed. */
  | 'departed'
  /** The URL leads back to this process. */
  | 'self'
  /** Another process uses this node's id. */
  | 'own_id_in_use'
  /** The peer runs a release that is too old for this node. */
  | 'outdated_release'
  /** The peer sent an invalid STATUS. */
  | 'invalid_status'
  /** The connection ended before the peer sent its status. */
  | 'closed'
  /** The peer sent no status in time. */
  | 'timeout'
  /** This node is shutting down. */
  | 'stopping'

export class DialRefused extends MpregError {
  override readonly name = 'DialRefused'
  readonly code = 'dial_refused'
  readonly reason: DialRefusal
  readonly detail: string
  /** The node id or URL that the caller dialed. */
  readonly nodeId: string

  constructor(nodeId: string, reason: DialRefusal, detail: string) {
    super(`No link to ${nodeId}: ${SENTENCES[reason]}${detail === '' ? '' : ` (${detail})`}`)
    this.nodeId = nodeId
    this.reason = reason
    this.detail = detail
  }

  /** True if dialing again soon would fail too. */
  get lasting(): boolean {
    return this.reason !== 'closed' && this.reason !== 'timeout'
  }
}

const SENTENCES: Readonly<Record<DialRefusal, string>> = {
  refused_by_peer: 'it refused the connection',
  refused_by_federation: 'the federation settings exclude it',
  departed: 'it has said goodbye',
  self: 'the url leads to this node itself',
  own_id_in_use: "it uses this node's id",
  outdated_release: 'its release is too old',
  invalid_status: 'it sent no valid status',
  closed: 'the connection ended before it sent its status',
  timeout: 'it sent no status in time',
  stopping: 'this node is shutting down',
}
