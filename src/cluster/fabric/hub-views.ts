/** What a node tells its systems about its links to hubs. */

/** A hub as seen by this node. */
export interface HubView {
  readonly url: string
  readonly node_id: string
  readonly linked: boolean
  readonly health_score: number
  /** The number of consecutive missed heartbeats. */
  readonly failures: number
  /** When the hub was last linked or lost, in Unix seconds. Null if it has never been linked. */
  readonly since: number | null
}

/** A cluster that uses a hub. */
export interface HubCluster {
  readonly cluster_id: string
  /** The number of the cluster's nodes that are linked to the hub. */
  readonly nodes: number
  /** The hubs that the cluster uses whenever they are reachable, in its order of preference. */
  readonly usual: readonly string[]
  /**
   * The zero-based position of the reporting hub in the cluster's order of preference. A position
   * beyond the `usual` hubs means that it is replacing one of them.
   */
  readonly place: number
}

export interface HubsSnapshot {
  readonly role: HubRole
  readonly hubs_configured: number
  readonly hubs_linked: number
  /** The number of nodes of other clusters that use this hub. */
  readonly leaves_linked: number
  readonly hubs_registered: number
  readonly hubs_deregistered: number
  readonly leaves_registered: number
  readonly leaves_deregistered: number
  /** The number of links closed because the other end stopped sending heartbeats. */
  readonly links_given_up: number
  /** The number of times that this leaf's preferred hub changed. */
  readonly takeovers: number
}

export type HubRole = 'hub' | 'leaf'

export interface HubLinks {
  readonly role: HubRole
  hasOwnHub(): boolean
  explain(): readonly HubView[]
  clusters(): readonly HubCluster[]
  snapshot(): HubsSnapshot
}
