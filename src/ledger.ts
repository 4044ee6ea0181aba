/**
 * The ledger: tamper-evident transactions, blocks and votes, in the format of the Python
 * implementation.
 *
 * @example
 * const signer = createSigner(generateKeyPair().private_key)
 * await using ledger = await openLedger('shipping.sqlite', createChain({ id: 'shipping' }))
 * const sent = createTransaction({ sender: 'oak', receiver: 'elm', data: { crates: 12 } })
 * // Resolves when the block is on disk.
 * await ledger.append('oak', [signTransaction(sent, signer)])
 */
/// <reference lib="esnext.disposable" preserve="true" />
import './core/platform/node-version.ts'
import { consoleLog, createRealEnv, type Env, MerkleTree } from './core/base/index.ts'
import { openChainFile } from './core/storage/index.ts'
import {
  type Block,
  type BridgeOptions,
  type Chain,
  type ChainInit,
  type ChainRules,
  type Dao,
  type DaoInit,
  type GenesisInit,
  type Governance,
  type KeyPair,
  type Ledger,
  type LedgerQueue,
  type LedgerQueueInit,
  type NextBlockInit,
  createChain as newChain,
  createDao as newDao,
  createGenesis as newGenesis,
  createGovernance as newGovernance,
  generateKeyPair as newKeyPair,
  createLedgerQueue as newLedgerQueue,
  nextBlock as newNextBlock,
  createQueueBridge as newQueueBridge,
  createTransaction as newTransaction,
  openLedger as openStoredLedger,
  type QueueBridge,
  decodeChain as readChain,
  decodeDao as readDao,
  replayDao as replayStoredDao,
  sha256,
  type Transaction,
  type TransactionInit,
  type VerifiedChain,
  type VerifyOptions,
  verifyChain as verifyStoredChain,
} from './extras/ledger/index.ts'

export {
  type CausalOrder,
  compareClocks,
  emptyClock,
  getTimestamp,
  happensBefore,
  InvalidVectorClockError,
  incrementClock,
  type MerkleProof,
  type MerkleTree,
  type MerkleTreeDocument,
  MerkleTreeError,
  maxTimestamp,
  mergeClocks,
  requireTimestamp,
  sortedClockEntries,
  totalEvents,
  type VectorClock,
  vectorClock,
} from './core/base/index.ts'
export { StorageError } from './core/storage/index.ts'
export { float, RawJson } from './core/wire/index.ts'
export * from './extras/ledger/index.ts'

/** The source of timestamps and ids. It defaults to this host's clock and random numbers. */
type World = Pick<Env, 'clock' | 'random'>

/**
 * Creates a Merkle tree, which gives one hash for a list of byte arrays and proofs that an element
 * is in the list.
 * @throws {MerkleTreeError} If a leaf looks like the padding of the tree.
 */
export function createMerkleTree(leaves: readonly Uint8Array[] = []): MerkleTree {
  return new MerkleTree(sha256, leaves)
}

export function generateKeyPair(env?: World): KeyPair {
  return newKeyPair(env ?? defaultEnv())
}

/**
 * Creates an unsigned transaction.
 * @throws {TransactionError} If `init` is invalid.
 */
export function createTransaction(init: TransactionInit, env?: World): Transaction {
  return newTransaction(env ?? defaultEnv(), init)
}

/**
 * Creates the first block of a chain.
 * @throws {BlockError} If `init` is invalid.
 */
export function createGenesis(init: GenesisInit, env?: World): Block {
  return newGenesis(env ?? defaultEnv(), init)
}

/**
 * Creates the block that follows `previous`.
 * @throws {BlockError} If `init` is invalid.
 */
export function nextBlock(previous: Block, init: NextBlockInit, env?: World): Block {
  return newNextBlock(env ?? defaultEnv(), previous, init)
}

/**
 * Creates a chain that has only its genesis block.
 * @throws {ChainError | BlockError} If `init` is invalid.
 */
export function createChain(init: Partial<ChainInit> = {}, env?: World): Chain {
  return newChain(env ?? defaultEnv(), init)
}

/**
 * Reads a chain written by any implementation, given as JSON text or as the parsed value, and
 * validates all of it.
 * @throws {ChainError | BlockError} If the chain or one of its blocks is invalid.
 */
export function decodeChain(given: unknown, rules?: ChainRules, env?: World): Chain {
  return readChain(given, (env ?? defaultEnv()).clock.wall(), rules)
}

export interface StoredLedger extends Ledger, AsyncDisposable {
  close(): Promise<void>
}

/**
 * Opens a ledger in a SQLite file, which the Python implementation can open too. If the file
 * already holds a chain with the same id as `chain`, the ledger continues that stored chain.
 *
 * Rejects with `ChainError` or `BlockError` if the chain is invalid, and with `StorageError` if the
 * file cannot be used.
 */
export async function openLedger(path: string, chain: Chain, env?: World): Promise<StoredLedger> {
  const rows = await openChainFile({ path })
  try {
    const ledger = await openStoredLedger({ env: env ?? defaultEnv(), rows }, chain)
    return Object.assign(ledger, { close: rows.close, [Symbol.asyncDispose]: rows.close })
  } catch (error) {
    await rows.close()
    throw error
  }
}

/**
 * Verifies a chain in a file, without changing the file.
 *
 * Rejects with `ChainError` or `BlockError` if the chain is invalid, and with `StorageError` if the
 * file cannot be read.
 */
export async function verifyLedger(
  path: string,
  options: Omit<VerifyOptions, 'now'> = {},
): Promise<VerifiedChain> {
  const rows = await openChainFile({ path, isReadOnly: true })
  try {
    return await verifyStoredChain(rows, { now: defaultEnv().clock.wall(), ...options })
  } finally {
    await rows.close()
  }
}

/**
 * Creates a DAO: an organisation whose members vote, and which records each step on its chain.
 * @throws {DaoError} If `init` is invalid.
 */
export function createDao(init: DaoInit, env?: World): Dao {
  return newDao(env ?? defaultEnv(), init)
}

/**
 * Restores a DAO from its JSON form.
 * @param given The output of `daoJson`, as text or as the parsed value.
 * @throws {DaoError | ChainError | BlockError} If the DAO, its chain or a block is invalid.
 */
export function decodeDao(
  given: unknown,
  options?: Parameters<typeof readDao>[2],
  env?: World,
): Dao {
  return readDao(env ?? defaultEnv(), given, options)
}

/**
 * Rebuilds a DAO from the steps that a chain records, so that any reader of the chain can count the
 * votes.
 * @param init The values with which the DAO was created.
 * @throws {DaoError} If the recorded steps cannot be replayed.
 */
export function replayDao(
  chain: Chain,
  init: Parameters<typeof replayStoredDao>[2],
  env?: World,
): Dao {
  return replayStoredDao(env ?? defaultEnv(), chain, init)
}

/** Runs a DAO on a shared ledger, which other writers also append to. */
export function createGovernance(ledger: Ledger, dao: Dao, env?: Env): Governance {
  return newGovernance({ env: env ?? defaultEnv(), ledger }, dao)
}

/** Creates a queue that records in a ledger which messages it accepts and where it sends them. */
export function createLedgerQueue(init?: LedgerQueueInit, env?: Env): LedgerQueue {
  return newLedgerQueue(env ?? defaultEnv(), init)
}

/** Creates a bridge that connects the ledger-backed queues of several hubs. */
export function createQueueBridge(options?: BridgeOptions, env?: Env): QueueBridge {
  return newQueueBridge(env ?? defaultEnv(), options)
}

let cachedEnv: Env | undefined

function defaultEnv(): Env {
  cachedEnv ??= createRealEnv({ log: consoleLog })
  return cachedEnv
}
