/**
 * One hash for chained records that follow one another, and proofs that a record is one of them.
 */
import crypto from 'node:crypto'
import { type MerkleProof, MerkleTree, type Sha256, verifyMerkleProof } from '../../base/index.ts'
import type { ChainedRecord } from './record-chain.ts'

/** For a place that whoever changes the records can not change too. */
export interface RecordSeal {
  /** Numbers of the first and the last. */
  readonly sealed_records: readonly [number, number]
  /** Of a tree with the hashes of the records, as text. */
  readonly merkle_root: string
}

/** @param records at least one */
export function sealOf(records: readonly ChainedRecord[]): RecordSeal {
  const [first, last] = [records[0], records.at(-1)] as [ChainedRecord, ChainedRecord]
  return { sealed_records: [first.no, last.no], merkle_root: treeOf(records).root }
}

/** @param records all of the seal */
export function recordProof(records: readonly ChainedRecord[], no: number): MerkleProof {
  return treeOf(records).proof(records.findIndex((record) => record.no === no))
}

/**
 * Whether a record is among those of a seal.
 * @param proof as somebody has sent it
 */
export function isSealed(
  { hash }: ChainedRecord,
  proof: unknown,
  { merkle_root: root }: RecordSeal,
): boolean {
  return (
    isProof(proof) &&
    proof.leaf_data === Buffer.from(hash).toString('hex') &&
    proof.root_hash === root &&
    verifyMerkleProof(sha256, proof)
  )
}

function isProof(given: unknown): given is MerkleProof {
  const { proof_path: path } = (given ?? {}) as Partial<MerkleProof>
  return (
    Array.isArray(path) &&
    path.every(
      (step) => typeof step?.hash === 'string' && typeof step.is_right_sibling === 'boolean',
    )
  )
}

/** Undefined: this is no seal. */
export function recordSealIn(data: unknown): RecordSeal | undefined {
  const { merkle_root: root, sealed_records: range } = (data ?? {}) as Partial<RecordSeal>
  return Array.isArray(range) && range.length === 2 && typeof root === 'string'
    ? (data as RecordSeal)
    : undefined
}

function treeOf(records: readonly ChainedRecord[]): MerkleTree {
  return new MerkleTree(
    sha256,
    records.map(({ hash }) => Buffer.from(hash)),
  )
}

const sha256: Sha256 = (data) => crypto.hash('sha256', data)
