/**
 * Checks whether a fabric has converged. It has if every node lists exactly the other live nodes as
 * peers, and its catalog has the same entries for each owner as that owner's own catalog.
 */
import type { NodeView } from './node-view.ts'

/** The maximum number of differences to list. */
const DIFFERENCES_MAX = 20

/**
 * Describes the differences between the nodes' views. The list is empty if there are none.
 *
 * @param views One view for each live node.
 */
export function disagreements(views: readonly NodeView[]): string[] {
  const found: string[] = []
  const entriesOf = new Map(
    views.map((view) => [view.node_id, view.catalog.get(view.node_id) ?? []]),
  )
  for (const view of views) {
    found.push(...peerDifferences(view, entriesOf), ...catalogDifferences(view, entriesOf))
    if (found.length >= DIFFERENCES_MAX) break
  }
  return found.slice(0, DIFFERENCES_MAX)
}

/** Maps each live node to its entries, as they appear in its own catalog. */
type LiveNodes = ReadonlyMap<string, readonly string[]>

function peerDifferences({ node_id: viewer, peers }: NodeView, live: LiveNodes): string[] {
  const listed = new Set(peers)
  const missing = [...live.keys()].filter((id) => id !== viewer && !listed.has(id))
  const gone = [...listed].filter((id) => !live.has(id))
  return [
    ...missing.map((id) => `${viewer} does not list ${id}`),
    ...gone.map((id) => `${viewer} lists ${id}, which is down`),
  ]
}

function catalogDifferences({ catalog, node_id: viewer }: NodeView, live: LiveNodes): string[] {
  const found: string[] = []
  for (const [owner, entries] of live) {
    const held = catalog.get(owner) ?? []
    if (!sameList(held, entries))
      found.push(
        `${viewer} has a copy of the catalog of ${owner} that ${describeDifference(held, entries)}`,
      )
  }
  for (const owner of catalog.keys())
    if (!live.has(owner)) found.push(`${viewer} holds entries of ${owner}, which is down`)
  return found
}

/**
 * Returns whether all views agree. The views are compared one at a time, stopping at the first
 * difference, because in a large fabric each comparison costs as much as simulating one second.
 *
 * @param live The ids of all live nodes, which are the nodes that the views belong to.
 */
export function agree(views: Iterable<NodeView>, live: ReadonlySet<string>): boolean {
  let first: NodeView | undefined
  for (const view of views) {
    if (
      view.peers.length !== live.size - 1 ||
      !view.peers.every((id) => id !== view.node_id && live.has(id))
    )
      return false
    if (view.catalog.size !== live.size) return false
    first ??= view
    for (const [owner, entries] of view.catalog) {
      if (!live.has(owner) || !sameList(entries, first.catalog.get(owner) ?? [])) return false
    }
  }
  return true
}

function sameList(a: readonly string[], b: readonly string[]): boolean {
  return a.length === b.length && a.every((item, index) => item === b[index])
}

function describeDifference(held: readonly string[], own: readonly string[]): string {
  const extra = held.filter((entry) => !own.includes(entry))
  const missing = own.filter((entry) => !held.includes(entry))
  const parts: string[] = []
  if (missing.length > 0) parts.push(`lacks ${some(missing)}`)
  if (extra.length > 0) parts.push(`has the extra ${some(extra)}`)
  return parts.join(' and ') || 'has the same entries in another order'
}

function some(list: readonly string[]): string {
  return list.length <= 3
    ? list.join(', ')
    : `${list.slice(0, 3).join(', ')} and ${list.length - 3} more`
}
