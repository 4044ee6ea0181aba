/** The parts of a node that its sessions use. */

import type { Visibility } from '../../authorization/index.ts'
import type { Env } from '../../base/index.ts'
import type { AcceptedPeer } from '../../fabric/index.ts'
import type { Exchange, SharedBacklog } from '../../pubsub/index.ts'
import type { Settings } from '../../settings/index.ts'
import type { Connection } from '../../transport/index.ts'
import type { NodePresence } from '../presence/node-presence.ts'
import type { Systems } from '../wiring/systems.ts'
import type { AdmittedRequests } from './admitted-requests.ts'
import type { NotificationBatches } from './notification-batches.ts'
import type { Publications } from './publications.ts'
import type { SessionRecords } from './session-records.ts'

/** What the sessions of one node share. */
export interface SessionDeps {
  readonly env: Env
  readonly settings: Settings
  readonly topics: SessionTopics
  readonly visibility: Pick<Visibility, 'rights' | 'viewers'>
  /** What systems do with frames of clients, by role. */
  readonly roles: Systems['roles']
  readonly records: SessionRecords
  readonly fabric: SessionFabric
}

/** Publish and subscribe at this node. */
interface SessionTopics {
  readonly exchange: Exchange
  readonly publications: Publications
  readonly batches: NotificationBatches
}

/** The rest of the fabric, as sessions use it. */
export interface SessionFabric {
  readonly presence: NodePresence
  /** Runs requests, those of other clusters by the rules for them. */
  readonly requests: Pick<AdmittedRequests, 'abandon' | 'execute'>
  /** Called when a connection brings a frame that only nodes send. */
  acceptPeer(connection: Connection, isTenant: boolean): AcceptedPeer
  /** Resolves when linked nodes know of what has changed here; undefined: there are none. */
  synced(): Promise<void> | undefined
  /** The backlog that other nodes have for a subscription which they know. */
  readonly backlog: Pick<SharedBacklog, 'ask'>
}
