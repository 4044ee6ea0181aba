/**
 * A block groups transactions, and is linked to the previous block by a hash.
 *
 * `block_hash` is computed as in the Python implementation. It covers the previous block, the
 * transactions and the timestamp, but not the height, miner, difficulty, vector clock or signers.
 * In a sealed chain, each block therefore has a second hash, `header_hash`, which covers
 * everything. Other implementations ignore it.
 */
import {
  type Env,
  emptyClock,
  happensBefore,
  InvalidVectorClockError,
  incrementClock,
  isObject,
  type MerkleProof,
  MerkleTree,
  sortedClockEntries,
  type VectorClock,
  vectorClock,
} from '../../../core/base/index.ts'
import { BlockError, TransactionError } from './errors.ts'
import { fieldsOf, isCount, isName, mayBeInteger, timeOf } from './record-text.ts'
import { hashOf, quotedText, sha256, type Timed, timeText, uuid } from './text.ts'
import {
  type CheckSignature,
  decodeTransaction,
  inconsistency,
  signingText,
  type Transaction,
  type TransactionRules,
  transactionJson,
  trustProblem,
} from './transaction.ts'

export interface Block extends Timed {
  readonly block_id: string
  readonly height: number
  /** The hash of the previous block, or an empty string for the first block. */
  readonly previous_hash: string
  /** The Merkle root of the transactions, or an empty string if there are none. */
  readonly merkle_root: string
  readonly vector_clock: VectorClock
  readonly transactions: readonly Transaction[]
  readonly miner: string
  readonly difficulty: number
  readonly nonce: number
  readonly block_hash: string
  /** A hash that covers the whole block. It is present only in sealed chains. */
  readonly header_hash?: string
}

export interface GenesisInit
  extends Partial<Omit<Block, 'block_hash' | 'header_hash' | 'merkle_root'>> {
  readonly miner: string
  /** Whether to seal the chain, which gives every block a hash that covers all its fields. */
  readonly isSealed?: boolean | undefined
}

export interface NextBlockInit {
  readonly miner: string
  readonly transactions?: readonly Transaction[] | undefined
  /** Defaults to the difficulty of the previous block. */
  readonly difficulty?: number | undefined
  readonly nonce?: number | undefined
}

/** The minimum increase in timestamp from one block to the next. */
const STEP_SECONDS = 1e-6

type World = Pick<Env, 'clock' | 'random'>

/**
 * Creates the first block of a chain.
 * @throws {BlockError} If a field is invalid.
 */
export function createGenesis(
  { clock, random }: World,
  { isSealed = false, ...given }: GenesisInit,
): Block {
  const parts = {
    block_id: uuid(random),
    height: 0,
    previous_hash: '',
    vector_clock: emptyClock,
    transactions: [],
    difficulty: 1,
    nonce: 0,
    timestamp: clock.wall(),
    ...given,
  }
  const block = blockOf(parts, parts)
  return isSealed ? { ...block, header_hash: headerHash(block, '') } : block
}

/**
 * Creates the block that follows `previous`. It is sealed if `previous` is sealed.
 * @throws {BlockError} If a field is invalid.
 */
export function nextBlock({ clock, random }: World, previous: Block, init: NextBlockInit): Block {
  const { difficulty = previous.difficulty, miner, nonce = 0, transactions = [] } = init
  const latest = transactions.reduce((time, { timestamp }) => Math.max(time, timestamp), 0)
  const counted = Object.fromEntries(
    sortedClockEntries(incrementClock(previous.vector_clock, miner)),
  )
  const parts = {
    block_id: uuid(random),
    height: previous.height + 1,
    previous_hash: previous.block_hash,
    vector_clock: counted,
    transactions,
    miner,
    difficulty,
    nonce,
    timestamp: Math.max(clock.wall(), latest, previous.timestamp + STEP_SECONDS),
  }
  const block = blockOf(parts, parts)
  return previous.header_hash === undefined
    ? block
    : { ...block, header_hash: headerHash(block, previous.header_hash) }
}

/**
 * Checks the fields and hashes of a block that an application may have assembled itself. Returns
 * the problem, or undefined if the block is consistent.
 */
export function blockInconsistency(block: Block): string | undefined {
  const wrong = fieldProblem(block)
  if (wrong !== undefined) return wrong
  for (const transaction of block.transactions) {
    const problem = inconsistency(transaction)
    if (problem !== undefined) return `transaction ${transaction.transaction_id}: ${problem}`
  }
  const { root } = treeOf(block.transactions)
  if (root !== block.merkle_root) return rootProblem(root, block.merkle_root)
  const hash = hashOf(hashText(block))
  return hash === block.block_hash ? undefined : `it has the hash ${hash}, not ${block.block_hash}`
}

/**
 * Returns the reason why a block cannot follow `previous` at the time `now`, or undefined if it
 * can. The block must have been created or decoded by this module.
 * @param previous The previous block, or undefined if `block` is the first one.
 */
export function blockProblem(
  block: Block,
  previous: Block | undefined,
  now: number,
  rules: TransactionRules,
  checkSignature?: CheckSignature,
): string | undefined {
  return (
    (previous === undefined ? firstProblem(block) : successorProblem(block, previous)) ??
    sealProblem(block, previous) ??
    transactionsProblem(block, now, rules, checkSignature)
  )
}

/**
 * Builds a proof that a transaction is in a block. Verifying it requires only the block's Merkle
 * root.
 * @throws {RangeError} If the block has no transaction at `index`.
 */
export function transactionProof(block: Block, index: number): MerkleProof {
  return treeOf(block.transactions).proof(index)
}

/**
 * Whether a block's hash satisfies proof of work. The block's difficulty has no effect on this
 * check.
 */
export function hasWork({ block_hash: hash }: Pick<Block, 'block_hash'>, prefix = '0000'): boolean {
  return hash.startsWith(prefix)
}

/** Serializes a block exactly as the Python implementation does. */
export function blockJson(block: Block): string {
  const { header_hash, transactions } = block
  const clock = Object.entries(block.vector_clock).map(
    ([node, count]) => `${quotedText(node)}: ${count}`,
  )
  const seal = header_hash === undefined ? '' : `, "header_hash": "${header_hash}"`
  return `{"block_id": ${quotedText(block.block_id)}, "height": ${block.height}, "previous_hash": "${block.previous_hash}", "merkle_root": "${block.merkle_root}", "vector_clock": {${clock.join(', ')}}, "transactions": [${transactions.map(transactionJson).join(', ')}], "miner": ${quotedText(block.miner)}, "difficulty": ${block.difficulty}, "nonce": ${block.nonce}, "timestamp": ${timeText(block)}, "block_hash": "${block.block_hash}"${seal}}`
}

/**
 * Decodes a block written by any implementation.
 * @param given JSON text, or the value parsed from it.
 * @throws {BlockError} If it is not a valid block, or one of its hashes does not match its
 *   contents.
 */
export function decodeBlock(given: unknown): Block {
  const fields = fieldsOf(given, 'a block', BlockError)
  const { block_hash: hash, header_hash, merkle_root: root, transactions: listed } = fields
  const height = isCount(fields.height) ? fields.height : undefined
  try {
    if (!Array.isArray(listed)) throw new BlockError('it has no list of transactions', { height })
    if (!isObject(fields.vector_clock)) throw new BlockError('it has no vector clock', { height })
    const parts = {
      ...(fields as unknown as Block),
      transactions: listed.map((one) => decodeTransaction(one)),
      vector_clock: vectorClock(fields.vector_clock as VectorClock),
    }
    let block = blockOf(parts, timeOf(fields.timestamp))
    if (root !== block.merkle_root)
      throw new BlockError(rootProblem(block.merkle_root, String(root)), { height })
    if (hash !== undefined && hash !== block.block_hash) {
      const other = mayBeInteger(block)
        ? blockOf(parts, { timestamp: block.timestamp, is_integer_time: true })
        : undefined
      if (hash !== other?.block_hash)
        throw new BlockError(`it has the hash ${block.block_hash}, not ${String(hash)}`, { height })
      block = other
    }
    if (header_hash === undefined) return block
    if (!isHash(header_hash)) throw new BlockError('a header hash has 64 hex digits', { height })
    return { ...block, header_hash }
  } catch (error) {
    if (!(error instanceof TransactionError || error instanceof InvalidVectorClockError))
      throw error
    throw new BlockError(error.message, { height, cause: error })
  }
}

function rootProblem(root: string, given: string): string {
  return root === ''
    ? 'Merkle root must be empty when there are no transactions'
    : `Merkle root does not match transactions: theirs is ${root}, not ${given || 'empty'}`
}

type BlockParts = Omit<Block, 'block_hash' | 'merkle_root'>

/**
 * Builds a block and computes its hashes. The properties are in the same order as in the JSON form.
 * @throws {BlockError} If a field is invalid.
 */
function blockOf(given: BlockParts, time: Timed): Block {
  const block = {
    block_id: given.block_id,
    height: given.height,
    previous_hash: given.previous_hash,
    merkle_root: '',
    vector_clock: given.vector_clock,
    transactions: given.transactions,
    miner: given.miner,
    difficulty: given.difficulty,
    nonce: given.nonce,
    timestamp: time.timestamp,
    block_hash: '',
    ...(time.is_integer_time && { is_integer_time: true as const }),
  }
  const wrong = fieldProblem(block)
  if (wrong !== undefined) throw new BlockError(wrong, { height: given.height })
  block.merkle_root = treeOf(given.transactions).root
  block.block_hash = hashOf(hashText(block))
  return block
}

function treeOf(transactions: readonly Transaction[]): MerkleTree {
  return new MerkleTree(
    sha256,
    transactions.map((transaction) => Buffer.from(signingText(transaction))),
  )
}

function hashText(block: Omit<Block, 'block_hash'>): string {
  return `${block.previous_hash}:${block.merkle_root}:${timeText(block)}:${block.nonce}`
}

/**
 * Computes the hash that covers the whole block.
 * @param before The previous block's header hash, or an empty string for the first block.
 */
function headerHash(
  { block_hash, block_id, difficulty, height, miner, transactions, vector_clock }: Block,
  before: string,
): string {
  const clock = sortedClockEntries(vector_clock).map(
    ([node, count]) => `${quotedText(node)}:${count}`,
  )
  const signed = transactions.map(({ public_key, signature }) => `${public_key}:${signature}`)
  return hashOf(
    `${before}:${block_hash}:${quotedText(block_id)}:${height}:${quotedText(miner)}:${difficulty}:{${clock.join()}}:[${signed.join()}]`,
  )
}

function fieldProblem(given: BlockParts): string | undefined {
  const { block_id, difficulty, height, miner, nonce, previous_hash, timestamp } = given
  if (!isName(block_id)) return 'Block ID cannot be empty'
  if (!isCount(height) || height < 0) return 'Block height cannot be negative'
  if (!isName(miner)) return 'Miner cannot be empty'
  if (!isCount(difficulty) || difficulty < 1) return 'Difficulty must be positive'
  if (!isCount(nonce) || nonce < 0) return 'Nonce cannot be negative'
  if (!(timestamp >= 0 && timestamp < Number.POSITIVE_INFINITY))
    return 'Timestamp cannot be negative'
  return previous_hash === '' || isHash(previous_hash)
    ? undefined
    : 'the hash of the previous block must have 64 hex digits'
}

const HASH = /^[0-9a-f]{64}$/

function isHash(given: unknown): given is string {
  return typeof given === 'string' && HASH.test(given)
}

function sealProblem(block: Block, previous: Block | undefined): string | undefined {
  const isSealed = (previous ?? block).header_hash !== undefined
  if (!isSealed)
    return block.header_hash === undefined
      ? undefined
      : 'it has a header hash, but the blocks before it have none'
  const header = headerHash(block, previous?.header_hash ?? '')
  return header === block.header_hash
    ? undefined
    : `it has the header hash ${header}, not ${block.header_hash ?? 'none'}`
}

function firstProblem({ height, previous_hash, vector_clock }: Block): string | undefined {
  if (height !== 0) return `the first block must have height 0, not ${height}`
  if (previous_hash !== '')
    return `it is the first block, but names ${previous_hash} as its predecessor`
  return Object.keys(vector_clock).length === 0
    ? undefined
    : 'the clock of the first block is empty'
}

function successorProblem(block: Block, previous: Block): string | undefined {
  const { height, previous_hash: follows, timestamp, vector_clock } = block
  if (height !== previous.height + 1)
    return `it has height ${height}, but ${previous.height + 1} is next`
  if (follows !== previous.block_hash)
    return `it follows ${follows || '""'}, but block ${previous.height} here is ${previous.block_hash}`
  if (!happensBefore(previous.vector_clock, vector_clock))
    return `its clock is not after that of block ${previous.height}`
  return timestamp > previous.timestamp
    ? undefined
    : `its time ${timeText(block)} is not after ${timeText(previous)} of block ${previous.height}`
}

function transactionsProblem(
  { transactions }: Block,
  now: number,
  rules: TransactionRules,
  checkSignature: CheckSignature | undefined,
): string | undefined {
  for (const transaction of transactions) {
    const problem = trustProblem(transaction, now, rules, checkSignature)
    if (problem !== undefined) return `transaction ${transaction.transaction_id}: ${problem}`
  }
  return undefined
}
