/** The outcome of a change: its source, the accepted parts, and why the others were refused. */
import type { CatalogDelta } from '../../wire/index.ts'
import type { CatalogCounts } from './delta.ts'
import type { CatalogEntry, CatalogKey, CatalogKind } from './kinds.ts'
import type { PolicyRefusal } from './policy.ts'

/**
 * Where a change comes from; `from` is the peer at the other end of the link, not the first sender.
 */
export type ChangeSource =
  | { readonly kind: 'local' }
  | { readonly kind: 'gossip'; readonly from: string }
  | { readonly kind: 'sync'; readonly from: string }
  | { readonly kind: 'departure' }
  | { readonly kind: 'expiry' }
  | { readonly kind: 'restore' }
  /** The content of the catalog may have changed. */
  | { readonly kind: 'policy' }

/** Why an entry, a removal or a whole record was not taken. */
export type CatalogRefusal =
  | PolicyRefusal
  /** It speaks for this node, but did not come from it. */
  | 'own_node'
  /** The node versions its record; other nodes' deltas about it do not count. */
  | 'versioned_owner'
  /** An entry in another node's record. */
  | 'foreign_owner'
  /** A subscription of another cluster or, being older, of another node. */
  | 'subscription_taken'
  /** A removal of a subscription by a cluster that does not hold it. */
  | 'foreign_cluster'
  /** Name or id of the function belong to another function. */
  | 'function_conflict'
  /** It is older than the known entry. */
  | 'older'
  /** It has the same time as the known entry. */
  | 'known'
  | 'expired'
  /** Announced before the node departed, its lease ended, or the entry was removed. */
  | 'departed'
  | 'removed'
  /** An older epoch or version of a record. */
  | 'stale'
  /** Changes of a record that start from a version which is not the one held. */
  | 'gap'
  /** Another node held a later record of this node than this node itself; its epoch was raised. */
  | 'refuted'
  | 'owner_entries_max'
  | 'entries_max'
  | 'owners_max'

export interface Refused {
  readonly reason: CatalogRefusal
  readonly kind: CatalogKind | 'owner'
  /** Entry, removal key or node id. */
  readonly subject: CatalogEntry | CatalogKey
}

export interface Applied {
  readonly counts: CatalogCounts
  /** Whether anything was added, removed or refreshed, or a record's version rose. */
  readonly changed: boolean
  /**
   * The changes that passed the checks of policy, ownership and age, including additions that
   * change nothing.
   */
  readonly delta: CatalogDelta
  /** The first of them; all are counted. */
  readonly refused: readonly Refused[]
}
