/** Arranges the call graph in columns, so that work flows from left to right. */
import type { WorkEdge } from '../../../src/core/wire/monitoring/management-work.ts'

export interface Box {
  /** `KIND:NAME`. */
  readonly id: string
  readonly column: number
  readonly row: number
}

export interface Arrow {
  readonly from: Box
  readonly to: Box
  readonly edge: WorkEdge
}

export function layered(edges: readonly WorkEdge[]): { boxes: Box[]; arrows: Arrow[] } {
  // A program that receives work gets a box of its own on the right, which avoids most cycles.
  const targetOf = ({ to }: WorkEdge): string => (to.startsWith('program:') ? `>${to}` : to)
  const incoming = Map.groupBy(edges, targetOf)
  const sourcesOf = (key: string): string[] => (incoming.get(key) ?? []).map(({ from }) => from)
  const columns = new Map<string, number>()
  const columnOf = (key: string): number => {
    if (!columns.has(key)) {
      // This entry ends the search when a cycle leads back here.
      columns.set(key, -1)
      columns.set(key, Math.max(-1, ...sourcesOf(key).map(columnOf)) + 1)
    }
    return columns.get(key) as number
  }
  const keys = [...new Set(edges.flatMap((edge) => [edge.from, targetOf(edge)]))].sort()
  const boxes = new Map<string, Box>()
  for (const [column, members] of [...Map.groupBy(keys, columnOf)].sort(([a], [b]) => a - b)) {
    // Placing each box at the mean row of its sources keeps arrows short and uncrossed.
    const wanted = (key: string): number => {
      const rows = sourcesOf(key).flatMap((source) => boxes.get(source)?.row ?? [])
      return rows.reduce((sum, row) => sum + row, 0) / Math.max(1, rows.length)
    }
    let row = -1
    for (const key of members.sort((a, b) => wanted(a) - wanted(b))) {
      row = Math.max(row + 1, Math.floor(wanted(key)))
      boxes.set(key, { id: key.replace(/^>/, ''), column, row })
    }
  }
  const arrows = edges.map((edge) => ({
    from: boxes.get(edge.from) as Box,
    to: boxes.get(targetOf(edge)) as Box,
    edge,
  }))
  return { boxes: [...boxes.values()], arrows }
}
