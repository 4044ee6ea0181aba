/** What other nodes hold, as the levels of this one use it. */
import type { CacheKey, CacheOptions } from '../../wire/index.ts'
import type { Copy } from './copies/copy.ts'

export interface OtherCopies {
  /** The newest copy that nodes of the levels asked for have, within the time of the options. */
  find(key: CacheKey, options: CacheOptions): Promise<FoundElsewhere | undefined>
  /**
   * Sends what was written here: the value to as many nodes as the options ask for, to all others
   * that what they have is old.
   */
  changed(copy: Copy, options: CacheOptions): void
  /** No other node can be told of changes now. */
  readonly isAlone: boolean
  /**
   * The same as {@link changed} for a value that replaces one of this node, while it is alone.
   * @param key its whole text.
   * @param from when it may be written, Unix seconds.
   * @returns when it is written; undefined: use {@link changed}, and nothing happened
   */
  changedAgain(key: string, writer: string, from: number): number | undefined
  /** Entries that match and were written before `at` (Unix seconds) are out of date everywhere. */
  invalidated(pattern: string, at: number, options: CacheOptions): void
  /**
   * When an entry last changed, as far as this node heard: what is written after it has to be
   * later. Unix seconds
   */
  changedAt(key: CacheKey): number | undefined
}

export interface FoundElsewhere {
  readonly copy: Copy
  readonly level: 'L3' | 'L4'
  readonly hops: number
  /** The node that sent it. Undefined: a copy of it is not to be kept. */
  readonly from: string | undefined
}
