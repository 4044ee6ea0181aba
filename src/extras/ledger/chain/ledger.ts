/**
 * A ledger holds a chain and appends blocks to it.
 *
 * Each block is validated, then written to disk, and only then becomes visible. More blocks can be
 * added while one is being written, and those are stored together.
 */
import type { Env } from '../../../core/base/index.ts'
import type { ChainRows } from '../../../core/storage/index.ts'
import { type Block, nextBlock } from './block.ts'
import type { Chain } from './chain.ts'
import { blockRow, chainRow, type LoadOptions, loadChain } from './chain-store.ts'
import { ChainError } from './errors.ts'
import type { Transaction } from './transaction.ts'

export interface Ledger {
  /** The chain as it is stored. */
  readonly chain: Chain
  /**
   * The chain including blocks that are still being written. The next block must follow this one.
   */
  readonly head: Chain
  /**
   * Adds a block that follows `head`. Rejects with BlockError if the block is invalid, and with
   * StorageError if it cannot be stored.
   * @returns The extended chain, once the block is stored.
   */
  add(block: Block): Promise<Chain>
  /**
   * Builds the next block from the transactions and adds it. Rejects with the same errors as
   * {@link add}.
   */
  append(miner: string, transactions: readonly Transaction[]): Promise<Block>
  /**
   * Adopts the blocks of another chain that has the same first block, keeping this ledger's id and
   * rules. Rejects with ChainError, BlockError or StorageError if that fails.
   */
  replace(chain: Chain): Promise<void>
}

export interface LedgerDeps {
  readonly env: Pick<Env, 'clock' | 'random'>
  /** Where the chain is stored. If it is undefined, the chain is kept only in memory. */
  readonly rows?: ChainRows | undefined
}

interface PendingBlock {
  readonly chain: Chain
  readonly block: Block
  readonly resolve: (chain: Chain) => void
  readonly reject: (error: unknown) => void
}

/** Creates a ledger for a chain that is already stored or does not need to be. */
export function createLedger({ env, rows }: LedgerDeps, initial: Chain): Ledger {
  let chain = initial
  let head = initial
  let waiting: PendingBlock[] = []
  let isWriting = false

  async function write(): Promise<void> {
    if (isWriting) return
    isWriting = true
    for (let group = waiting; group.length > 0; group = waiting) {
      waiting = []
      try {
        await rows?.append(
          chainRow(chain),
          group.map(({ block }) => blockRow(block)),
          chain.latest.block_hash,
        )
        for (const written of group) {
          chain = written.chain
          written.resolve(chain)
        }
      } catch (error) {
        giveUp(error, group)
      }
    }
    isWriting = false
  }

  /**
   * Rejects all pending blocks after a failed write, because they follow a block that was not
   * stored.
   */
  function giveUp(error: unknown, group: readonly PendingBlock[] = []): void {
    for (const { reject } of [...group, ...waiting]) reject(error)
    waiting = []
    head = chain
  }

  function add(block: Block): Promise<Chain> {
    return new Promise((resolve, reject) => {
      head = head.add(block, env.clock.wall())
      waiting.push({ chain: head, block, resolve, reject })
      void write()
    })
  }

  /**
   * If the new chain extends the stored one, only the new blocks are written. Otherwise the whole
   * chain is rewritten.
   */
  async function store(to: ChainRows, next: Chain): Promise<void> {
    if (next.at(chain.height) !== chain.latest)
      return await to.save(chainRow(next), [...next.blocks()].map(blockRow))
    await to.append(
      chainRow(next),
      [...next.blocks(chain.height + 1)].map(blockRow),
      chain.latest.block_hash,
    )
  }

  return {
    get chain() {
      return chain
    },
    get head() {
      return head
    },
    add,
    async append(miner, transactions) {
      const block = nextBlock(env, head.latest, { miner, transactions })
      await add(block)
      return block
    },
    async replace(other) {
      if (isWriting)
        throw new ChainError(
          `blocks of chain ${chain.id} are being written: wait for that to finish before you replace the chain`,
        )
      const next = chain.following(other)
      isWriting = true
      // Blocks that are added during the write must follow the new chain.
      head = next
      try {
        if (rows !== undefined) await store(rows, next)
        chain = next
      } catch (error) {
        giveUp(error)
        throw error
      } finally {
        isWriting = false
      }
      void write()
    },
  }
}

/**
 * Opens the stored chain that has the same id as `chain`. If there is none, it stores and uses
 * `chain`.
 * @throws {ChainError} If the stored chain cannot be loaded.
 * @throws {BlockError} If a stored block is invalid.
 * @throws {StorageError} If reading or writing fails.
 */
export async function openLedger(
  { env, rows }: LedgerDeps & { readonly rows: ChainRows },
  chain: Chain,
  options: Pick<LoadOptions, 'isOwn'> = {},
): Promise<Ledger> {
  const isStored = async () => (await rows.chains()).some(({ chain_id: id }) => id === chain.id)
  let isNew = !(await isStored())
  try {
    if (isNew) await rows.append(chainRow(chain), [...chain.blocks()].map(blockRow), '')
  } catch (error) {
    // Another process may have created the chain at the same moment.
    if (!(await isStored())) throw error
    isNew = false
  }
  return createLedger(
    { env, rows },
    isNew
      ? chain
      : await loadChain(rows, chain.id, { ...options, now: env.clock.wall(), rules: chain.rules }),
  )
}
