/**
 * Who holds a chain that grows.
 *
 * A block is checked, then it is on disk, then others see it. While one is written, more can follow
 * it: they are stored together.
 */
import type { Env } from '../../../base/index.ts'
import type { ChainRows } from '../../../storage/index.ts'
import { type Block, nextBlock } from './block.ts'
import type { Chain } from './chain.ts'
import { blockRow, chainRow, type LoadOptions, loadChain } from './chain-store.ts'
import { ChainError } from './errors.ts'
import type { Transaction } from './transaction.ts'

export interface Ledger {
  /** What is stored. */
  readonly chain: Chain
  /** The same with blocks that are being written: what the next one follows. */
  readonly head: Chain
  /**
   * Adds a block that follows `head`.
   * @returns the chain with it, once it is stored
   * @throws BlockError, StorageError (by way of the promise)
   */
  add(block: Block): Promise<Chain>
  /**
   * Makes the next block of transactions.
   * @throws as {@link add}
   */
  append(miner: string, transactions: readonly Transaction[]): Promise<Block>
  /**
   * Takes up the blocks of another chain of the same origin; id and rules stay.
   * @throws ChainError, BlockError, StorageError (by way of the promise)
   */
  replace(chain: Chain): Promise<void>
}

export interface LedgerDeps {
  readonly env: Pick<Env, 'clock' | 'random'>
  /** Undefined: the chain ends with the process. */
  readonly rows?: ChainRows | undefined
}

interface Writing {
  readonly chain: Chain
  readonly block: Block
  readonly resolve: (chain: Chain) => void
  readonly reject: (error: unknown) => void
}

/** A ledger with a chain that is stored already, or need not be. */
export function createLedger({ env, rows }: LedgerDeps, initial: Chain): Ledger {
  let chain = initial
  let head = initial
  let waiting: Writing[] = []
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

  /** Those that follow what was not stored have nothing to follow. */
  function giveUp(error: unknown, group: readonly Writing[] = []): void {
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

  /** Of a chain that goes on from this one only the new blocks are written. */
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
        throw new ChainError(`blocks of chain ${chain.id} are being written: replace it after that`)
      const next = chain.following(other)
      isWriting = true
      // Blocks that are added meanwhile follow it.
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
 * A ledger with the chain that is stored under the id of `chain`, or else with this one, which is
 * then stored.
 * @throws ChainError, BlockError, StorageError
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
    // Another program may have begun it at the same moment.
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
