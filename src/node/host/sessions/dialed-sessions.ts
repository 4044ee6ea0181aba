/**
 * Serves requests and publications that arrive over links which this node dialed. Nodes may send
 * them over a link in either direction, so they are served in the same way and under the same rules
 * as on accepted connections.
 */
import type { PeerLink } from '../../../cluster/fabric/index.ts'
import type { CloseInfo, Connection } from '../../../core/transport/index.ts'
import type { Frame } from '../../../core/wire/index.ts'
import { Session } from './session.ts'
import type { SessionDeps } from './session-deps.ts'

/** The frame roles that clients use, and that nodes may also send. */
export const CLIENT_ROLES = [
  'rpc',
  'pubsub-publish',
  'pubsub-subscribe',
  'pubsub-unsubscribe',
] as const

export class DialedSessions {
  /**
   * A session is created for the first frame that needs one, because few links carry such frames.
   */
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

  /** Ends the requests and subscriptions of a connection that has closed. */
  closed(connection: Connection, info: CloseInfo): void {
    this.#sessions.get(connection)?.close(info)
  }
}
