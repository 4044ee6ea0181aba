/**
 * Proofs for one record of the audit: it was there when the ledger sealed its hour. The other
 * records need not be shown.
 */
import { existsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { MerkleProof } from '../base/index.ts'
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
} from '../storage/index.ts'
import {
  type Block,
  BlockError,
  blockJson,
  dataOf,
  decodeBlock,
  storedBlocks,
  type Transaction,
  transactionProblem,
} from '../systems/ledger/index.ts'
import { CommandFailure } from './output/outcome.ts'

export interface AuditProof {
  /** The line of the record, as it was written. */
  readonly record: string
  readonly proof: MerkleProof
  /** Of the ledger: it sealed the record. */
  readonly block: unknown
}

export interface CheckedProof {
  readonly record: ChainedRecord
  readonly block: Block
  /** Signs the seal. */
  readonly transaction: Transaction
}

interface Sealing {
  readonly seal: RecordSeal
  readonly block: Block
}

const LEDGER = 'ledger.sqlite'

/**
 * @param directory with the records; the ledger is beside it.
 * @throws CommandFailure when there is no such record, or no proof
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
      `The ledger has not sealed record ${wanted}: it seals an hour when that is over, while enable_ledger is set.`,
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
 * @param given the proof, as somebody has sent it.
 * @throws CommandFailure naming what does not hold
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

const failure = (why: string) => new CommandFailure(`This proof does not hold: ${why}.`)

function decoded(given: unknown): Block {
  try {
    return decodeBlock(given)
  } catch (error) {
    throw error instanceof BlockError ? failure(error.message) : error
  }
}

/** @throws CommandFailure when the ledger can not be read */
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
 * What a node has sealed: others can put on record what looks like it, but not in the name of the
 * node that makes the block.
 */
function sealOfNode({ miner, transactions: [transaction] }: Block): RecordSeal | undefined {
  if (transaction?.sender !== miner) return undefined
  try {
    return recordSealIn(dataOf(transaction))
  } catch {
    // What is recorded need not be JSON.
    return undefined
  }
}
