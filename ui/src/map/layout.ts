/**
 * Computes the position of each cluster on the map. A force simulation pulls linked clusters
 * together and pushes all others apart. Each cluster then snaps to the nearest free cell of a grid,
 * so the same fabric looks the same on every screen. Clusters that are linked to exactly the same
 * hubs are grouped into a block and drawn small. For example, 188 shops attached to three hubs
 * become three blocks.
 */
import {
  forceLink,
  forceManyBody,
  forceSimulation,
  forceX,
  forceY,
  type SimulationLinkDatum,
  type SimulationNodeDatum,
} from 'd3-force'

export interface Fabric {
  readonly clusters: readonly { readonly id: string; readonly size: number }[]
  readonly links: readonly (readonly [string, string])[]
}

export interface MapLayout {
  readonly columns: number
  readonly rows: number
  readonly cells: readonly { readonly id: string; readonly column: number; readonly row: number }[]
  readonly blocks: readonly {
    readonly hubs: readonly string[]
    readonly clusters: readonly string[]
  }[]
}

/** Fabrics with this many clusters or fewer have no blocks. */
const BLOCKS_FROM = 24
const BLOCK_MIN = 6
const HUBS_MAX = 3
const STEPS = 260

interface Body extends SimulationNodeDatum {
  readonly id: string
  readonly size: number
}

export function layOut({ clusters, links }: Fabric): MapLayout {
  const near = new Map(clusters.map(({ id }) => [id, new Set<string>()]))
  for (const [a, b] of links) {
    near.get(a)?.add(b)
    near.get(b)?.add(a)
  }
  const blocks = blocksOf(clusters, near)
  const grouped = new Set(blocks.flatMap((block) => block.clusters))
  const bodies: Body[] = clusters
    .filter(({ id }) => !grouped.has(id))
    .map(({ id, size }) => ({ id, size }))
  const known = new Set(bodies.map(({ id }) => id))
  const pulls: SimulationLinkDatum<Body>[] = links
    .filter(([a, b]) => known.has(a) && known.has(b))
    .map(([source, target]) => ({ source, target }))
  forceSimulation(bodies)
    .force('push', forceManyBody().strength(-90))
    .force(
      'pull',
      forceLink<Body, SimulationLinkDatum<Body>>(pulls)
        .id(({ id }) => id)
        .distance(40),
    )
    .force('x', forceX(0).strength(0.06))
    .force('y', forceY(0).strength(0.06))
    .stop()
    .tick(STEPS)
  layFlat(bodies)
  const grid = gridOf(bodies, near)
  const columns = new Map(grid.cells.map(({ column, id }) => [id, column]))
  const middle = (hubs: readonly string[]): number =>
    hubs.reduce((sum, id) => sum + (columns.get(id) ?? 0), 0) / hubs.length
  // Order the blocks so that each is below its hubs and their lines do not cross.
  return { ...grid, blocks: [...blocks].sort((a, b) => middle(a.hubs) - middle(b.hubs)) }
}

/**
 * Rotates the layout so that its longest axis is horizontal, because screens are wider than they
 * are tall. The first cluster ends up on the left.
 */
function layFlat(bodies: readonly Body[]): void {
  const middle = (pick: (body: Body) => number): number =>
    bodies.reduce((sum, body) => sum + pick(body), 0) / Math.max(1, bodies.length)
  const [mx, my] = [middle(({ x = 0 }) => x), middle(({ y = 0 }) => y)]
  const [xx, yy, xy] = [
    middle(({ x = 0 }) => (x - mx) ** 2),
    middle(({ y = 0 }) => (y - my) ** 2),
    middle(({ x = 0, y = 0 }) => (x - mx) * (y - my)),
  ]
  const angle = -0.5 * Math.atan2(2 * xy, xx - yy)
  const turned = bodies.map(({ x = 0, y = 0 }) => [
    (x - mx) * Math.cos(angle) - (y - my) * Math.sin(angle),
    (x - mx) * Math.sin(angle) + (y - my) * Math.cos(angle),
  ]) as [number, number][]
  const flip = (turned[0]?.[0] ?? 0) > 0 ? -1 : 1
  bodies.forEach((body, i) => {
    const [x, y] = turned[i] ?? [0, 0]
    body.x = x * flip
    body.y = y
  })
}

function blocksOf(
  clusters: Fabric['clusters'],
  near: ReadonlyMap<string, ReadonlySet<string>>,
): MapLayout['blocks'] {
  if (clusters.length <= BLOCKS_FROM) return []
  const few = clusters.filter(
    ({ id }) => (near.get(id)?.size ?? 0) > 0 && (near.get(id)?.size ?? 0) <= HUBS_MAX,
  )
  const alike = Map.groupBy(few, ({ id }) => JSON.stringify([...(near.get(id) ?? [])].sort()))
  return [...alike]
    .filter(([, members]) => members.length >= BLOCK_MIN)
    .map(([hubs, members]) => ({
      hubs: JSON.parse(hubs) as string[],
      clusters: members.map(({ id }) => id),
    }))
}

function gridOf(
  bodies: readonly Body[],
  near: ReadonlyMap<string, ReadonlySet<string>>,
): Omit<MapLayout, 'blocks'> {
  const count = bodies.length
  const columns = count <= 3 ? count : Math.ceil(Math.sqrt(count * 1.7))
  // A spare row gives every cluster a chance of finding a free cell nearby.
  const rows = count <= 3 ? 1 : Math.ceil(count / columns) + (count > 6 ? 1 : 0)
  const [left, width] = spread(bodies.map(({ x = 0 }) => x))
  const [top, height] = spread(bodies.map(({ y = 0 }) => y))
  const free = new Set(Array.from({ length: columns * rows }, (_, cell) => cell))
  // The clusters with the most links pick their cells first, and the others are placed around them.
  const order = [...bodies].sort(
    (a, b) =>
      (near.get(b.id)?.size ?? 0) - (near.get(a.id)?.size ?? 0) ||
      b.size - a.size ||
      (a.id < b.id ? -1 : 1),
  )
  const cells = order.map(({ id, x = 0, y = 0 }) => {
    const [wantedColumn, wantedRow] = [
      ((x - left) / width) * (columns - 1),
      ((y - top) / height) * (rows - 1),
    ]
    let best = 0
    let least = Number.POSITIVE_INFINITY
    for (const cell of free) {
      const away =
        ((cell % columns) - wantedColumn) ** 2 + (Math.floor(cell / columns) - wantedRow) ** 2
      if (away < least) [best, least] = [cell, away]
    }
    free.delete(best)
    return { id, column: best % columns, row: Math.floor(best / columns) }
  })
  const usedColumns = [...new Set(cells.map(({ column }) => column))].sort((a, b) => a - b)
  const usedRows = [...new Set(cells.map(({ row }) => row))].sort((a, b) => a - b)
  return {
    columns: usedColumns.length,
    rows: usedRows.length,
    cells: cells.map(({ column, id, row }) => ({
      id,
      column: usedColumns.indexOf(column),
      row: usedRows.indexOf(row),
    })),
  }
}

/** Returns the minimum and the range of the values. */
function spread(values: readonly number[]): readonly [number, number] {
  const least = Math.min(...values)
  return [least, Math.max(...values) - least || 1]
}
