/**
 * Checking a stored chain from its first block to its last, in little memory however long it is.
 */
import type { ChainRows } from '../../../storage/index.ts'
import { type Block, blockProblem } from './block.ts'
import { type ChainRules, ruleProblem, transactionRules } from './chain.ts'
import { configOf, readBlocks } from './chain-store.ts'
import { consensusOf, cryptoOf } from './config.ts'
import { BlockError, ChainError } from './errors.ts'

export interface VerifyOptions {
  /** Default: the only chain that is stored. */
  readonly chainId?: string | undefined
  /** Unix seconds: the first block may not be from the future. */
  readonly now: number
  readonly rules?: ChainRules | undefined
  /**
   * Hash of a block that has to be there, or its first 16 digits: without one, blocks that are
   * missing at the end can not be noticed.
   */
  readonly expected?: string | undefined
  /** Called again and again with the number of blocks that are checked. */
  readonly onProgress?: ((blocks: number) => void) | undefined
}

export interface VerifiedChain {
  readonly chain_id: string
  readonly blocks: number
  readonly transactions: number
  readonly signed: number
  /** Every block has a hash that covers all of it. */
  readonly is_sealed: boolean
  readonly latest_block_hash: string
  /** Unix seconds. */
  readonly latest_timestamp: number
  /** The keys of each sender, of the first thousand. */
  readonly keys: ReadonlyMap<string, ReadonlySet<string>>
}

const SENDERS_NOTED_MAX = 1_000
const PROGRESS_BLOCKS = 1_000
const HASH_START = 16

/**
 * @throws BlockError for the first block that is not as it was made, ChainError when there is no
 *   such chain (by way of the promise)
 */
export async function verifyChain(
  rows: Pick<ChainRows, 'chains' | 'read'>,
  options: VerifyOptions,
): Promise<VerifiedChain> {
  const { chainId, expected, now, onProgress, rules = {} } = options
  const row = chosen(await rows.chains(), chainId)
  const id = row.chain_id
  const config = configOf(row)
  const held = { consensus: consensusOf(config.consensus), crypto: cryptoOf(config.crypto), rules }
  const required = transactionRules(held)
  const heights = new Map<string, number>()
  const keys = new Map<string, Set<string>>()
  let previous = undefined as Block | undefined
  let signed = 0
  let isFound = expected === undefined

  await readBlocks(rows, id, (block, checkSignature) => {
    const { block_hash: hash, height, timestamp, transactions } = block
    const isFirst = previous === undefined
    const time = isFirst ? now : timestamp
    const problem =
      blockProblem(
        block,
        previous,
        time,
        isFirst ? { ...required, require_signatures: false } : required,
        checkSignature,
      ) ??
      (isFirst ? undefined : ruleProblem(block, held, (transaction) => heights.get(transaction)))
    if (problem !== undefined)
      throw new BlockError(`Invalid block at height ${height}: ${problem}`, { height })
    for (const {
      public_key: key,
      sender,
      signature,
      transaction_id: transaction,
    } of transactions) {
      heights.set(transaction, height)
      if (signature === '') continue
      signed++
      noteKey(keys, sender, key)
    }
    isFound ||= expected !== undefined && expected.length >= HASH_START && hash.startsWith(expected)
    previous = block
    if ((height + 1) % PROGRESS_BLOCKS === 0) onProgress?.(height + 1)
  })
  if (previous === undefined) throw new ChainError(`Chain ${id} has no blocks`)
  const { block_hash, header_hash, height, timestamp } = previous
  if (!isFound)
    throw new BlockError(
      `block ${expected} is missing: chain ${id} ends at height ${height} with ${block_hash}`,
      { height },
    )
  return {
    chain_id: id,
    blocks: height + 1,
    transactions: heights.size,
    signed,
    is_sealed: header_hash !== undefined,
    latest_block_hash: block_hash,
    latest_timestamp: timestamp,
    keys,
  }
}

function noteKey(keys: Map<string, Set<string>>, sender: string, key: string): void {
  const known = keys.get(sender)
  if (known !== undefined) known.add(key)
  else if (keys.size < SENDERS_NOTED_MAX) keys.set(sender, new Set([key]))
}

function chosen<T extends { readonly chain_id: string }>(
  rows: readonly T[],
  id: string | undefined,
): T {
  const row = id === undefined ? rows[0] : rows.find(({ chain_id: known }) => known === id)
  const names = rows.map(({ chain_id: known }) => known).join(', ')
  if (row === undefined)
    throw new ChainError(
      id === undefined
        ? 'there is no chain in it'
        : `Chain ${id} not found${names && `: there is ${names}`}`,
    )
  if (id === undefined && rows.length > 1)
    throw new ChainError(`there are several chains, name one of them: ${names}`)
  return row
}
