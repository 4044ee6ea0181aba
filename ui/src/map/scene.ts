/**
 * Converts the layout's grid to canvas coordinates. This determines the size of the squares, the
 * position of each cluster, and what is under the pointer.
 *
 * Clusters that are only linked to hubs are drawn small, in blocks below those hubs. A phone has no
 * space for the blocks, so it shows a line of text for each one instead.
 */
import type { NodeRow } from '../../../src/core/wire/monitoring/management.ts'
import type { MapLayout } from './layout.ts'

/** A cluster on the map, drawn as a grid of squares with one square per node. */
export interface Spot {
  readonly id: string
  readonly nodes: readonly NodeRow[]
  readonly isSmall: boolean
  /** Whether the node names are shown beside their squares. */
  readonly isNamed: boolean
  /** The top left corner of the first square. */
  readonly x: number
  readonly y: number
  /**
   * `perRow` is the number of squares in a row, and `step` is the distance from one square to the
   * next.
   */
  readonly perRow: number
  readonly step: number
  readonly width: number
  readonly height: number
  /**
   * The height of the area below the squares. It holds the cluster's name and, if there is space,
   * its calls per second.
   */
  readonly foot: number
  /** The maximum width of the cluster's name. */
  readonly room: number
}

/** A group of small clusters that are linked to the same hubs. */
export interface Block {
  readonly hubs: readonly string[]
  readonly clusters: readonly string[]
  readonly x: number
  readonly y: number
  readonly width: number
  /** If true, only the block's title is drawn, without its clusters. */
  readonly isTold: boolean
}

export interface Scene {
  readonly spots: ReadonlyMap<string, Spot>
  readonly blocks: readonly Block[]
}

/** Below this width, each block is replaced by a line of text. */
const NARROW = 600
const STEP_MAX = 15
const STEP_MIN = 4
const FIELD_WIDTH_MAX = 165
const NAMED_NODES_MAX = 30
const NAMED_STEP = 22
const NAMED_WIDTH = 124
const FOOT = 22
const TALL_FOOT = 38
const SMALL_FOOT = 12
const SMALL_CELL_WIDTH_MIN = 38
const SMALL_CELL_WIDTH_MAX = 64
const SMALL_CELL_HEIGHT_MAX = 40
const BLOCK_GAP = 30
const BLOCK_TITLE = 40
const SUMMARY_LINE_HEIGHT = 26

type Members = ReadonlyMap<string, readonly NodeRow[]>

export function sceneOf(layout: MapLayout, members: Members, width: number, height: number): Scene {
  const isTold = width < NARROW
  const room = heightAbove(layout.blocks.length, height, isTold)
  // Limit the height for two or three clusters, so that they are not spread further apart than
  // necessary.
  const above = layout.cells.length <= 3 ? Math.min(room, 280) : room
  const spots = new Map(largeSpots(layout, members, width, above).map((spot) => [spot.id, spot]))
  if (isTold) {
    const blocks = layout.blocks.map((block, i) => ({
      ...block,
      x: 0,
      y: above + 6 + i * SUMMARY_LINE_HEIGHT,
      width,
      isTold,
    }))
    return { spots, blocks }
  }
  const blocks = blocksAt(
    layout.blocks,
    members,
    { width, top: above, height: height - above },
    spots,
  )
  return { spots, blocks }
}

/** Returns the height that is left for the large clusters above the blocks. */
function heightAbove(blocks: number, height: number, isTold: boolean): number {
  if (isTold) return height - SUMMARY_LINE_HEIGHT * blocks
  return blocks > 0 ? Math.max(height * 0.5, height - 330) : height
}

function largeSpots(
  { cells, columns, rows }: MapLayout,
  members: Members,
  width: number,
  height: number,
): Spot[] {
  const [cellWidth, cellHeight] = [width / columns, height / rows]
  const sizes = cells.map(({ id }) => members.get(id)?.length ?? 0)
  const largest = Math.max(1, ...sizes)
  const isNamed =
    sizes.reduce((sum, size) => sum + size, 0) <= NAMED_NODES_MAX &&
    cellWidth >= NAMED_WIDTH + 20 &&
    largest * NAMED_STEP + TALL_FOOT <= cellHeight
  const room = Math.min(cellWidth - 40, FIELD_WIDTH_MAX)
  const step = isNamed ? NAMED_STEP : stepFor(largest, room, cellHeight - TALL_FOOT - 12)
  return cells.map(({ column, id, row }) => {
    const nodes = members.get(id) ?? []
    const perRow = isNamed
      ? 1
      : Math.max(1, Math.min(Math.floor(room / step), Math.ceil(Math.sqrt(nodes.length * 1.7))))
    const size = {
      width: isNamed ? NAMED_WIDTH : Math.min(perRow, Math.max(1, nodes.length)) * step,
      height: Math.max(1, Math.ceil(nodes.length / perRow)) * step,
    }
    const foot = cellHeight - size.height > TALL_FOOT + 24 && cellWidth > 100 ? TALL_FOOT : FOOT
    return {
      id,
      nodes,
      isSmall: false,
      isNamed,
      perRow,
      step,
      ...size,
      foot,
      room: cellWidth - 12,
      x: column * cellWidth + (cellWidth - size.width) / 2,
      y: row * cellHeight + (cellHeight - foot - size.height) / 2,
    }
  })
}

/** Returns the largest square spacing at which the largest cluster still fits. */
function stepFor(count: number, width: number, height: number): number {
  for (let step = STEP_MAX; step > STEP_MIN; step--) {
    if (Math.floor(width / step) * Math.floor(height / step) >= count) return step
  }
  return STEP_MIN
}

interface Area {
  readonly width: number
  readonly top: number
  readonly height: number
}

/**
 * Places the blocks side by side, with equally sized cells. It uses as many rows as are needed for
 * all columns to fit.
 */
function blocksAt(
  wanted: MapLayout['blocks'],
  members: Members,
  { height, top, width }: Area,
  spots: Map<string, Spot>,
): Block[] {
  if (wanted.length === 0) return []
  const room = width - BLOCK_GAP * (wanted.length - 1)
  const columnsWith = (lines: number): number =>
    wanted.reduce((sum, { clusters }) => sum + Math.ceil(clusters.length / lines), 0)
  let lines = 1
  while (columnsWith(lines) * SMALL_CELL_WIDTH_MIN > room && columnsWith(lines) > wanted.length)
    lines++
  const cellWidth = Math.min(SMALL_CELL_WIDTH_MAX, room / columnsWith(lines))
  const cellHeight = Math.min(SMALL_CELL_HEIGHT_MAX, (height - BLOCK_TITLE) / lines)
  const step = Math.max(3, Math.min(5, Math.floor(cellWidth / 6.6)))
  let x = 0
  return wanted.map(({ clusters, hubs }) => {
    const columns = Math.ceil(clusters.length / lines)
    const block = { hubs, clusters, x, y: top + 12, width: columns * cellWidth, isTold: false }
    clusters.forEach((id, at) => {
      const nodes = members.get(id) ?? []
      const perRow = Math.max(1, Math.min(6, Math.ceil(Math.sqrt(nodes.length * 2.4))))
      const size = {
        width: Math.min(perRow, nodes.length) * step,
        height: Math.ceil(nodes.length / perRow) * step,
      }
      spots.set(id, {
        id,
        nodes,
        isSmall: true,
        isNamed: false,
        perRow,
        step,
        ...size,
        foot: SMALL_FOOT,
        room: cellWidth - 2,
        x: block.x + (at % columns) * cellWidth + (cellWidth - size.width) / 2,
        y:
          top +
          BLOCK_TITLE +
          Math.floor(at / columns) * cellHeight +
          Math.max(0, (cellHeight - SMALL_FOOT - size.height) / 2),
      })
    })
    x += block.width + BLOCK_GAP
    return block
  })
}

export interface Pointed {
  readonly cluster: string
  readonly node: NodeRow | undefined
}

export function pointed({ spots }: Scene, x: number, y: number): Pointed | undefined {
  for (const { foot, height, id, nodes, perRow, step, width, x: left, y: top } of spots.values()) {
    if (x < left - 6 || x > left + width + 6 || y < top - 6 || y > top + height + foot) continue
    const [column, row] = [
      perRow === 1 ? 0 : Math.floor((x - left) / step),
      Math.floor((y - top) / step),
    ]
    return {
      cluster: id,
      node: column >= 0 && column < perRow && row >= 0 ? nodes[row * perRow + column] : undefined,
    }
  }
  return undefined
}
