/**
 * The order of dials: configured peers come before others, and peers never reached before those
 * reached earlier. Among equals each node has an order of its own; otherwise all nodes of a fabric
 * would dial the same peer at once.
 */
import { blake2s } from '@noble/hashes/blake2.js'
import { compareCodePoints } from '../../wire/index.ts'

export interface DialRank {
  readonly nodeId: string
  readonly seed: boolean
  readonly everReached: boolean
  /** Failed dials in a row. */
  readonly failures: number
  /** Monotonic ms; -Infinity: never. */
  readonly lastAttemptMs: number
  /** Of {@link peerSpread}. */
  readonly spread: number
}

/** Sorts due candidates by the order in which to dial them. */
export function byDialPriority(connectedRatio: number): (a: DialRank, b: DialRank) => number {
  const newcomersFirst = connectedRatio < 0.7
  return (a, b) =>
    standing(a) - standing(b) ||
    (newcomersFirst ? Number(a.everReached) - Number(b.everReached) : 0) ||
    a.failures - b.failures ||
    order(a.lastAttemptMs, b.lastAttemptMs) ||
    a.spread - b.spread ||
    compareCodePoints(a.nodeId, b.nodeId)
}

function standing({ seed, everReached }: DialRank): number {
  if (!seed) return 2
  return everReached ? 1 : 0
}

/** Not a subtraction: the difference of infinities is NaN. */
function order(a: number, b: number): number {
  if (a === b) return 0
  return a < b ? -1 : 1
}

/** The position of a peer among equals for this node, 0 to 1: a BLAKE2s hash of both ids. */
export function peerSpread(localNodeId: string, peerNodeId: string): number {
  // The length is a parameter of the hash: a short digest is not the beginning of a longer one, and
  // OpenSSL has the longest only.
  const digest = blake2s(new TextEncoder().encode(`${localNodeId}|${peerNodeId}`), { dkLen: 8 })
  return Number(new DataView(digest.buffer, digest.byteOffset, 8).getBigUint64(0)) / (2 ** 64 - 1)
}
