/**
 * The storage interface for chains of blocks. Contents are stored as text that only the caller
 * interprets. The two tables are the same as in the Python implementation.
 */
import { StorageError } from '../errors.ts'

export interface ChainRow {
  readonly chain_id: string
  /** The consensus configuration, as JSON. */
  readonly consensus_config: string
  /** The cryptography configuration, as JSON. */
  readonly crypto_config: string
  /** Time of the first block, in Unix seconds. */
  readonly created_at: number
}

export interface StoredChain extends ChainRow {
  /** Height of the latest block, or -1 if the chain has no blocks. */
  readonly height: number
}

export interface BlockRow {
  readonly height: number
  readonly block_hash: string
  /** Time of the block, in Unix seconds. */
  readonly timestamp: number
  readonly block_json: string
}

/**
 * A store of chains. When a write resolves, its data is on disk. A write that fails changes
 * nothing.
 */
export interface ChainRows {
  /** A warning about the file, for the node to log. */
  readonly remark?: string | undefined
  chains(): Promise<readonly StoredChain[]>
  /**
   * Reads up to `max` blocks in order, starting at `height`, and fewer if they are large. Returns
   * no blocks if the chain ends before `height`.
   */
  read(chainId: string, height: number, max: number): Promise<readonly BlockRow[]>
  /** Replaces everything that is stored for a chain. */
  save(chain: ChainRow, blocks: readonly BlockRow[]): Promise<void>
  /**
   * Appends blocks to a chain, and creates the chain if it is new. Rejects if the first block does
   * not follow the last stored block.
   * @param follows Hash of the block that precedes `blocks`, or an empty string if there is none.
   */
  append(chain: ChainRow, blocks: readonly BlockRow[], follows: string): Promise<void>
  /** Returns the size of the ledger's file, or undefined if it has no file of its own. */
  bytes?(): number | undefined
  close(): Promise<void>
}

const CHANGED = 'another program has changed this chain, so open it again'

/**
 * Checks that new blocks start at the height where the stored chain ends.
 * @throws {StorageError} If the first block has a different height.
 */
export function checkHeight(expected: number, [first]: readonly BlockRow[]): void {
  if (first !== undefined && first.height !== expected)
    throw new StorageError(
      'storage_exists',
      `Block height mismatch: expected ${expected}, got ${first.height}: ${CHANGED}`,
    )
}

/**
 * Checks that the last stored block is the one that the new blocks follow.
 * @throws {StorageError} If its hash differs from `follows`.
 */
export function checkLast(
  { block_hash: hash, height }: Pick<BlockRow, 'block_hash' | 'height'>,
  follows: string,
): void {
  if (hash !== follows)
    throw new StorageError(
      'storage_exists',
      `block ${height} is ${hash} there, not ${follows}: ${CHANGED}`,
    )
}
