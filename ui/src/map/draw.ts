/**
 * Draws the map. Links curve around unrelated clusters, and the selected route is drawn on top of
 * everything else.
 */
import type {
  ClusterEdge,
  ClusterRow,
  ManagedStatus,
  NodeRow,
} from '../../../src/core/wire/monitoring/management.ts'
import { isWell } from '../data/fabric.ts'
import { MARK_OF } from '../parts/glyph.tsx'
import { named, whole } from '../words.ts'
import type { Block, Scene, Spot } from './scene.ts'

export interface Shown {
  readonly edges: readonly ClusterEdge[]
  readonly clusters: ReadonlyMap<string, ClusterRow>
  /** The clusters on the selected route, in order. */
  readonly route: readonly string[]
  /** The cluster under the pointer. */
  readonly pointed: string | undefined
}

/**
 * With more links than this, lines are drawn fainter. Only the links of the hovered cluster and of
 * the route keep their full strength.
 */
const CLEAR_LINKS_MAX = 60
/**
 * The amounts by which a line may bend, as fractions of its length, in the order in which they are
 * tried.
 */
const BENDS = [0, 0.18, -0.18, 0.34, -0.34, 0.52, -0.52]

/** A drawing context with the page's colours and font. */
interface Pen {
  readonly on: CanvasRenderingContext2D
  readonly width: number
  readonly height: number
  colour(name: string): string
  font(size: number, weight?: number): string
}

export function draw(
  canvas: HTMLCanvasElement,
  scene: Scene,
  { clusters, edges, pointed, route }: Shown,
): void {
  const pen = penFor(canvas)
  if (pen === undefined) return
  const { colour, on } = pen
  const steps = new Set(route.slice(1).map((id, i) => keyOf(route[i] ?? '', id)))
  const isOnRoute = (edge: ClusterEdge): boolean =>
    steps.has(keyOf(edge.source_cluster, edge.target_cluster))
  const isPointed = (edge: ClusterEdge): boolean =>
    edge.source_cluster === pointed || edge.target_cluster === pointed
  const isLarge = (edge: ClusterEdge): boolean =>
    scene.spots.get(edge.source_cluster)?.isSmall === false &&
    scene.spots.get(edge.target_cluster)?.isSmall === false
  const lines = (some: readonly ClusterEdge[], stroke: string, width: number, alpha = 1): void => {
    on.strokeStyle = colour(stroke)
    on.lineWidth = width
    on.globalAlpha = alpha
    for (const edge of some) line(pen, scene, edge)
    on.globalAlpha = 1
  }

  const between = edges.filter((edge) => edge.status === 'up' && isLarge(edge))
  lines(between, 'line-strong', 1, between.length > CLEAR_LINKS_MAX ? 0.5 : 1)
  for (const block of scene.blocks) if (!block.isTold) blockLines(pen, scene, block)
  const pointedLines = edges.filter((edge) => edge.status === 'up' && isPointed(edge))
  lines(pointedLines, 'ink-faint', 1.4)
  const marked = new Set(route)
  for (const spot of scene.spots.values())
    if (!marked.has(spot.id)) cluster(pen, spot, clusters.get(spot.id), false, spot.id === pointed)

  on.setLineDash([4, 4])
  const broken = edges.filter(
    (edge) => edge.status === 'down' && (isLarge(edge) || isPointed(edge)),
  )
  lines(broken, 'critical-fill', 1.3)
  on.setLineDash([])
  lines(edges.filter(isOnRoute), 'bg', 7)
  lines(edges.filter(isOnRoute), 'ink', 2.5)
  for (const id of [
    ...route,
    ...broken.flatMap((edge) => [edge.source_cluster, edge.target_cluster]),
  ]) {
    const spot = scene.spots.get(id)
    if (spot !== undefined) cluster(pen, spot, clusters.get(id), marked.has(id), id === pointed)
  }
  for (const block of scene.blocks) blockTitle(pen, block, clusters)
}

function penFor(canvas: HTMLCanvasElement): Pen | undefined {
  const { clientHeight: height, clientWidth: width } = canvas
  const ratio = devicePixelRatio || 1
  canvas.width = Math.round(width * ratio)
  canvas.height = Math.round(height * ratio)
  const on = canvas.getContext('2d')
  if (on === null) return undefined
  on.setTransform(ratio, 0, 0, ratio, 0, 0)
  on.textBaseline = 'top'
  const styles = getComputedStyle(canvas)
  return {
    on,
    width,
    height,
    colour: (name) => styles.getPropertyValue(`--${name}`),
    font: (size, weight = 400) => `${weight} ${size}px ${styles.fontFamily}`,
  }
}

function keyOf(a: string, b: string): string {
  return JSON.stringify(a < b ? [a, b] : [b, a])
}

function middle({ height, width, x, y }: Spot): [number, number] {
  return [x + width / 2, y + height / 2]
}

function line(pen: Pen, scene: Scene, { source_cluster, target_cluster }: ClusterEdge): void {
  const [a, b] = [scene.spots.get(source_cluster), scene.spots.get(target_cluster)]
  if (a === undefined || b === undefined) return
  pen.on.beginPath()
  pen.on.moveTo(...middle(a))
  pen.on.quadraticCurveTo(...bend(pen, scene, a, b), ...middle(b))
  pen.on.stroke()
}

/**
 * Returns the control point of a curve that avoids all other large clusters and stays on the map.
 * Falls back to a straight line if there is no such curve.
 */
function bend(
  { height: mapHeight, width: mapWidth }: Pen,
  { spots }: Scene,
  a: Spot,
  b: Spot,
): [number, number] {
  const [[ax, ay], [bx, by]] = [middle(a), middle(b)]
  const straight: [number, number] = [(ax + bx) / 2, (ay + by) / 2]
  const others = [...spots.values()].filter((spot) => spot !== a && spot !== b && !spot.isSmall)
  for (const part of BENDS) {
    const [cx, cy] = [straight[0] - (by - ay) * part * 2, straight[1] + (bx - ax) * part * 2]
    const [topX, topY] = [(straight[0] + cx) / 2, (straight[1] + cy) / 2]
    if (topX < 4 || topX > mapWidth - 4 || topY < 4 || topY > mapHeight - 4) continue
    const isClear = others.every(({ foot, height, width, x, y }) => {
      for (let t = 0.06; t < 0.95; t += 0.045) {
        const u = 1 - t
        const px = u * u * ax + 2 * u * t * cx + t * t * bx
        const py = u * u * ay + 2 * u * t * cy + t * t * by
        if (px > x - 10 && px < x + width + 10 && py > y - 10 && py < y + height + foot)
          return false
      }
      return true
    })
    if (isClear) return [cx, cy]
  }
  return straight
}

/**
 * Draws one line from a block to each of its hubs, representing the links of all clusters in the
 * block.
 */
function blockLines({ colour, on }: Pen, { spots }: Scene, { hubs, width, x, y }: Block): void {
  on.strokeStyle = colour('line-strong')
  on.lineWidth = 1
  const end = x + Math.min(width / 2, 90)
  for (const hub of hubs) {
    const spot = spots.get(hub)
    if (spot === undefined) continue
    const [hx, hy] = middle(spot)
    on.beginPath()
    on.moveTo(hx, hy)
    on.bezierCurveTo(hx, (hy + y) / 2 + 20, end, (hy + y) / 2 + 20, end, y - 4)
    on.stroke()
  }
}

function blockTitle(
  { colour, font, on }: Pen,
  block: Block,
  rows: ReadonlyMap<string, ClusterRow>,
): void {
  const gone = block.clusters.filter((id) => rows.get(id)?.status === 'unavailable').length
  const unwell =
    block.clusters.filter((id) => !isWell(rows.get(id)?.status ?? 'healthy')).length - gone
  const parts: readonly (readonly [string, number, string])[] = [
    [`${block.clusters.length} clusters`, 600, 'ink'],
    [` on ${block.hubs.map(named).join(' and ')}`, 400, 'ink-faint'],
    ...(gone > 0 ? [[`   ${gone} cut off`, 600, 'critical'] as const] : []),
    ...(block.isTold && unwell > 0 ? [[`   ${unwell} not healthy`, 600, 'warning'] as const] : []),
  ]
  let { x } = block
  on.textAlign = 'left'
  for (const [text, weight, ink] of parts) {
    on.font = font(12, weight)
    const { width } = on.measureText(text)
    on.fillStyle = colour('bg')
    on.fillRect(x, block.y - 3, width + 4, 20)
    on.fillStyle = colour(ink)
    on.fillText(text, x, block.y)
    x += width
  }
}

/**
 * Draws a cluster. Its area, including its label, is cleared first, so that lines end at its edge.
 */
function cluster(
  pen: Pen,
  spot: Spot,
  row: ClusterRow | undefined,
  isOnRoute: boolean,
  isPointed: boolean,
): void {
  const { colour, font, on } = pen
  const { foot, height, id, isSmall, nodes, width, x, y } = spot
  const margin = isSmall ? 3 : 7
  const gap = gapOf(spot)
  const unwell = nodes.filter(({ status }) => !isWell(status))
  const nameFont = font(isSmall ? 10 : 12, isOnRoute || unwell.length > 0 ? 600 : 400)
  on.font = nameFont
  const name = truncateToFit(on, named(id), spot.room)
  const nameWidth = on.measureText(name).width
  on.font = font(12)
  const calls = isSmall || foot < 30 ? null : (row?.calls_per_second ?? null)
  const pace = calls === null ? '' : `${whole(calls)} calls/s`
  const textWidth = Math.max(nameWidth, on.measureText(pace).width)
  const largeNameGap = isOnRoute ? 5 : 2
  const nameY = y + height - gap + margin + (isSmall ? 1 : largeNameGap)

  on.fillStyle = colour('bg')
  on.fillRect(
    x - margin - 1,
    y - margin - 1,
    width - gap + 2 * margin + 2,
    height - gap + 2 * margin + 2,
  )
  on.fillRect(
    x + (width - gap - textWidth) / 2 - 3,
    nameY - 2,
    textWidth + 6,
    isSmall ? 12 : foot - 6,
  )
  if (isOnRoute || isPointed) {
    on.strokeStyle = colour(isOnRoute ? 'ink' : 'ink-faint')
    on.lineWidth = isOnRoute ? 1.6 : 1
    on.strokeRect(x - margin, y - margin, width - gap + 2 * margin, height - gap + 2 * margin)
  }
  members(pen, spot)

  const wellInk = isSmall ? 'ink-faint' : 'ink-quiet'
  on.textAlign = 'center'
  on.font = nameFont
  on.fillStyle = colour(inkOf(unwell, isOnRoute ? 'ink' : wellInk))
  on.fillText(name, x + (width - gap) / 2, nameY)
  on.font = font(12)
  on.fillStyle = colour('ink-faint')
  on.fillText(pace, x + (width - gap) / 2, nameY + 16)
}

/** Draws a square for each node, with the node's name beside it if there is space. */
function members(pen: Pen, spot: Spot): void {
  const { colour, font, on } = pen
  const { isNamed, nodes, perRow, step, width, x, y } = spot
  const gap = gapOf(spot)
  for (const [i, node] of nodes.entries()) {
    const [left, top] = [x + (i % perRow) * step, y + Math.floor(i / perRow) * step]
    square(pen, left, top, step - gap, node.status)
    if (!isNamed) continue
    on.font = font(12)
    on.textAlign = 'left'
    on.fillStyle = colour(inkOf([node], 'ink'))
    // Centre the name vertically on its square regardless of the font, and keep it inside the
    // frame.
    on.textBaseline = 'middle'
    const name = truncateToFit(on, named(node.name), width - gap - 20)
    on.fillText(name, left + 20, top + (step - gap) / 2 + 0.5)
    on.textBaseline = 'top'
  }
}

/** Returns the gap between two squares, in pixels. */
function gapOf({ isNamed, step }: Spot): number {
  if (isNamed) return 10
  if (step > 9) return 3
  return step > 5 ? 1.5 : 1
}

/**
 * Returns the colour for a label, based on the worst status among its nodes.
 *
 * @param wellInk The colour to use if all nodes are healthy.
 */
function inkOf(nodes: readonly NodeRow[], wellInk: string): string {
  const unwell = nodes.filter(({ status }) => !isWell(status))
  if (unwell.length === 0) return wellInk
  return unwell.every(({ status }) => status === 'degraded') ? 'warning' : 'critical'
}

/** Returns the text, truncated with an ellipsis if it does not fit. */
function truncateToFit(on: CanvasRenderingContext2D, text: string, room: number): string {
  if (on.measureText(text).width <= room) return text
  let end = text.length - 1
  while (end > 1 && on.measureText(`${text.slice(0, end)}…`).width > room) end--
  return `${text.slice(0, end)}…`
}

function square(
  { colour, on }: Pen,
  x: number,
  y: number,
  size: number,
  status: ManagedStatus,
): void {
  const mark = MARK_OF[status]
  if (mark === 'ok' || mark === 'critical') {
    on.fillStyle = colour(mark === 'ok' ? 'ok-fill' : 'critical-fill')
    on.fillRect(x, y, size, size)
    return
  }
  if (mark === 'warning') {
    on.fillStyle = colour('warning-fill')
    on.beginPath()
    on.moveTo(x + size / 2, y - 1)
    on.lineTo(x + size + 1, y + size)
    on.lineTo(x - 1, y + size)
    on.fill()
    return
  }
  on.strokeStyle = colour(mark === 'gone' ? 'critical-fill' : 'ink-faint')
  on.lineWidth = size > 6 ? 1.6 : 1.2
  on.strokeRect(x + 0.6, y + 0.6, size - 1.2, size - 1.2)
  if (mark !== 'gone' || size <= 6) return
  on.beginPath()
  on.moveTo(x + 1, y + size - 1)
  on.lineTo(x + size - 1, y + 1)
  on.stroke()
}
