/**
 * Decides the order of dials. Configured peers come before others, and peers that were never
 * reached come before those that were. Each node breaks ties in its own order, because otherwise
 * all nodes of a fabric would dial the same peer at once.
 */
import { blake2s } from '@noble/hashes/blake2.js'
import { compareCodePoints } from '../../../core/wire/index.ts'

export interface DialRank {
  readonly nodeId: string
  readonly seed: boolean
  readonly everReached: boolean
  /** The number of consecutive failed dials. */
  readonly failures: number
  /** The time of the last attempt in monotonic milliseconds, or -Infinity if there was none. */
  readonly lastAttemptMs: number
  /** The tie-breaker computed by {@link peerSpread}. */
  readonly spread: number
}

/** Returns a comparator that sorts due candidates into the order in which to dial them. */
export function byDialPriority(connectedRatio: number): (a: DialRank, b: DialRank) => number {
  const newcomersFirst = connectedRatio < 0.7
  return (a, b) =>
    priorityClass(a) - priorityClass(b) ||
    (newcomersFirst ? Number(a.everReached) - Number(b.everReached) : 0) ||
    a.failures - b.failures ||
    order(a.lastAttemptMs, b.lastAttemptMs) ||
    a.spread - b.spread ||
    compareCodePoints(a.nodeId, b.nodeId)
}

function priorityClass({ seed, everReached }: DialRank): number {
  if (!seed) return 2
  return everReached ? 1 : 0
}

/** Compares two numbers without subtracting, because the difference of two infinities is NaN. */
function order(a: number, b: number): number {
  if (a === b) return 0
  return a < b ? -1 : 1
}

/**
 * Returns this node's tie-breaker for a peer, from 0 to 1. It is a BLAKE2s hash of both node ids.
 */
export function peerSpread(localNodeId: string, peerNodeId: string): number {
  // The digest length is a parameter of BLAKE2s, so a short digest is not a prefix of a longer one.
  // OpenSSL offers only the full length and cannot be used here.
  const digest = blake2s(new TextEncoder().encode(`${localNodeId}|${peerNodeId}`), { dkLen: 8 })
  return Number(new DataView(digest.buffer, digest.byteOffset, 8).getBigUint64(0)) / (2 ** 64 - 1)
}
