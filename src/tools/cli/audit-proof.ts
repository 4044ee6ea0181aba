/**
 * A proof that one audit record existed when the ledger sealed the records of its hour. It can be
 * verified without disclosing the other records.
 */
import { existsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { MerkleProof } from '../../core/base/index.ts'
import {
  type ChainedRecord,
  isSealed,
  openChainFile,
  type RecordSeal,
  readRecords,
  recordOfLine,
  recordProof,
  recordSealIn,
  StorageError,
  sealOf,
} from '../../core/storage/index.ts'
import {
  type Block,
  BlockError,
  blockJson,
  dataOf,
  decodeBlock,
  storedBlocks,
  type Transaction,
  transactionProblem,
} from '../../extras/ledger/index.ts'
import { CommandFailure } from './output/outcome.ts'

export interface AuditProof {
  /** The record's line in the audit log, exactly as it was written. */
  readonly record: string
  readonly proof: MerkleProof
  /** The ledger block that sealed the record. */
  readonly block: unknown
}

export interface CheckedProof {
  readonly record: ChainedRecord
  readonly block: Block
  /** The signed transaction that contains the seal. */
  readonly transaction: Transaction
}

interface Sealing {
  readonly seal: RecordSeal
  readonly block: Block
}

const LEDGER = 'ledger.sqlite'

/**
 * Builds the proof for the audit record with the given id or number.
 * @param directory The directory of the audit log. The ledger file is in its parent directory.
 * @throws {CommandFailure} If the record does not exist or cannot be proven.
 */
export async function proofFor(directory: string, wanted: string): Promise<AuditProof> {
  const all = await readRecords(directory)
  const found = all.find(({ record: { id, no } }) => id === wanted || `${no}` === wanted)
  if (found === undefined) {
    throw new CommandFailure(
      `There is no record ${wanted} in ${directory}: mpreg audit list --format json shows the ids.`,
    )
  }
  const { no } = found.record
  const { block, seal } = (await sealingBlock(join(dirname(directory), LEDGER), no)) ?? {}
  if (block === undefined || seal === undefined) {
    throw new CommandFailure(
      `The ledger has not sealed record ${wanted}. It seals each hour after that hour has ended, if enable_ledger is set.`,
    )
  }
  const [first, last] = seal.sealed_records
  const hour = all.flatMap(({ record }) => (record.no >= first && record.no <= last ? record : []))
  if (sealOf(hour).merkle_root !== seal.merkle_root) {
    throw new CommandFailure(
      `Records ${first} to ${last} are not those that the ledger has sealed: mpreg audit verify names what was changed.`,
    )
  }
  return { record: found.line, proof: recordProof(hour, no), block: JSON.parse(blockJson(block)) }
}

/**
 * Verifies an audit proof.
 * @param given The proof as it was received, not yet validated.
 * @throws {CommandFailure} If the proof is invalid. The message says which check failed.
 */
export function checkedProof(given: unknown): CheckedProof {
  const { block: sealing, proof, record: line } = (given ?? {}) as Partial<AuditProof>
  const record = recordOfLine(String(line))
  if (record === undefined) throw failure('the record was changed')
  const block = decoded(sealing)
  const [transaction] = block.transactions
  const seal = sealOfNode(block)
  if (transaction === undefined || seal === undefined) throw failure('its block seals no records')
  const problem = transactionProblem(transaction, block.timestamp, { require_signatures: true })
  if (problem !== undefined) throw failure(problem)
  if (!isSealed(record, proof, seal))
    throw failure('the record is not among those that the block seals')
  return { record, block, transaction }
}

const failure = (why: string) => new CommandFailure(`This proof is invalid: ${why}.`)

function decoded(given: unknown): Block {
  try {
    return decodeBlock(given)
  } catch (error) {
    throw error instanceof BlockError ? failure(error.message) : error
  }
}

/**
 * Finds the ledger block that sealed record number `no`.
 * @throws {CommandFailure} If the ledger cannot be read.
 */
async function sealingBlock(path: string, no: number): Promise<Sealing | undefined> {
  if (!existsSync(path)) return undefined
  try {
    return await sealingBlockIn(path, no)
  } catch (error) {
    if (error instanceof BlockError || error instanceof StorageError)
      throw new CommandFailure(`Error: ${path}: ${error.message}`, { cause: error })
    throw error
  }
}

async function sealingBlockIn(path: string, no: number): Promise<Sealing | undefined> {
  const rows = await openChainFile({ path, isReadOnly: true })
  try {
    for (const { chain_id: id } of await rows.chains()) {
      for await (const found of storedBlocks(rows, id)) {
        for (const { block_json: text } of found) {
          const block = decodeBlock(text)
          const seal = sealOfNode(block)
          if (seal !== undefined && no >= seal.sealed_records[0] && no <= seal.sealed_records[1])
            return { seal, block }
        }
      }
    }
    return undefined
  } finally {
    await rows.close()
  }
}

/**
 * Returns the seal in a block, provided that the node that made the block also sent it. Other
 * senders can record data that looks like a seal, but not under that node's name.
 */
function sealOfNode({ miner, transactions: [transaction] }: Block): RecordSeal | undefined {
  if (transaction?.sender !== miner) return undefined
  try {
    return recordSealIn(dataOf(transaction))
  } catch {
    // The data of a transaction is not necessarily JSON.
    return undefined
  }
}
