/**
 * Chains of blocks. A chain never changes: adding a block returns another one.
 *
 * Both share their blocks, so adding takes the same time at any height.
 */
import type { Env } from '../../../base/index.ts'
import { RawJson } from '../../../wire/index.ts'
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
 * What those who hold a chain ask of it besides. It is not part of the chain: others may ask for
 * less.
 */
export interface ChainRules {
  /** The public key of each sender that is known. */
  readonly keys?: Readonly<Record<string, string>>
  /**
   * Who may make blocks; default: anybody. Blocks are not signed, so this is no protection against
   * those who lie about their name.
   */
  readonly authorities?: readonly string[]
}

export interface ChainInit {
  readonly genesis: Block
  /** Default: `default`. */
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
 * The difficulty of a block counts up to this when chains compete: it costs nothing, and no hash
 * covers it.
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

  /** Made by {@link createChain} and {@link decodeChain}. */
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

  /** Fees that a node has received, less those it has paid. */
  balance(node: string): number {
    let sum = 0
    for (const { transactions } of this.blocks()) {
      for (const { fee, receiver, sender } of transactions)
        sum += (receiver === node ? fee : 0) - (sender === node ? fee : 0)
    }
    return sum
  }

  /** Why a block can not be the next one at the time `now`; undefined: it can. */
  problem(block: Block, now: number): string | undefined {
    return blockInconsistency(block) ?? this.#problem(block, now)
  }

  /** @throws BlockError */
  add(block: Block, now: number): Chain {
    return this.#with(block, 'Invalid block: cannot be added to chain', this.problem(block, now))
  }

  /**
   * Adds a block that others have taken already: it was not from the future then.
   * @param given JSON text, or what it was parsed to
   * @throws BlockError
   */
  restore(given: unknown): Chain {
    return this.restoreDecoded(decodeBlockAt(this.height + 1, given))
  }

  /**
   * The same for one that was read here.
   * @throws BlockError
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
    // Whoever made the block may have added it to this very chain already.
    const log =
      this.#log.length === next || this.#log.at(next) === block
        ? this.#log
        : this.#log.upTo(this.height)
    if (log.length === next) log.push(block)
    return new Chain(this, log, next, totalsWith(this.#totals, block))
  }

  /** @param parts default: those of this chain */
  #upTo(height: number, parts: ChainParts = this): Chain {
    const totals = this.blocks()
      .take(height + 1)
      .reduce(totalsWith, NOTHING)
    return new Chain(parts, this.#log.upTo(height), height, totals)
  }

  /**
   * The blocks of another chain, under the id, the configuration and the rules of this one.
   * @throws ChainError when it has another origin, BlockError for the first block that breaks a
   *   rule of this one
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
    for (const block of other.blocks(height + 1)) chain = chain.restoreDecoded(block, signedAsItIs)
    return chain
  }

  /**
   * The chain up to a block, to go on from there in another way.
   * @throws ChainError
   */
  fork(blockHash: string): Chain {
    const block = this.withHash(blockHash)
    if (block === undefined) throw new ChainError(`Block ${blockHash} not found`)
    const { consensus, crypto, id, rules } = this
    return this.#upTo(block.height, { id: `${id}_fork`, consensus, crypto, rules })
  }

  /** The difficulty that keeps the time between blocks near its target. */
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
   * Whether another chain of the same origin has more behind it: more work, or as much and a later
   * last block.
   */
  isSurpassedBy(other: Chain): boolean {
    if (other.genesis.block_hash !== this.genesis.block_hash) return false
    const more = other.#totals.countedWork - this.#totals.countedWork
    return more > 0 || (more === 0 && other.latest.timestamp > this.latest.timestamp)
  }
}

/** A chain that is in memory has checked its signatures. */
const signedAsItIs: CheckSignature = () => undefined

/**
 * Why a block breaks a rule of its chain that does not follow from the block before it; undefined:
 * it breaks none.
 * @param heightOf the block of a transaction that the chain has already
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
    return `${miner} is none of the authorities that may make blocks`
  if (consensus_type === 'proof_of_work' && !hasWork(block))
    return `its hash ${block.block_hash} does not begin with 0000`
  if (transactions.length > most)
    return `it has ${transactions.length} transactions, and at most ${most} are allowed`
  const own = new Set<string>()
  for (const { transaction_id: id } of transactions) {
    const height = own.has(id) ? block.height : heightOf(id)
    if (height !== undefined) return `transaction ${id} is in block ${height} already`
    own.add(id)
  }
  return undefined
}

/**
 * A chain of one block.
 * @throws ChainError, BlockError
 */
export function createChain(
  env: Pick<Env, 'clock' | 'random'>,
  init: Omit<ChainInit, 'genesis'> & { readonly genesis?: Block } = {},
): Chain {
  const { genesis = createGenesis(env, { miner: 'genesis' }) } = init
  return begun({ ...init, genesis }, env.clock.wall())
}

/** @throws ChainError, BlockError */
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
 * The chain with one more block.
 * @throws BlockError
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

/** As the Python implementation prints it. */
export function chainJson(chain: Chain): string {
  const { consensus, crypto, genesis, id, latest } = chain
  const summary = spacedJson({
    ...chain.summary(),
    latest_timestamp: new RawJson(timeText(latest)),
  })
  return `{"chain_id": ${spacedJson(id)}, "genesis_block": ${blockJson(genesis)}, "blocks": [${[...chain.blocks(1)].map(blockJson).join(', ')}], "consensus_config": ${configJson(consensus)}, "crypto_config": ${configJson(crypto)}, "summary": ${summary}}`
}

/**
 * Reads a chain of any implementation, and checks all of it.
 * @param given JSON text, or what it was parsed to
 * @param now Unix seconds: the first block may not be from the future
 * @throws ChainError, BlockError
 */
export function decodeChain(given: unknown, now: number, rules: ChainRules = {}): Chain {
  const fields = fieldsOf(given, 'a chain', ChainError)
  const { blocks, chain_id: id, consensus_config, crypto_config, genesis_block } = fields
  if (typeof id !== 'string' || !Array.isArray(blocks))
    throw new ChainError('a chain has a chain_id, a genesis_block and a list of blocks')
  const parts = { consensus: consensusOf(consensus_config), crypto: cryptoOf(crypto_config) }
  const chain = begun({ id, genesis: decodeBlockAt(0, genesis_block), ...parts, rules }, now)
  return blocks.reduce<Chain>((held, block) => held.restore(block), chain)
}

/**
 * A block that is to have a height.
 * @throws BlockError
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
