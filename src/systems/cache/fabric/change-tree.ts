/**
 * Recent changes as a tree: one hash for all of them, below it a sum for each slot of time, and
 * below that sums for parts of a slot. Nodes that compare go down only where they differ.
 */
import { MerkleTree } from '../../../base/index.ts'
import type { CacheChangeParts, CacheChangeRoot, CacheChangeSums } from '../../../wire/index.ts'
import { sha256 } from '../keys.ts'
import type { Changes } from './changes.ts'

/** The other node may have begun to forget them. */
const OLDEST_LEFT_OUT = 2
/** In one question, about 40 KB. */
const PARTS_MAX = 2_000

/** What asks a node whether it knows the same changes. */
export function rootQuestion({ sums, to_slot, ...range }: CacheChangeSums): CacheChangeRoot {
  const from_slot = range.from_slot + OLDEST_LEFT_OUT
  const asked = Object.entries(sums).filter(([slot]) => Number(slot) >= from_slot)
  return { from_slot, to_slot, root: rootOf(Object.fromEntries(asked)) }
}

/** Of sums by slot. */
export function rootOf(sums: CacheChangeSums['sums']): string {
  return new MerkleTree(
    sha256,
    Object.entries(sums).map(([slot, sum]) => Buffer.from(`${slot} ${sum}`)),
  ).root
}

export interface PartsQuestion {
  readonly parts: CacheChangeParts
  /** The newest slot that differs too, and has to wait: a question has a limit. */
  readonly rest: number | undefined
}

/** What asks a node for the changes that differ, newest first. Undefined: none do. */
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
    // A node that lacks a slot sends it as a whole.
    parts[slot] = theirs.sums[slot] === undefined ? [] : changes.parts(Number(slot))
    count += 1 + parts[slot].length
  }
  return { parts, rest: undefined }
}
