/**
 * A seal is a single hash over a run of consecutive chained records. This file creates seals, and
 * proofs that a record is covered by one.
 */
import crypto from 'node:crypto'
import { type MerkleProof, MerkleTree, type Sha256, verifyMerkleProof } from '../../base/index.ts'
import type { ChainedRecord } from './record-chain.ts'

/**
 * A seal is meant to be kept somewhere that a person who can alter the records cannot also alter.
 */
export interface RecordSeal {
  /** The numbers of the first and last sealed records. */
  readonly sealed_records: readonly [number, number]
  /** The root of a Merkle tree whose leaves are the records' hashes, as text. */
  readonly merkle_root: string
}

/**
 * Computes the seal for consecutive records.
 * @param records At least one record.
 */
export function sealOf(records: readonly ChainedRecord[]): RecordSeal {
  const [first, last] = [records[0], records.at(-1)] as [ChainedRecord, ChainedRecord]
  return { sealed_records: [first.no, last.no], merkle_root: treeOf(records).root }
}

/**
 * Builds the Merkle proof that record `no` is covered by a seal.
 * @param records All the records that the seal covers.
 */
export function recordProof(records: readonly ChainedRecord[], no: number): MerkleProof {
  return treeOf(records).proof(records.findIndex((record) => record.no === no))
}

/**
 * Checks whether a record is covered by a seal.
 * @param proof The proof as received, not yet validated.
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

/** Returns `data` as a seal, or undefined if it is not one. */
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
