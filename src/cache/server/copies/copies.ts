/**
 * This node's copies of cache entries: values, and tombstones for deleted entries. They are held in
 * memory, and also in the node's storage if it has one.
 */
import type { CacheLevel, CacheMetadata } from '../../wire/index.ts'
import type { Copy, DatedKey, Stamp } from './copy.ts'
import type { JoinedText } from './joined-text.ts'

export interface Copies {
  /**
   * Looks up an entry in L1, then in L2. An entry found only in L2 is promoted to L1. Deleted and
   * expired entries count as absent.
   */
  find(
    text: string,
    levels: ReadonlySet<CacheLevel>,
  ): Found | undefined | Promise<Found | undefined>
  /**
   * Prefetches a batch of entries so that the next access to them is faster.
   * @param keys The keys, in the form that applications write them.
   */
  prefetch(keys: readonly string[]): void
  /**
   * Appends the value of an in-memory entry to `into`. This is a fast path: if it returns false,
   * nothing was appended or counted, and the caller should use {@link find}.
   * @param key The key, in the form that applications write it.
   * @param number The key's index in the latest {@link prefetch} call.
   * @param isUsable Decides whether the copy may be used, given the node that wrote it and the time
   *   when it arrived here.
   */
  addValue(
    key: string,
    number: number,
    into: JoinedText,
    isUsable: (writer: string, receivedMs: number) => boolean,
  ): boolean
  /** Returns the in-memory copy or tombstone of an entry, without affecting the eviction order. */
  peek(text: string): Copy | undefined
  /**
   * Returns the time and vector clock of an entry's last write, which its next write must follow.
   */
  stamp(text: string): Stamp | undefined
  /**
   * Stores a copy if it is newer than the existing one, and removes the entries that depend on the
   * replaced value. If the node has a storage, the result resolves once the copy has been written
   * to it.
   * @param from The node that the copy came from, or undefined if it was written on this node.
   */
  keep(copy: Copy, levels: ReadonlySet<CacheLevel>, from?: string): Kept | Promise<Kept>
  /**
   * Replaces a value in place. This fast path applies if the same node wrote the entry last and
   * only the value changes, which is true of most writes. If it returns false, nothing has changed
   * and the caller must use {@link keep}.
   * @param stamp Returns the time and counter for the write, given when the entry was last written.
   *   It returns undefined if the fast path must not be used.
   */
  rewrite(
    write: PlainWrite,
    stamp: (key: string, now: number, seenAt: number) => Rewriting | undefined,
  ): boolean
  /**
   * Removes the matching values and the entries that depend on them. It leaves no tombstones, so
   * the same values may be stored again. Copies that arrive during the removal are kept.
   * @param matches Selects the entries. It is also called with the keys of each entry's
   *   dependencies.
   * @param by Who requested the removal. This is recorded for explanations.
   * @returns The number of entries removed.
   */
  drop(matches: (copy: DatedKey) => boolean, by: string): Promise<number>
  /** Iterates over all copies in memory, including tombstones. */
  all(): Iterable<Copy>
  /**
   * Iterates over the values in memory, with the text of their keys. This does not count as reading
   * them. The entries may change between two steps of the iteration.
   */
  held(): Iterable<readonly [text: string, Found]>
  /**
   * Returns why an entry is no longer here, or undefined if it was never here or was removed too
   * long ago.
   */
  departure(text: string): Departure | undefined
  statistics(): CopiesStatistics
  /**
   * How long the node had been down before this start, measured from the last run whose data it
   * still has. It is 0 if the node has no data from an earlier run.
   */
  readonly downMs: number
  start(): void | Promise<void>
  stop(): void | Promise<void>
}

/** A write to a key that has no tags. */
export interface PlainWrite {
  /** The full text of the key. */
  readonly key: string
  /**
   * The length of the namespace within `key`. It is needed because names may contain colons, so two
   * different keys can have the same text.
   */
  readonly namespaceLength: number
  /**
   * The key's index in the latest {@link Copies.prefetch} call. An index past the end means that
   * the key was not prefetched.
   */
  readonly number: number
  /** The JSON text of the value. */
  readonly text: string
  readonly metadata: CacheMetadata
  readonly writer: string
}

export interface Rewriting {
  readonly writtenAt: number
  /** The writer's counter in the vector clock. */
  readonly counter: number
}

export interface Found {
  readonly copy: Copy
  readonly level: 'L1' | 'L2'
  /** When the copy arrived on this node, in monotonic time. */
  readonly receivedMs: number
  /** How often the entry has been read, including this read. */
  readonly accesses: number
}

export type Kept = 'stored' | 'older' | 'too_large'

export interface Departure {
  readonly reason: 'expired' | 'evicted_by_count' | 'evicted_by_memory' | 'deleted' | 'invalidated'
  /** When the entry was removed, in Unix seconds. */
  readonly at: number
  /** The node that removed the entry, or the limit of this node that caused the removal. */
  readonly by: string
}

export interface CopiesStatistics {
  readonly hits: number
  readonly misses: number
  readonly evictions: number
  /** How many of the evicted entries had never been read. */
  readonly evictedUnread: number
  readonly entries: number
  readonly bytes: number
  readonly bytesMax: number
  readonly storedEntries: number
}
