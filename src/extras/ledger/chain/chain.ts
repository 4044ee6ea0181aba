/**
 * An immutable chain of blocks. Adding a block returns a new chain.
 *
 * The old and new chains share their blocks, so adding takes constant time at any height.
 */
import type { Env } from '../../../core/base/index.ts'
import { RawJson } from '../../../core/wire/index.ts'
import {
  type Block,
  blockInconsistency,
  blockJson,
  blockProblem,
  createGenesis,
  decodeBlock,
  hasWork,
  nextBlock,
} from './block.ts'
import { BlockLog } from './block-log.ts'
import {
  type ConsensusConfig,
  type CryptoConfig,
  configJson,
  consensusOf,
  cryptoOf,
} from './config.ts'
import { BlockError, ChainError } from './errors.ts'
import { fieldsOf } from './record-text.ts'
import { spacedJson, timeText } from './text.ts'
import type { CheckSignature, Transaction, TransactionRules } from './transaction.ts'

/**
 * Additional rules that the holder of a chain enforces. They are not part of the chain, so other
 * holders may be less strict.
 */
export interface ChainRules {
  /** The public key of each known sender. */
  readonly keys?: Readonly<Record<string, string>>
  /**
   * The miners that may create blocks. By default, any miner may. Blocks are not signed, so this
   * does not protect against a miner that uses a false name.
   */
  readonly authorities?: readonly string[]
}

export interface ChainInit {
  readonly genesis: Block
  /** The chain's id. Defaults to `default`. */
  readonly id?: string | undefined
  readonly consensus?: Partial<ConsensusConfig> | undefined
  readonly crypto?: Partial<CryptoConfig> | undefined
  readonly rules?: ChainRules | undefined
}

export interface ChainSummary {
  readonly chain_id: string
  readonly height: number
  readonly total_blocks: number
  readonly total_transactions: number
  readonly total_work: number
  readonly latest_block_hash: string
  readonly latest_timestamp: number
  readonly consensus_type: string
}

/**
 * The cap on a block's difficulty when competing chains are compared. Claiming a high difficulty
 * costs nothing, and the block hash does not cover it.
 */
const WORK_COUNTED_MAX = 100
const DIFFICULTY_MAX = 100

type ChainParts = Pick<Chain, 'consensus' | 'crypto' | 'id' | 'rules'>

interface Totals {
  readonly transactions: number
  readonly work: number
  readonly countedWork: number
}

export class Chain {
  readonly id: string
  readonly consensus: ConsensusConfig
  readonly crypto: CryptoConfig
  readonly rules: ChainRules
  readonly height: number
  readonly #log: BlockLog
  readonly #totals: Totals

  /** Use {@link createChain} or {@link decodeChain} to create an instance. */
  constructor(parts: ChainParts, log: BlockLog, height: number, totals: Totals) {
    this.id = parts.id
    this.consensus = parts.consensus
    this.crypto = parts.crypto
    this.rules = parts.rules
    this.height = height
    this.#log = log
    this.#totals = totals
  }

  get genesis(): Block {
    return this.#log.at(0) as Block
  }

  get latest(): Block {
    return this.#log.at(this.height) as Block
  }

  at(height: number): Block | undefined {
    return height <= this.height ? this.#log.at(height) : undefined
  }

  withHash(blockHash: string): Block | undefined {
    return this.at(this.#log.heightOfHash(blockHash) ?? -1)
  }

  find(
    transactionId: string,
  ): { readonly block: Block; readonly transaction: Transaction } | undefined {
    const block = this.at(this.#log.heightOfTransaction(transactionId) ?? -1)
    const transaction = block?.transactions.find(({ transaction_id: id }) => id === transactionId)
    return block === undefined || transaction === undefined ? undefined : { block, transaction }
  }

  *blocks(from = 0): Generator<Block> {
    for (let height = from; height <= this.height; height++) yield this.#log.at(height) as Block
  }

  /** Returns the fees that a node has received, minus the fees that it has paid. */
  balance(node: string): number {
    let sum = 0
    for (const { transactions } of this.blocks()) {
      for (const { fee, receiver, sender } of transactions)
        sum += (receiver === node ? fee : 0) - (sender === node ? fee : 0)
    }
    return sum
  }

  /** Returns the reason why a block cannot be added at the time `now`, or undefined if it can. */
  problem(block: Block, now: number): string | undefined {
    return blockInconsistency(block) ?? this.#problem(block, now)
  }

  /**
   * Returns a new chain with the block appended.
   * @throws {BlockError} If the block is invalid or does not follow the latest block.
   */
  add(block: Block, now: number): Chain {
    return this.#with(block, 'Invalid block: cannot be added to chain', this.problem(block, now))
  }

  /**
   * Appends a block that was already accepted elsewhere. It is validated as of its own timestamp,
   * because it was not in the future when it was accepted.
   * @param given JSON text, or the value parsed from it.
   * @throws {BlockError} If the block is invalid or does not follow the latest block.
   */
  restore(given: unknown): Chain {
    return this.restoreDecoded(decodeBlockAt(this.height + 1, given))
  }

  /**
   * Like `restore`, but takes a block that has already been decoded.
   * @throws {BlockError} If the block is invalid or does not follow the latest block.
   */
  restoreDecoded(block: Block, checkSignature?: CheckSignature): Chain {
    return this.#with(block, 'Invalid block', this.#problem(block, block.timestamp, checkSignature))
  }

  #problem(block: Block, now: number, checkSignature?: CheckSignature): string | undefined {
    return (
      blockProblem(block, this.latest, now, transactionRules(this), checkSignature) ??
      ruleProblem(block, this, (id) => this.#heightOf(id))
    )
  }

  #heightOf(transactionId: string): number | undefined {
    const height = this.#log.heightOfTransaction(transactionId)
    return height !== undefined && height <= this.height ? height : undefined
  }

  #with(block: Block, refusal: string, problem: string | undefined): Chain {
    const next = this.height + 1
    if (problem !== undefined)
      throw new BlockError(`${refusal} at height ${next}: ${problem}`, { height: next })
    // The block's creator may already have added it to this same chain, in which case the log can
    // be reused.
    const log =
      this.#log.length === next || this.#log.at(next) === block
        ? this.#log
        : this.#log.upTo(this.height)
    if (log.length === next) log.push(block)
    return new Chain(this, log, next, totalsWith(this.#totals, block))
  }

  /**
   * Returns the chain truncated after `height`.
   * @param parts The id, configuration and rules of the result. Defaults to those of this chain.
   */
  #upTo(height: number, parts: ChainParts = this): Chain {
    const totals = this.blocks()
      .take(height + 1)
      .reduce(totalsWith, NOTHING)
    return new Chain(parts, this.#log.upTo(height), height, totals)
  }

  /**
   * Returns a chain that has the blocks of `other`, but the id, configuration and rules of this
   * chain.
   * @throws {ChainError} If `other` has a different first block.
   * @throws {BlockError} For the first block that breaks one of this chain's rules.
   */
  following(other: Chain): Chain {
    const isSame = (one: Block | undefined, another: Block | undefined) =>
      one?.block_hash === another?.block_hash && one?.header_hash === another?.header_hash
    if (!isSame(this.genesis, other.genesis))
      throw new ChainError(
        `a foreign chain: its first block is ${other.genesis.block_hash}, and that of ${this.id} is ${this.genesis.block_hash}`,
      )
    let height = Math.min(this.height, other.height)
    while (!isSame(this.at(height), other.at(height))) height--
    let chain: Chain = height === this.height ? this : this.#upTo(height)
    for (const block of other.blocks(height + 1))
      chain = chain.restoreDecoded(block, skipSignatureCheck)
    return chain
  }

  /**
   * Returns a copy of the chain that ends at the given block, so that it can continue differently
   * from there.
   * @throws {ChainError} If no block has that hash.
   */
  fork(blockHash: string): Chain {
    const block = this.withHash(blockHash)
    if (block === undefined) throw new ChainError(`Block ${blockHash} not found`)
    const { consensus, crypto, id, rules } = this
    return this.#upTo(block.height, { id: `${id}_fork`, consensus, crypto, rules })
  }

  /** Returns the difficulty that keeps the time between blocks close to its target. */
  nextDifficulty(): number {
    const { block_time_target: target, difficulty_adjustment_interval: interval } = this.consensus
    const { difficulty, timestamp } = this.latest
    if (this.height < interval) return difficulty
    const first = this.at(this.height - interval + 1) as Block
    const average = (timestamp - first.timestamp) / Math.max(1, interval - 1)
    if (average < target / 2) return Math.min(2 * difficulty, DIFFICULTY_MAX)
    return average > 2 * target ? Math.max(Math.floor(difficulty / 2), 1) : difficulty
  }

  summary(): ChainSummary {
    const { transactions, work } = this.#totals
    return {
      chain_id: this.id,
      height: this.height,
      total_blocks: this.height + 1,
      total_transactions: transactions,
      total_work: work,
      latest_block_hash: this.latest.block_hash,
      latest_timestamp: this.latest.timestamp,
      consensus_type: this.consensus.consensus_type,
    }
  }

  /**
   * Whether another chain with the same first block should win over this one, because it has more
   * work, or equal work and a later last block.
   */
  isSurpassedBy(other: Chain): boolean {
    if (other.genesis.block_hash !== this.genesis.block_hash) return false
    const more = other.#totals.countedWork - this.#totals.countedWork
    return more > 0 || (more === 0 && other.latest.timestamp > this.latest.timestamp)
  }
}

/** Skips signature checks, because a chain in memory has already verified its signatures. */
const skipSignatureCheck: CheckSignature = () => undefined

/**
 * Checks the chain-wide rules, which cannot be checked from the previous block alone. Returns the
 * violation, or undefined if there is none.
 * @param heightOf Returns the height of the block that contains a transaction, if the chain already
 *   has that transaction.
 */
export function ruleProblem(
  block: Block,
  { consensus, rules }: Pick<Chain, 'consensus' | 'rules'>,
  heightOf: (transactionId: string) => number | undefined,
): string | undefined {
  const { consensus_type, max_transactions_per_block: most } = consensus
  const { authorities } = rules
  const { miner, transactions } = block
  if (authorities !== undefined && !authorities.includes(miner))
    return `${miner} is not one of the authorities that may create blocks`
  if (consensus_type === 'proof_of_work' && !hasWork(block))
    return `its hash ${block.block_hash} does not begin with 0000`
  if (transactions.length > most)
    return `it has ${transactions.length} transactions, and at most ${most} are allowed`
  const own = new Set<string>()
  for (const { transaction_id: id } of transactions) {
    const height = own.has(id) ? block.height : heightOf(id)
    if (height !== undefined) return `transaction ${id} is already in block ${height}`
    own.add(id)
  }
  return undefined
}

/**
 * Creates a chain that contains only its first block.
 * @throws {ChainError} If the id or configuration is invalid.
 * @throws {BlockError} If the first block is invalid.
 */
export function createChain(
  env: Pick<Env, 'clock' | 'random'>,
  init: Omit<ChainInit, 'genesis'> & { readonly genesis?: Block } = {},
): Chain {
  const { genesis = createGenesis(env, { miner: 'genesis' }) } = init
  return begun({ ...init, genesis }, env.clock.wall())
}

/**
 * Starts a chain from a given first block, which is validated at the time `now`.
 * @throws {ChainError} If the id or configuration is invalid.
 * @throws {BlockError} If the first block is invalid.
 */
export function begun(
  { consensus, crypto, genesis, id = 'default', rules = {} }: ChainInit,
  now: number,
): Chain {
  if (id === '') throw new ChainError('Chain ID cannot be empty')
  const problem =
    blockInconsistency(genesis) ??
    blockProblem(genesis, undefined, now, { require_signatures: false, keys: rules.keys })
  if (problem !== undefined)
    throw new BlockError(`Invalid genesis block of chain ${id}: ${problem}`, { height: 0 })
  const log = new BlockLog()
  log.push(genesis)
  return new Chain(
    { id, consensus: consensusOf(consensus), crypto: cryptoOf(crypto), rules },
    log,
    0,
    totalsWith(NOTHING, genesis),
  )
}

/**
 * Builds the next block from the transactions, and returns the chain with that block appended.
 * @throws {BlockError} If the block is invalid.
 */
export function extended(
  env: Pick<Env, 'clock' | 'random'>,
  chain: Chain,
  miner: string,
  transactions: readonly Transaction[],
): Chain {
  return chain.add(nextBlock(env, chain.latest, { miner, transactions }), env.clock.wall())
}

export function transactionRules({
  crypto,
  rules,
}: Pick<Chain, 'crypto' | 'rules'>): TransactionRules {
  return { require_signatures: crypto.require_signatures, keys: rules.keys }
}

/** Serializes a chain exactly as the Python implementation does. */
export function chainJson(chain: Chain): string {
  const { consensus, crypto, genesis, id, latest } = chain
  const summary = spacedJson({
    ...chain.summary(),
    latest_timestamp: new RawJson(timeText(latest)),
  })
  return `{"chain_id": ${spacedJson(id)}, "genesis_block": ${blockJson(genesis)}, "blocks": [${[...chain.blocks(1)].map(blockJson).join(', ')}], "consensus_config": ${configJson(consensus)}, "crypto_config": ${configJson(crypto)}, "summary": ${summary}}`
}

/**
 * Decodes and fully verifies a chain written by any implementation.
 * @param given JSON text, or the value parsed from it.
 * @param now The current time in Unix seconds. The first block must not be dated in the future.
 * @throws {ChainError} If the chain's structure or configuration is invalid.
 * @throws {BlockError} If a block is invalid.
 */
export function decodeChain(given: unknown, now: number, rules: ChainRules = {}): Chain {
  const fields = fieldsOf(given, 'a chain', ChainError)
  const { blocks, chain_id: id, consensus_config, crypto_config, genesis_block } = fields
  if (typeof id !== 'string' || !Array.isArray(blocks))
    throw new ChainError('a chain must have a chain_id, a genesis_block and a list of blocks')
  const parts = { consensus: consensusOf(consensus_config), crypto: cryptoOf(crypto_config) }
  const chain = begun({ id, genesis: decodeBlockAt(0, genesis_block), ...parts, rules }, now)
  return blocks.reduce<Chain>((held, block) => held.restore(block), chain)
}

/**
 * Decodes the block that is expected at `height`, and names that height in any error.
 * @throws {BlockError} If the block is invalid.
 */
export function decodeBlockAt(height: number, given: unknown): Block {
  try {
    return decodeBlock(given)
  } catch (error) {
    throw error instanceof BlockError
      ? new BlockError(`Invalid block at height ${height}: ${error.message}`, {
          height,
          cause: error,
        })
      : error
  }
}

const NOTHING: Totals = { transactions: 0, work: 0, countedWork: 0 }

function totalsWith({ countedWork, transactions, work }: Totals, block: Block): Totals {
  return {
    transactions: transactions + block.transactions.length,
    work: work + block.difficulty,
    countedWork: countedWork + Math.min(block.difficulty, WORK_COUNTED_MAX),
  }
}
