/**
 * The ledger: transactions, blocks and votes that nobody can change unnoticed, in the format of the
 * Python implementation.
 *
 * @example const signer = createSigner(generateKeyPair().private_key) await using ledger = await
 *   openLedger('shipping.sqlite', createChain({ id: 'shipping' })) const sent = createTransaction({
 *   sender: 'oak', receiver: 'elm', data: { crates: 12 } }) await ledger.append('oak',
 *   [signTransaction(sent, signer)]) // resolves when the block is on disk
 */
/// <reference lib="esnext.disposable" preserve="true" />
import './platform/node-version.ts'
import { consoleLog, createRealEnv, type Env, MerkleTree } from './base/index.ts'
import { openChainFile } from './storage/index.ts'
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
} from './systems/ledger/index.ts'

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
} from './base/index.ts'
export { StorageError } from './storage/index.ts'
export * from './systems/ledger/index.ts'
export { float, RawJson } from './wire/index.ts'

/** Where time and ids come from; default: this machine. */
type World = Pick<Env, 'clock' | 'random'>

/**
 * A hash for a list of bytes, and proofs that one is in it.
 * @throws MerkleTreeError
 */
export function createMerkleTree(leaves: readonly Uint8Array[] = []): MerkleTree {
  return new MerkleTree(sha256, leaves)
}

export function generateKeyPair(env?: World): KeyPair {
  return newKeyPair(env ?? world())
}

/** @throws TransactionError */
export function createTransaction(init: TransactionInit, env?: World): Transaction {
  return newTransaction(env ?? world(), init)
}

/**
 * The first block of a chain.
 * @throws BlockError
 */
export function createGenesis(init: GenesisInit, env?: World): Block {
  return newGenesis(env ?? world(), init)
}

/**
 * The block after `previous`.
 * @throws BlockError
 */
export function nextBlock(previous: Block, init: NextBlockInit, env?: World): Block {
  return newNextBlock(env ?? world(), previous, init)
}

/**
 * A chain of one block.
 * @throws ChainError, BlockError
 */
export function createChain(init: Partial<ChainInit> = {}, env?: World): Chain {
  return newChain(env ?? world(), init)
}

/**
 * Reads a chain of any implementation, as JSON text or what that was parsed to, and checks all of
 * it.
 * @throws ChainError, BlockError
 */
export function decodeChain(given: unknown, rules?: ChainRules, env?: World): Chain {
  return readChain(given, (env ?? world()).clock.wall(), rules)
}

export interface StoredLedger extends Ledger, AsyncDisposable {
  close(): Promise<void>
}

/**
 * A ledger in a SQLite file, which Python programs can open too. If the file has a chain with the
 * id of `chain`, the ledger goes on with that one.
 * @throws ChainError, BlockError, StorageError (by way of the promise)
 */
export async function openLedger(path: string, chain: Chain, env?: World): Promise<StoredLedger> {
  const rows = await openChainFile({ path })
  try {
    const ledger = await openStoredLedger({ env: env ?? world(), rows }, chain)
    return Object.assign(ledger, { close: rows.close, [Symbol.asyncDispose]: rows.close })
  } catch (error) {
    await rows.close()
    throw error
  }
}

/**
 * Checks a chain in a file, which is not changed.
 * @throws ChainError, BlockError, StorageError (by way of the promise)
 */
export async function verifyLedger(
  path: string,
  options: Omit<VerifyOptions, 'now'> = {},
): Promise<VerifiedChain> {
  const rows = await openChainFile({ path, isReadOnly: true })
  try {
    return await verifyStoredChain(rows, { now: world().clock.wall(), ...options })
  } finally {
    await rows.close()
  }
}

/**
 * An organisation that votes, and has each step on its chain.
 * @throws DaoError
 */
export function createDao(init: DaoInit, env?: World): Dao {
  return newDao(env ?? world(), init)
}

/**
 * @param given what `daoJson` printed, or what that was parsed to.
 * @throws DaoError, ChainError, BlockError
 */
export function decodeDao(
  given: unknown,
  options?: Parameters<typeof readDao>[2],
  env?: World,
): Dao {
  return readDao(env ?? world(), given, options)
}

/**
 * An organisation as a chain records it, so that everybody can count the votes.
 * @param init as it was created.
 * @throws DaoError
 */
export function replayDao(
  chain: Chain,
  init: Parameters<typeof replayStoredDao>[2],
  env?: World,
): Dao {
  return replayStoredDao(env ?? world(), chain, init)
}

/** An organisation that votes on a ledger others write to as well. */
export function createGovernance(ledger: Ledger, dao: Dao, env?: Env): Governance {
  return newGovernance({ env: env ?? world(), ledger }, dao)
}

/** A queue that has on record what it takes and where it sends it. */
export function createLedgerQueue(init?: LedgerQueueInit, env?: Env): LedgerQueue {
  return newLedgerQueue(env ?? world(), init)
}

/** Queues of several hubs, joined. */
export function createQueueBridge(options?: BridgeOptions, env?: Env): QueueBridge {
  return newQueueBridge(env ?? world(), options)
}

let made: Env | undefined

function world(): Env {
  made ??= createRealEnv({ log: consoleLog })
  return made
}
