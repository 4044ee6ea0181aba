/** The parts of a node that its sessions use. */

import type { Visibility } from '../../../cluster/authorization/index.ts'
import type { AcceptedPeer } from '../../../cluster/fabric/index.ts'
import type { NodePresence } from '../../../cluster/presence/index.ts'
import type { TokenRenewals } from '../../../cluster/tokens/index.ts'
import type { Env } from '../../../core/base/index.ts'
import type { Exchange, SharedBacklog } from '../../../core/pubsub/index.ts'
import type { Settings } from '../../../core/settings/index.ts'
import type { Connection } from '../../../core/transport/index.ts'
import type { Systems } from '../systems/systems.ts'
import type { AdmittedRequests } from './admitted-requests.ts'
import type { NotificationBatches } from './notification-batches.ts'
import type { Publications } from './publications.ts'
import type { SessionRecords } from './session-records.ts'
import type { UserSessionDeps } from './users/user-session.ts'

/** The dependencies that all sessions of one node share. */
export interface SessionDeps {
  readonly env: Env
  readonly settings: Settings
  readonly topics: SessionTopics
  readonly visibility: Pick<Visibility, 'rights' | 'viewers'>
  /** The systems' handlers for client frames, keyed by role. */
  readonly roles: Systems['roles']
  readonly records: SessionRecords
  readonly fabric: SessionFabric
  readonly renewals: TokenRenewals
  readonly forUsers: UserSessionDeps
}

/** The components for publishing and subscribing on this node. */
interface SessionTopics {
  readonly exchange: Exchange
  readonly publications: Publications
  readonly batches: NotificationBatches
}

/** The rest of the fabric, as sessions use it. */
export interface SessionFabric {
  readonly presence: NodePresence
  /** Runs requests, applying the admission rules to those from other clusters. */
  readonly requests: Pick<AdmittedRequests, 'abandon' | 'execute'>
  /** Called when a connection delivers a frame that only nodes send. */
  acceptPeer(connection: Connection, isTenant: boolean): AcceptedPeer
  /**
   * Resolves when the linked nodes know of this node's latest changes. Returns undefined if there
   * are no linked nodes.
   */
  synced(): Promise<void> | undefined
  /**
   * Fetches the backlog that other nodes have for a subscription, once they know the subscription.
   */
  readonly backlog: SharedBacklog
}
