/**
 * Draws one square per node, in order, so that an unhealthy node stands out by its colour. Even
 * thousands of squares are a single SVG.
 */
import type { ManagedStatus } from '../../../src/core/wire/monitoring/management.ts'
import { MARK_OF } from './glyph.tsx'

/**
 * The spacing of the squares. All rows of a table use the same spacing, so that a longer row means
 * more nodes.
 */
export interface Pitch {
  /** The distance from one square to the next, in pixels. */
  readonly step: number
  /** The number of squares per line. */
  readonly columns: number
}

const STEP_MAX = 12
const STEP_MIN = 6

/**
 * Returns the largest spacing at which the longest row fits on one line. If it does not fit at the
 * minimum size, it wraps onto several lines.
 */
export function pitchFor(count: number, width: number): Pitch {
  const step = Math.max(STEP_MIN, Math.min(STEP_MAX, Math.floor(width / Math.max(1, count))))
  return { step, columns: Math.max(1, Math.floor(width / step)) }
}

interface SquaresProps {
  readonly statuses: readonly ManagedStatus[]
  readonly pitch: Pitch
  readonly label: string
}

export function Squares({ label, pitch: { columns, step }, statuses }: SquaresProps) {
  const size = step > 8 ? step - 3 : step - 1
  const paths = new Map<string, string>()
  statuses.forEach((status, i) => {
    const path = shapeAt((i % columns) * step, Math.floor(i / columns) * step, size, status)
    paths.set(MARK_OF[status], (paths.get(MARK_OF[status]) ?? '') + path)
  })
  const width = Math.max(1, Math.min(columns, statuses.length)) * step
  const height = Math.ceil(statuses.length / columns) * step
  return (
    <svg
      class="squares"
      width={width}
      height={height}
      viewBox={`-0.5 -0.5 ${width} ${height}`}
      role="img"
      aria-label={label}
    >
      {[...paths].map(([mark, path]) => (
        <path key={mark} class={mark} d={path} />
      ))}
    </svg>
  )
}

function shapeAt(x: number, y: number, size: number, status: ManagedStatus): string {
  const mark = MARK_OF[status]
  if (mark === 'warning')
    return `M${x + size / 2} ${y - 0.3}l${size / 2 + 0.3} ${size + 0.3}h${-size - 0.6}Z`
  if (mark === 'ok' || mark === 'critical') return `M${x} ${y}h${size}v${size}h${-size}Z`
  const inner = size - 1.6
  const box = `M${x + 0.8} ${y + 0.8}h${inner}v${inner}h${-inner}Z`
  return mark === 'gone' ? `${box}M${x + 0.8} ${y + 0.8 + inner}l${inner} ${-inner}` : box
}
