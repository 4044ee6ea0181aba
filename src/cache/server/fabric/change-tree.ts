/**
 * Arranges recent changes as a tree: one root hash for all of them, a checksum for each time slot
 * below it, and checksums for the parts of a slot below those. Two nodes descend only into the
 * branches that differ.
 */
import { MerkleTree } from '../../../core/base/index.ts'
import type { CacheChangeParts, CacheChangeRoot, CacheChangeSums } from '../../wire/index.ts'
import { sha256 } from '../keys.ts'
import type { Changes } from './changes.ts'

/**
 * This many of the oldest slots are not compared, because the other node may have begun to discard
 * them.
 */
const OLDEST_LEFT_OUT = 2
/** The maximum number of parts in one request, which makes it about 40 KB. */
const PARTS_MAX = 2_000

/** Builds the request that asks a node whether it knows the same changes. */
export function rootQuestion({ sums, to_slot, ...range }: CacheChangeSums): CacheChangeRoot {
  const from_slot = range.from_slot + OLDEST_LEFT_OUT
  const asked = Object.entries(sums).filter(([slot]) => Number(slot) >= from_slot)
  return { from_slot, to_slot, root: rootOf(Object.fromEntries(asked)) }
}

/** Returns the Merkle root of the slots' checksums. */
export function rootOf(sums: CacheChangeSums['sums']): string {
  return new MerkleTree(
    sha256,
    Object.entries(sums).map(([slot, sum]) => Buffer.from(`${slot} ${sum}`)),
  ).root
}

export interface PartsQuestion {
  readonly parts: CacheChangeParts
  /** The newest differing slot that did not fit into this request and must be compared later. */
  readonly rest: number | undefined
}

/**
 * Builds the request that asks a node for the changes that differ, newest first. Returns undefined
 * if there are no differences.
 */
export function partsQuestion(
  changes: Pick<Changes, 'parts' | 'sums'>,
  theirs: CacheChangeSums,
): PartsQuestion | undefined {
  const mine = changes.sums(theirs.to_slot, theirs.from_slot)
  const slots = [...new Set([...Object.keys(mine.sums), ...Object.keys(theirs.sums)])]
    .filter((slot) => mine.sums[slot] !== theirs.sums[slot] && Number(slot) >= mine.from_slot)
    .sort((a, b) => Number(b) - Number(a))
  if (slots.length === 0) return undefined
  const parts: Record<string, readonly string[]> = {}
  let count = 0
  for (const slot of slots) {
    if (count >= PARTS_MAX) return { parts, rest: Number(slot) }
    // If the other node has nothing for a slot, send no parts, so that the slot is compared as a
    // whole.
    parts[slot] = theirs.sums[slot] === undefined ? [] : changes.parts(Number(slot))
    count += 1 + parts[slot].length
  }
  return { parts, rest: undefined }
}
