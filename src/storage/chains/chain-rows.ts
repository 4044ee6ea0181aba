/**
 * Where chains of blocks are kept, as texts: whoever stores them knows what they mean. The two
 * tables are those of the Python implementation.
 */
import { StorageError } from '../errors.ts'

export interface ChainRow {
  readonly chain_id: string
  /** JSON. */
  readonly consensus_config: string
  /** JSON. */
  readonly crypto_config: string
  /** Time of the first block, Unix seconds. */
  readonly created_at: number
}

export interface StoredChain extends ChainRow {
  /** Of the latest block; -1: there is none. */
  readonly height: number
}

export interface BlockRow {
  readonly height: number
  readonly block_hash: string
  /** Unix seconds. */
  readonly timestamp: number
  readonly block_json: string
}

/** A call whose promise resolves is on disk. One that fails has done nothing. */
export interface ChainRows {
  /** What the log of a node should say about the file. */
  readonly remark?: string | undefined
  chains(): Promise<readonly StoredChain[]>
  /**
   * In the order of their heights, `max` at most, and fewer if they are large. None: the chain ends
   * before.
   */
  read(chainId: string, height: number, max: number): Promise<readonly BlockRow[]>
  /** Replaces all that is stored of a chain. */
  save(chain: ChainRow, blocks: readonly BlockRow[]): Promise<void>
  /**
   * Continues a chain, or begins it. Rejects when the first of them does not follow the last one
   * stored.
   * @param follows hash of the block before them; empty: there is none
   */
  append(chain: ChainRow, blocks: readonly BlockRow[], follows: string): Promise<void>
  /** Size of its file; undefined: it has none of its own. */
  bytes?(): number | undefined
  close(): Promise<void>
}

const CHANGED = 'another program has changed this chain, so open it again'

/** @throws StorageError when the first of some blocks does not stand where the stored ones end */
export function checkHeight(expected: number, [first]: readonly BlockRow[]): void {
  if (first !== undefined && first.height !== expected)
    throw new StorageError(
      'storage_exists',
      `Block height mismatch: expected ${expected}, got ${first.height}: ${CHANGED}`,
    )
}

/** @throws StorageError when the last block that is stored is another one */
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
