/**
 * Verifies a stored chain from its first block to its last. Blocks are streamed and only their
 * transaction ids are retained, so even a long chain needs little memory.
 */
import type { ChainRows } from '../../../core/storage/index.ts'
import { type Block, blockProblem } from './block.ts'
import { type ChainRules, ruleProblem, transactionRules } from './chain.ts'
import { configOf, readBlocks } from './chain-store.ts'
import { consensusOf, cryptoOf } from './config.ts'
import { BlockError, ChainError } from './errors.ts'

export interface VerifyOptions {
  /** The chain to verify. It can be omitted if only one chain is stored. */
  readonly chainId?: string | undefined
  /** The current time in Unix seconds. The first block must not be dated in the future. */
  readonly now: number
  readonly rules?: ChainRules | undefined
  /**
   * The hash, or at least its first 16 digits, of a block that must be in the chain. Without it,
   * blocks that are missing from the end cannot be detected.
   */
  readonly expected?: string | undefined
  /** Called periodically with the number of blocks verified so far. */
  readonly onProgress?: ((blocks: number) => void) | undefined
}

export interface VerifiedChain {
  readonly chain_id: string
  readonly blocks: number
  readonly transactions: number
  readonly signed: number
  /**
   * Whether the chain is sealed, meaning that every block has a hash that covers all its fields.
   */
  readonly is_sealed: boolean
  readonly latest_block_hash: string
  /** Time of the latest block, in Unix seconds. */
  readonly latest_timestamp: number
  /** The public keys used by each sender, for the first 1,000 senders. */
  readonly keys: ReadonlyMap<string, ReadonlySet<string>>
}

const SENDERS_NOTED_MAX = 1_000
const PROGRESS_BLOCKS = 1_000
const HASH_START = 16

/**
 * Verifies a stored chain and summarizes it. Rejects with BlockError for the first block that is
 * invalid or was changed, and with ChainError if the chain does not exist.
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
        ? 'it contains no chain'
        : `Chain ${id} not found${names && `: there is ${names}`}`,
    )
  if (id === undefined && rows.length > 1)
    throw new ChainError(`there are several chains, name one of them: ${names}`)
  return row
}
