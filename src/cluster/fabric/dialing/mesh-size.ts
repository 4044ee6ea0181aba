/**
 * Computes how many links a node wants. With few candidates, it links to all of them. With many, it
 * wants about the square root of their number, and more while it lacks links or knowledge of the
 * fabric. A new fabric therefore connects quickly, and a settled one stays sparse.
 */
import { FULL_MESH_CANDIDATES_MAX } from './constants.ts'

/** The state of a node's links. */
export interface Mesh {
  /** The number of candidates, at least 1. */
  readonly targets: number
  /** The fraction of candidates that are linked, from 0 to 1. */
  readonly connectedRatio: number
}

/** Returns `part / whole`, clamped to the range from 0 to 1. A `whole` below 1 is treated as 1. */
export function share(part: number, whole: number): number {
  return Math.min(1, Math.max(0, part / Math.max(1, whole)))
}

/**
 * Returns how much of the fabric this node knows, from 0 to 1. It is the smaller of two fractions:
 * the candidates that are in the directory, and those that have functions in the catalog. Only
 * candidates are counted, because foreign and stale nodes would hide a gap.
 */
export function discoveryRatio(
  targets: number,
  inDirectory: number,
  owningFunctions: number,
): number {
  return Math.min(share(inDirectory, targets), share(owningFunctions, targets))
}

/**
 * Returns the dial pressure, which grows with the number of candidates and with the fraction of
 * them that have no link. It is 0 for up to 4 candidates.
 */
export function dialPressure({ targets, connectedRatio }: Mesh): number {
  return ((1 - connectedRatio) * Math.max(Math.sqrt(targets) - 2, 0)) / 2
}

/** Returns the number of links that a node wants. */
export function desiredConnections(
  { targets: n, connectedRatio: c }: Mesh,
  discovery: number,
): number {
  if (n <= FULL_MESH_CANDIDATES_MAX) return n
  const root = Math.floor(Math.sqrt(n))
  if (discovery >= 0.9) {
    const settled = Math.max(6, root + 2)
    return Math.min(n, c < 0.3 ? settled + 1 : settled)
  }
  return Math.min(
    n,
    Math.max(6, root + 4) + Math.max(deficitBonus(n, c), discoveryBonus(n, discovery)),
  )
}

function deficitBonus(n: number, c: number): number {
  if (c < 0.3) return Math.max(6, Math.floor(Math.sqrt(n)))
  if (c < 0.5) return Math.max(4, Math.floor(n ** 0.4))
  return c < 0.7 ? 2 : 0
}

function discoveryBonus(n: number, discovery: number): number {
  if (n < 24) return 0
  if (discovery < 0.5) return Math.floor(n * 0.35)
  if (discovery < 0.7) return Math.floor(n * 0.25)
  if (discovery < 0.85) return Math.floor(n * 0.15)
  return discovery < 0.95 ? Math.floor(n * 0.08) : 0
}

/**
 * Returns the number of extra links that a node may try while it knows too little of the fabric,
 * because its existing links may all lead to the same part of it.
 */
export function explorationSlots(
  { targets: n, connectedRatio: c }: Mesh,
  discovery: number,
): number {
  if (n < FULL_MESH_CANDIDATES_MAX || discovery >= 0.95) return 0
  const root = Math.floor(Math.sqrt(n))
  if (c < 0.3) return Math.max(2, root)
  return Math.max(c < 0.5 ? 2 : 1, Math.floor(root / 2))
}
