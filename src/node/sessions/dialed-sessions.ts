/**
 * Requests and publications that come over links which this node dialed. Nodes may send them over a
 * link in either direction, so here they are served like those on accepted connections, under the
 * same rules.
 */
import type { PeerLink } from '../../fabric/index.ts'
import type { CloseInfo, Connection } from '../../transport/index.ts'
import type { Frame } from '../../wire/index.ts'
import { Session } from './session.ts'
import type { SessionDeps } from './session-deps.ts'

/** Roles of frames that clients send, and nodes may. */
export const CLIENT_ROLES = [
  'rpc',
  'pubsub-publish',
  'pubsub-subscribe',
  'pubsub-unsubscribe',
] as const

export class DialedSessions {
  /** Made for the first frame that needs one: few links bring any. */
  readonly #sessions = new WeakMap<Connection, Session>()

  serve(link: PeerLink, frame: Frame, text: string, deps: SessionDeps): void {
    const { clusterId, connection } = link
    let session = this.#sessions.get(connection)
    if (session === undefined) {
      session = new Session(connection, clusterId, deps)
      session.becomeNode(clusterId)
      this.#sessions.set(connection, session)
    }
    session.serve(frame, text)
  }

  /** The connection has ended: so have its requests and subscriptions. */
  closed(connection: Connection, info: CloseInfo): void {
    this.#sessions.get(connection)?.close(info)
  }
}
