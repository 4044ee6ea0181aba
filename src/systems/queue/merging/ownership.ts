/**
 * Which of several queues of one name is the queue of its cluster.
 *
 * A queue that is made for the whole cluster has a claim to its name: an id that sorts by the time
 * at which it was made. Its node announces the claim, so all nodes decide alike. A queue that is
 * kept in storage wins over one in memory, and then the older one wins.
 */
import type { QueueEntry } from '../../../wire/index.ts'

/** Of a queue that its node has on purpose, whatever others have. */
export const APART = 'apart'

/**
 * How long the node of a stored queue may be away, ms, before a younger queue delivers without it
 * (queue-transfer.ts), and before a sender repeats a message elsewhere (send-pins.ts). Most
 * machines restart faster.
 */
export const AWAY_MS_MAX = 120_000

/**
 * What is announced of a queue besides its options. All are texts, as metadata of the catalog are.
 */
export interface OwnershipMetadata {
  /**
   * Id of the claim, or {@link APART}. Absent: its node is of another implementation or an older
   * release, or the queue was made by one.
   */
  readonly claim?: string
  /** Present: it survives a restart of its node. */
  readonly stored?: 'yes'
  /** Identifies the storage of its node, which stays the same when the node's address changes. */
  readonly storage_id?: string
  /** The node to whose queue its messages are being moved. */
  readonly moves_to?: string
  /**
   * The claims of the absent queues that an operator has replaced with this one, with spaces
   * between.
   */
  readonly replaces?: string
}

type Announced = Pick<QueueEntry, 'metadata' | 'node_id' | 'cluster_id'>

/** Undefined: the queue has none. */
export function claimOf({ metadata }: Pick<QueueEntry, 'metadata'>): string | undefined {
  const { claim } = metadata
  return typeof claim === 'string' && claim !== APART ? claim : undefined
}

/** Whether it is not known if the queue was meant for the whole cluster. */
export function isOfUnknownOrigin({ metadata }: Pick<QueueEntry, 'metadata'>): boolean {
  return metadata.claim === undefined && metadata.shared_id === undefined
}

export function isStored({ metadata }: Pick<QueueEntry, 'metadata'>): boolean {
  return metadata.stored === 'yes'
}

/**
 * Whether two entries of one name describe the same queue, whatever addresses they name. Older
 * releases announce no `storage_id`, so the claim counts too.
 */
export function isSameQueue(a: Pick<QueueEntry, 'metadata'>, b: typeof a): boolean {
  const { storage_id: storage } = a.metadata
  if (storage !== undefined && storage === b.metadata.storage_id) return true
  return claimOf(a) !== undefined && claimOf(a) === claimOf(b)
}

/** The node that gets the messages of a queue; undefined: they stay where they are. */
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

/** A separate queue has no claim, but its name is unique within its storage. */
export function identityOf(entry: Pick<QueueEntry, 'metadata'>): string {
  return claimOf(entry) ?? String(entry.metadata.storage_id ?? APART)
}

/** Negative: `a` is the queue of the cluster rather than `b`. Both have claims. */
export function compareClaims(a: Announced, b: Announced): number {
  const stored = Number(isStored(b)) - Number(isStored(a))
  if (stored !== 0) return stored
  const [ofA = '', ofB = ''] = [claimOf(a), claimOf(b)]
  if (ofA !== ofB) return ofA < ofB ? -1 : 1
  return a.node_id < b.node_id ? -1 : Number(a.node_id > b.node_id)
}

/**
 * As {@link compareClaims} for any two queues; 0: neither is preferred. A queue of unknown origin,
 * such as one that a Python node creates under a name in use, loses against any other.
 */
export function compareOwners(a: Announced, b: Announced): number {
  if (a.cluster_id !== b.cluster_id) return 0
  if (claimOf(a) !== undefined && claimOf(b) !== undefined) return compareClaims(a, b)
  return Number(isOfUnknownOrigin(a)) - Number(isOfUnknownOrigin(b))
}

/** The queue of the cluster among queues of one name and cluster; undefined: none has a claim. */
export function ownerAmong<E extends Announced>(entries: readonly E[]): E | undefined {
  let owner: E | undefined
  for (const entry of entries) {
    if (claimOf(entry) === undefined) continue
    if (owner === undefined || compareClaims(entry, owner) < 0) owner = entry
  }
  return owner
}
