/** Converts between chains and their stored form. */

import {
  type BlockRow,
  type ChainRow,
  type ChainRows,
  checkHeight,
  type NodeStorage,
} from '../../../core/storage/index.ts'
import { canonicalJson, RawJson } from '../../../core/wire/index.ts'
import { type Block, blockJson } from './block.ts'
import { begun, type Chain, type ChainRules, decodeBlockAt } from './chain.ts'
import { configJson } from './config.ts'
import { BlockError, ChainError } from './errors.ts'
import { createSignatureChecks } from './signature-checks.ts'
import { spacedJson } from './text.ts'
import type { CheckSignature } from './transaction.ts'

/**
 * The number of blocks read at a time. Verifying them takes a few milliseconds, after which other
 * work can run.
 */
const PAGE = 100

export function chainRow({ consensus, crypto, genesis, id }: Chain): ChainRow {
  return {
    chain_id: id,
    consensus_config: configJson(consensus),
    crypto_config: configJson(crypto),
    created_at: genesis.timestamp,
  }
}

export function blockRow(block: Block): BlockRow {
  return {
    height: block.height,
    block_hash: block.block_hash,
    timestamp: block.timestamp,
    block_json: blockJson(block),
  }
}

export interface LoadOptions {
  /** The current time in Unix seconds. The first block must not be dated in the future. */
  readonly now: number
  readonly rules?: ChainRules
  /**
   * Set this if only this node writes to the store. Signatures in sealed blocks are then not
   * verified again, because they were verified before being stored and the seals prove that they
   * are unchanged.
   */
  readonly isOwn?: boolean
}

/**
 * Loads and verifies the stored chain with the given id. Rejects with ChainError if the chain is
 * missing or unreadable, and with BlockError if a block is invalid.
 */
export async function loadChain(
  rows: ChainRows,
  id: string,
  { isOwn = false, now, rules = {} }: LoadOptions,
): Promise<Chain> {
  const row = (await rows.chains()).find(({ chain_id: known }) => known === id)
  if (row === undefined) throw new ChainError(`Chain ${id} not found`)
  const parts = configOf(row)
  let chain = undefined as Chain | undefined
  await readBlocks(rows, id, (block, checkSignature) => {
    if (chain === undefined) chain = begun({ id, genesis: block, ...parts, rules }, now)
    else
      chain = chain.restoreDecoded(
        block,
        isOwn && block.header_hash !== undefined ? skipSignatureCheck : checkSignature,
      )
  })
  if (chain === undefined) throw new ChainError(`Chain ${id} has no blocks`)
  return chain
}

const skipSignatureCheck: CheckSignature = () => undefined

/**
 * Parses a stored chain's configuration.
 * @throws {ChainError} If it is not valid JSON.
 */
export function configOf({ chain_id: id, consensus_config, crypto_config }: ChainRow): {
  readonly consensus: object
  readonly crypto: object
} {
  try {
    return {
      consensus: JSON.parse(consensus_config) as object,
      crypto: JSON.parse(crypto_config) as object,
    }
  } catch (error) {
    throw new ChainError(
      `the configuration of chain ${id} cannot be read: ${(error as Error).message}`,
      { cause: error },
    )
  }
}

/**
 * Yields pages of stored blocks, starting at a height. The next page is prefetched while the caller
 * processes the current one.
 */
export async function* storedBlocks(
  rows: Pick<ChainRows, 'read'>,
  id: string,
  from = 0,
): AsyncGenerator<readonly BlockRow[]> {
  let page = rows.read(id, from, PAGE)
  for (let found = await page; found.length > 0; found = await page) {
    page = rows.read(id, (found.at(-1) as BlockRow).height + 1, PAGE)
    // Avoid an unhandled rejection if the caller stops early and never awaits this page.
    page.catch(() => {})
    yield found
  }
}

/**
 * Passes each stored block to `take`, along with a function that verifies signatures in background
 * threads. Rejects with BlockError for the first invalid block.
 */
export async function readBlocks(
  rows: Pick<ChainRows, 'read'>,
  id: string,
  take: (block: Block, checkSignature: CheckSignature) => void,
): Promise<void> {
  const signatures = createSignatureChecks()
  let height = 0
  try {
    for await (const found of storedBlocks(rows, id)) {
      for (const row of found) {
        if (row.height !== height)
          throw new BlockError(
            `Invalid block at height ${height}: it is missing, and block ${row.height} comes next`,
            { height },
          )
        take(blockIn(row), signatures.of(height))
        height++
      }
      await signatures.settled(PAGE)
    }
  } catch (error) {
    // An earlier block may have a bad signature, and that error should be reported first.
    await signatures.settled(0)
    throw error
  }
  await signatures.settled(0)
}

/**
 * Decodes a stored row.
 * @throws {BlockError} If the row is not exactly the stored form of a valid block.
 */
function blockIn(row: BlockRow): Block {
  const { block_hash, block_json: text, height, timestamp } = row
  const differs = (what: string) =>
    new BlockError(`Invalid block at height ${height}: ${what}: it was changed`, { height })
  const block = decodeBlockAt(height, text)
  if (block.height !== height) throw differs(`it says that its height is ${block.height}`)
  if (block.block_hash !== block_hash)
    throw differs(`it has the hash ${block.block_hash}, but is stored with ${block_hash}`)
  if (block.timestamp !== timestamp)
    throw differs(`it has the timestamp ${block.timestamp}, but is stored with ${timestamp}`)
  if (isAsPrinted(text, block)) return block
  throw differs('its text differs from what was written')
}

/**
 * Whether stored text matches the block's serialized form, apart from key order. Files from Python
 * nodes order the keys of a vector clock differently.
 */
function isAsPrinted(text: string, block: Block): boolean {
  const printed = blockJson(block)
  if (printed === text) return true
  const given = new RawJson(text)
  return spacedJson(given) === text && canonicalJson(given) === canonicalJson(new RawJson(printed))
}

/** Exposes an in-memory chain through the same read interface as stored chains. */
export function memoryRows(chain: Chain): Pick<ChainRows, 'chains' | 'read'> {
  return {
    chains: async () => [{ ...chainRow(chain), height: chain.height }],
    read: async (_id, height, max) => [...chain.blocks(height).take(max)].map(blockRow),
  }
}

/**
 * Stores a chain in a node's log store, for nodes that have no files. Each chain is one log, whose
 * state holds the chain's metadata.
 */
export function chainLogs({ logs }: NodeStorage, id: string): ChainRows {
  const log = `ledger/${id}`
  const texts = (blocks: readonly BlockRow[]) => blocks.map((block) => JSON.stringify(block))
  return {
    async chains() {
      const { next, state } = await logs.bounds(log)
      // Log positions start at 1, while block heights start at 0.
      return state === null ? [] : [{ ...(JSON.parse(state) as ChainRow), height: next - 2 }]
    },
    read: async (_id, height, max) =>
      (await logs.read(log, height + 1, max)).map((text) => JSON.parse(text) as BlockRow),
    async save(chain, blocks) {
      await logs.write(log, { from: 1, entries: texts(blocks), state: JSON.stringify(chain) })
    },
    async append(chain, blocks) {
      const { next } = await logs.bounds(log)
      checkHeight(next - 1, blocks)
      await logs.write(log, { entries: texts(blocks), state: JSON.stringify(chain) })
    },
    close: () => Promise.resolve(),
  }
}
