/** Builds deltas, and counts the changes that result from applying one. */
import type { CatalogDelta } from '../../../core/wire/index.ts'
import {
  CATALOG_KINDS,
  type CatalogEntry,
  type CatalogKey,
  type CatalogKind,
  REMOVALS_OF,
} from './kinds.ts'

/**
 * The number of entries of each kind that were added and removed. An entry that replaces an older
 * announcement counts as added.
 */
export type CatalogCounts = { [K in `${CatalogKind}_added` | `${CatalogKind}_removed`]: number }

const NO_COUNTS = Object.fromEntries(
  CATALOG_KINDS.flatMap((kind) => [
    [`${kind}_added`, 0],
    [`${kind}_removed`, 0],
  ]),
) as CatalogCounts

export function emptyCounts(): CatalogCounts {
  return { ...NO_COUNTS }
}

export function isAnyCounted(counts: CatalogCounts): boolean {
  for (const kind of CATALOG_KINDS)
    if (counts[`${kind}_added`] > 0 || counts[`${kind}_removed`] > 0) return true
  return false
}

export interface DeltaHeader {
  readonly update_id: string
  readonly cluster_id: string
  /** Unix seconds. */
  readonly sent_at: number
}

const NONE: readonly never[] = Object.freeze([])
const NO_LISTS = Object.fromEntries(
  CATALOG_KINDS.flatMap((kind) => [
    [kind, NONE],
    [REMOVALS_OF[kind], NONE],
  ]),
)

export type DeltaDraft = ReturnType<typeof draftDelta>

/** Creates a builder for a delta. The delta's removals must be applied before its additions. */
export function draftDelta() {
  const lists: Record<string, unknown[]> = {}
  let isEmpty = true
  const append = (list: string, item: unknown): void => {
    isEmpty = false
    const items = lists[list]
    if (items === undefined) lists[list] = [item]
    else items.push(item)
  }
  return {
    get isEmpty(): boolean {
      return isEmpty
    },
    add: (kind: CatalogKind, entry: CatalogEntry) => append(kind, entry),
    remove: (kind: CatalogKind, key: CatalogKey) => append(REMOVALS_OF[kind], key),
    /** Returns the finished delta. The draft must not be changed afterwards. */
    finish: ({ update_id, cluster_id, sent_at }: DeltaHeader) =>
      ({ update_id, cluster_id, sent_at, ...NO_LISTS, ...lists }) as unknown as CatalogDelta,
  }
}

/** Number of additions and removals in a delta. */
export function deltaSize(delta: CatalogDelta): number {
  let size = 0
  for (const kind of CATALOG_KINDS) size += delta[kind].length + delta[REMOVALS_OF[kind]].length
  return size
}
