/**
 * What this node holds: values and the traces of deleted ones in memory, and in its storage where
 * it has one.
 */
import type { CacheLevel, CacheMetadata } from '../../../wire/index.ts'
import type { Copy, DatedKey, Stamp } from './copy.ts'
import type { JoinedText } from './joined-text.ts'

export interface Copies {
  /** L1, then L2; what only L2 has moves to L1. What is deleted or has expired counts as absent. */
  find(
    text: string,
    levels: ReadonlySet<CacheLevel>,
  ): Found | undefined | Promise<Found | undefined>
  /**
   * Makes the next access to many entries faster.
   * @param keys as programs write them
   */
  prefetch(keys: readonly string[]): void
  /**
   * Appends the value of an entry in memory to a text. False: nothing was appended or counted, and
   * {@link find} finds the entry.
   * @param key as programs write it.
   * @param number its place among those of the latest {@link prefetch}
   * @param isUsable whether what a node wrote may be used, by when it came here
   */
  addValue(
    key: string,
    number: number,
    into: JoinedText,
    isUsable: (writer: string, receivedMs: number) => boolean,
  ): boolean
  /** What is in memory, deletions included, without an effect on its place. */
  peek(text: string): Copy | undefined
  /** When and by whom an entry was last written, for its next write. */
  stamp(text: string): Stamp | undefined
  /**
   * Keeps the newer of two, and removes what was computed from the older one. With a storage the
   * answer comes when the copy is in it.
   * @param from where it comes from; undefined: it was written here
   */
  keep(copy: Copy, levels: ReadonlySet<CacheLevel>, from?: string): Kept | Promise<Kept>
  /**
   * Replaces the value of an entry that the same node wrote last, if nothing else of it changes:
   * most writes are such. False: {@link keep} a copy, and nothing happened.
   * @param stamp gives the write a time and a count, by when the entry was written last; undefined:
   *   it must not be done so
   */
  rewrite(
    write: PlainWrite,
    stamp: (key: string, now: number, seenAt: number) => Rewriting | undefined,
  ): boolean
  /**
   * Removes values as if they had never been here, and what was computed from them: they may be
   * stored again. What comes here meanwhile stays.
   * @param matches is also asked about keys that entries were computed from.
   * @param by who asked, for explanations
   * @returns how many
   */
  drop(matches: (copy: DatedKey) => boolean, by: string): Promise<number>
  /** What is in memory, deletions included. */
  all(): Iterable<Copy>
  /**
   * Values in memory by the text of their keys. This does not count as reading them. They may
   * change between two steps.
   */
  held(): Iterable<readonly [text: string, Found]>
  /** Why an entry is not here; undefined: it never was, or that was long ago. */
  departure(text: string): Departure | undefined
  statistics(): CopiesStatistics
  /** How long before its start this node last ran with what it has from then; 0: it has nothing. */
  readonly downMs: number
  start(): void | Promise<void>
  stop(): void | Promise<void>
}

/** A write without tags. */
export interface PlainWrite {
  /** The whole text of the key. */
  readonly key: string
  /**
   * How much of it is the namespace: with colons in their names, two keys can have the same text.
   */
  readonly namespaceLength: number
  /**
   * Its place among the keys of the latest {@link Copies.prefetch}; behind all of them: it is none
   * of them.
   */
  readonly number: number
  /** Of the value. */
  readonly text: string
  readonly metadata: CacheMetadata
  readonly writer: string
}

export interface Rewriting {
  readonly writtenAt: number
  /** Of the writer, for its clock. */
  readonly counter: number
}

export interface Found {
  readonly copy: Copy
  readonly level: 'L1' | 'L2'
  /** When it came here, monotonic. */
  readonly receivedMs: number
  /** This one included. */
  readonly accesses: number
}

export type Kept = 'stored' | 'older' | 'too_large'

export interface Departure {
  readonly reason: 'expired' | 'evicted_by_count' | 'evicted_by_memory' | 'deleted' | 'invalidated'
  /** Unix seconds. */
  readonly at: number
  /** A node, or this one's limit. */
  readonly by: string
}

export interface CopiesStatistics {
  readonly hits: number
  readonly misses: number
  readonly evictions: number
  /** Of those, entries that nobody had read. */
  readonly evictedUnread: number
  readonly entries: number
  readonly bytes: number
  readonly bytesMax: number
  readonly storedEntries: number
}
