/** The interface through which this node's cache levels use the copies on other nodes. */
import type { CacheKey, CacheOptions } from '../wire/index.ts'
import type { Copy } from './copies/copy.ts'

export interface OtherCopies {
  /**
   * Returns the newest copy that the nodes of the requested levels provide within the timeout in
   * `options`.
   */
  find(key: CacheKey, options: CacheOptions): Promise<FoundElsewhere | undefined>
  /**
   * Announces a write made on this node. As many nodes as `options` requests receive the value, and
   * all others are told that their copy is out of date.
   */
  changed(copy: Copy, options: CacheOptions): void
  /** Whether there is currently no other node to notify of changes. */
  readonly isAlone: boolean
  /**
   * A fast path of {@link changed}, for replacing a value that this node wrote while it has no
   * peers.
   * @param key The full text of the key.
   * @param from The earliest acceptable timestamp, in Unix seconds.
   * @returns The timestamp of the write. If it is undefined, nothing has changed and the caller
   *   must use {@link changed}.
   */
  changedAgain(key: string, writer: string, from: number): number | undefined
  /** Announces that all matching entries written before `at` (in Unix seconds) are out of date. */
  invalidated(pattern: string, at: number, options: CacheOptions): void
  /**
   * Returns when an entry last changed as far as this node knows, in Unix seconds. The next write
   * must have a later timestamp.
   */
  changedAt(key: CacheKey): number | undefined
}

export interface FoundElsewhere {
  readonly copy: Copy
  readonly level: 'L3' | 'L4'
  readonly hops: number
  /** The node that sent the copy, or undefined if the copy must not be stored on this node. */
  readonly from: string | undefined
}
