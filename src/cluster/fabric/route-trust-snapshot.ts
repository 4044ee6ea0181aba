type Counts = Record<string, number>

/** What a node tells its systems about the signatures of routes, and about their keys. */
export interface RouteTrustSnapshot {
  signatures: {
    config: {
      readonly requireSignatures: boolean
      readonly allowUnsigned: boolean
      readonly signatureAlgorithm: string
      readonly allowEmbeddedKeys: boolean
    }
    /** The public key of the signing key, or null if messages are not signed. */
    public_key: string | null
    signed_total: number
    verified_total: number
    embedded_key_total: number
    unsigned_accepted_total: number
    refused_total: Counts
  }
  /** This member and the next two are absent if the node has no registry of keys. */
  keys?: {
    clusters: number
    active_keys: number
    lapsed_clusters: number
    pinning: boolean
    evicted_total: number
    refused_total: Counts
  }
  gossip?: {
    announced_total: number
    announce_failures: number
    applied_total: number
    refused_total: Counts
  }
  provider?: {
    refreshes_total: number
    failures_total: number
    skipped_total: number
    last_success_at: number | null
    last_error: string | null
  }
  snapshot_restored_route_keys: number
  snapshot_saved_route_keys: number
}
