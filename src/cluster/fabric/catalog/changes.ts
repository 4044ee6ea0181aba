/** The outcome of a change: its source, the accepted parts, and why the others were refused. */
import type { CatalogDelta } from '../../../core/wire/index.ts'
import type { CatalogCounts } from './delta.ts'
import type { CatalogEntry, CatalogKey, CatalogKind } from './kinds.ts'
import type { PolicyRefusal } from './policy.ts'

/**
 * The origin of a change. `from` is the peer at the other end of the link, not the original sender.
 */
export type ChangeSource =
  | { readonly kind: 'local' }
  | { readonly kind: 'gossip'; readonly from: string }
  | { readonly kind: 'sync'; readonly from: string }
  | { readonly kind: 'departure' }
  | { readonly kind: 'expiry' }
  | { readonly kind: 'restore' }
  /** The catalog's policy was applied again, which may have changed its content. */
  | { readonly kind: 'policy' }

/** The reason why an entry, a removal or a whole record was refused. */
export type CatalogRefusal =
  | PolicyRefusal
  /** The change concerns this node's own entries but came from elsewhere. */
  | 'own_node'
  /** The owner has a versioned record, so deltas about it from other nodes are ignored. */
  | 'versioned_owner'
  /** The entry arrived in the record of a node that does not own it. */
  | 'foreign_owner'
  /**
   * The subscription id is held by another cluster, or by another node whose announcement takes
   * precedence.
   */
  | 'subscription_taken'
  /** A cluster tried to remove a subscription that it does not hold. */
  | 'foreign_cluster'
  /** The function's name or id belongs to another function. */
  | 'function_conflict'
  /** The change is older than the stored entry. */
  | 'older'
  /** The entry has the same timestamp as the stored entry. */
  | 'known'
  | 'expired'
  /**
   * The entry was announced before its node departed, before its lease ended, or before the entry
   * was removed.
   */
  | 'departed'
  | 'removed'
  /** The update has an older epoch or version than the stored record. */
  | 'stale'
  /** The update is incremental and starts from a version that this node does not hold. */
  | 'gap'
  /**
   * Another node held a later record of this node than this node itself, so this node raised its
   * epoch.
   */
  | 'refuted'
  | 'owner_entries_max'
  | 'entries_max'
  | 'owners_max'

export interface Refused {
  readonly reason: CatalogRefusal
  readonly kind: CatalogKind | 'owner'
  /** The refused entry, removal key or node id. */
  readonly subject: CatalogEntry | CatalogKey
}

export interface Applied {
  readonly counts: CatalogCounts
  /** True if anything was added, removed or refreshed, or if a record's version increased. */
  readonly changed: boolean
  /**
   * The changes that passed the policy, ownership and age checks, including additions that changed
   * nothing.
   */
  readonly delta: CatalogDelta
  /** The first refusals, up to a limit. The catalog's counters include all of them. */
  readonly refused: readonly Refused[]
}
