/**
 * Decides which of several queues with one name is the cluster's queue.
 *
 * A queue that is created for the whole cluster has a claim on its name: an id that sorts by
 * creation time. Its node announces the claim, so all nodes reach the same decision. A durable
 * queue wins over an in-memory one. Otherwise the older queue wins.
 *
 * Between two nodes that merge only on request, two rules come first: a queue that is being moved
 * loses, and then the queue that an operator has forced last wins.
 */
import type { QueueEntry } from '../../../../core/wire/index.ts'

/** The claim of a queue that is intentionally separate from those of other nodes. */
export const APART = 'apart'

/**
 * How long the node of a durable queue may be unreachable before a newer queue delivers without it
 * (see queue-transfer.ts), and before a sender retries a message on another node (see
 * send-pins.ts). Most hosts restart faster than this.
 */
export const AWAY_MS_MAX = 120_000

/**
 * What is announced about a queue besides its options. All values are strings, like all catalog
 * metadata.
 */
export interface OwnershipMetadata {
  /**
   * The claim's id, or {@link APART}. It is absent for the queue of a Python node, for one that
   * such a node has created, and for one that was stored without a claim.
   */
  readonly claim?: string
  /** Present if the queue survives a restart of its node. */
  readonly stored?: 'yes'
  /** Identifies the storage of its node, which stays the same when the node's address changes. */
  readonly storage_id?: string
  /** When its node has opened its storage, in Unix milliseconds. */
  readonly opened_ms?: string
  /** The node to which the queue's messages are being moved. */
  readonly moves_to?: string
  /**
   * The claims of the absent queues that an operator has replaced with this one, separated by
   * spaces.
   */
  readonly replaces?: string
  /** When an operator has forced the queue, in Unix milliseconds. */
  readonly forced_ms?: string
  /** A node of 0.8.0 leaves this out if it merges queues by itself. */
  readonly merges?: 'on_request'
}

export type Announced = Pick<QueueEntry, 'metadata' | 'node_id' | 'cluster_id'>

/** Returns the claim of a queue, or undefined if it has none. */
export function claimOf({ metadata }: Pick<QueueEntry, 'metadata'>): string | undefined {
  const { claim } = metadata
  return typeof claim === 'string' && claim !== APART ? claim : undefined
}

/** Whether it is unknown if the queue was meant for the whole cluster. */
export function isOfUnknownOrigin({ metadata }: Pick<QueueEntry, 'metadata'>): boolean {
  return metadata.claim === undefined && metadata.shared_id === undefined
}

export function isStored({ metadata }: Pick<QueueEntry, 'metadata'>): boolean {
  return metadata.stored === 'yes'
}

/**
 * Whether two entries of one name describe the same queue, whatever addresses they name. A
 * queue in memory has no `storage_id`, so the claim counts too.
 */
export function isSameQueue(a: Pick<QueueEntry, 'metadata'>, b: typeof a): boolean {
  const { storage_id: storage } = a.metadata
  if (storage !== undefined && storage === b.metadata.storage_id) return true
  return claimOf(a) !== undefined && claimOf(a) === claimOf(b)
}

/**
 * Returns the node to which a queue's messages are being moved, or undefined if they are not
 * moving.
 */
export function targetOf({ metadata }: Pick<QueueEntry, 'metadata'>): string | undefined {
  return typeof metadata.moves_to === 'string' ? metadata.moves_to : undefined
}

/** Whether an operator has chosen to continue with `successor` in place of the absent queue. */
export function isReplacedBy(
  absent: Pick<QueueEntry, 'metadata'>,
  successor: typeof absent,
): boolean {
  const { replaces } = successor.metadata
  return typeof replaces === 'string' && replaces.split(' ').includes(identityOf(absent))
}

/**
 * Identifies a queue by its claim. A separate queue has none, but its name is unique within its
 * storage, so the storage id is used.
 */
export function identityOf(entry: Pick<QueueEntry, 'metadata'>): string {
  return claimOf(entry) ?? String(entry.metadata.storage_id ?? APART)
}

/**
 * Returns when an operator has forced a queue, or else 0. A stored claim may say only what the
 * queue replaces, which counts as the earliest time.
 */
export function forcedMsOf({ metadata }: Pick<QueueEntry, 'metadata'>): number {
  return Number(metadata.forced_ms) || Number(metadata.replaces !== undefined)
}

/** Both nodes must say so, because a node of 0.8.0 may begin to merge by itself. */
export function mergeOnRequest(a: Announced, b: Announced): boolean {
  return a.metadata.merges === 'on_request' && b.metadata.merges === 'on_request'
}

/**
 * Compares two queues that have claims. The result is negative if `a` wins over `b` as the
 * cluster's queue.
 */
export function compareClaims(a: Announced, b: Announced): number {
  if (mergeOnRequest(a, b)) {
    const order =
      Number(targetOf(a) !== undefined) - Number(targetOf(b) !== undefined) ||
      forcedMsOf(b) - forcedMsOf(a)
    if (order !== 0) return order
  }
  const stored = Number(isStored(b)) - Number(isStored(a))
  if (stored !== 0) return stored
  const [ofA = '', ofB = ''] = [claimOf(a), claimOf(b)]
  if (ofA !== ofB) return ofA < ofB ? -1 : 1
  // One disk is a clone. Until cloned-storage.ts has decided, calls stay with the earlier node.
  const opened = Number(a.metadata.opened_ms) - Number(b.metadata.opened_ms)
  return opened || (a.node_id < b.node_id ? -1 : Number(a.node_id > b.node_id))
}

/**
 * Like {@link compareClaims}, but for any two queues. It returns 0 if neither is preferred. A queue
 * of unknown origin, such as one that a Python node creates under a name in use, loses against any
 * other.
 */
export function compareOwners(a: Announced, b: Announced): number {
  if (a.cluster_id !== b.cluster_id) return 0
  if (claimOf(a) !== undefined && claimOf(b) !== undefined) return compareClaims(a, b)
  return Number(isOfUnknownOrigin(a)) - Number(isOfUnknownOrigin(b))
}

/**
 * Returns the cluster's queue among queues with the same name and cluster, or undefined if none has
 * a claim.
 */
export function ownerAmong<E extends Announced>(entries: readonly E[]): E | undefined {
  let owner: E | undefined
  for (const entry of entries) {
    if (claimOf(entry) === undefined) continue
    if (owner === undefined || compareClaims(entry, owner) < 0) owner = entry
  }
  return owner
}

/** Returns whether two of these queues are going to become one. */
export function willMerge(queues: readonly Announced[]): boolean {
  const clusters = queues.flatMap((queue) => (claimOf(queue) ? queue.cluster_id : []))
  return new Set(clusters).size < clusters.length
}
