/** Draws boxes and the arrows between them, for the map of the system and for the call graph. */
import type { ComponentChildren } from 'preact'
import type { WorkEdge } from '../../../src/core/wire/monitoring/management-work.ts'
import { layered } from '../map/call-layers.ts'
import { BOX, fitted, stacked } from '../map/call-places.ts'
import { amount, whole } from '../words.ts'
import { isNarrow, useWidth } from './width.ts'

export interface BoxContent {
  readonly title: string
  readonly link: ComponentChildren
  /** What the box is, such as `queue`. */
  readonly note: string
  readonly isRound?: boolean
  readonly trouble?: 'affected' | 'origin' | undefined
}

interface DrawingProps {
  readonly edges: readonly WorkEdge[]
  /** Whether each arrow has its numbers beside it. */
  readonly hasNumbers?: boolean
  /** @param perSecond The rate of the arrows that lead to the box. */
  boxOf(id: string, perSecond: number): BoxContent
  /** Whether a problem's path leads along this edge. */
  isOnPath?(edge: WorkEdge): boolean
}

export function GraphDrawing({ boxOf, edges, hasNumbers = false, isOnPath }: DrawingProps) {
  const [frame, room] = useWidth<HTMLDivElement>()
  const { arrows, boxes } = layered(edges)
  const { boxWidth, labelAt, pathOf, width, x, y } = isNarrow.value
    ? stacked(boxes, room)
    : fitted(boxes, room, { hasNumbers })
  const height = Math.max(...boxes.map(y)) + BOX.height + BOX.rowGap
  const busiest = Math.max(1, ...edges.map(({ count }) => count))
  const classOf = (edge: WorkEdge) =>
    isTroubled(edge) || isOnPath?.(edge) ? 'troubled' : undefined
  return (
    <div ref={frame} class="call-map">
      <svg width={width} height={height} aria-hidden="true">
        {arrows.map((arrow) => (
          <path
            key={`${arrow.edge.from} ${arrow.edge.to}`}
            class={classOf(arrow.edge)}
            d={pathOf(arrow)}
            stroke-width={1 + 2 * Math.sqrt(arrow.edge.count / busiest)}
          />
        ))}
        {arrows.map((arrow) => {
          const { edge } = arrow
          const place = labelAt?.(arrow)
          return (
            place && (
              <text key={`numbers ${edge.from} ${edge.to}`} class={classOf(edge)} {...place}>
                {numbersText(edge)}
              </text>
            )
          )
        })}
      </svg>
      {boxes.map((box) => {
        const arriving = arrows.filter(({ to }) => to === box)
        const perSecond = arriving.reduce((sum, { edge }) => sum + (edge.per_second ?? 0), 0)
        const { isRound, link, note, title, trouble } = boxOf(box.id, perSecond)
        return (
          <div
            key={`${box.column} ${box.id}`}
            class={`box ${isRound ? 'program' : ''} ${trouble ?? ''}`}
            title={title}
            style={{
              left: `${x(box)}px`,
              top: `${y(box)}px`,
              width: `${boxWidth}px`,
              height: `${BOX.height}px`,
            }}
          >
            {link}
            <div class={trouble === undefined ? 'faint' : NOTE_CLASSES[trouble]}>{note}</div>
          </div>
        )
      })}
    </div>
  )
}

const NOTE_CLASSES = { affected: 'warn', origin: 'crit' } as const

/** There is room for two numbers, so the share of failures takes the place of the time. */
function numbersText({ failed_percent: failed, p95_ms, per_second }: WorkEdge): string {
  const time = p95_ms === null ? '' : ` ${amount(p95_ms)} ms`
  return `${amount(per_second)}/s${(failed ?? 0) >= 1 ? ` ${whole(failed ?? 0)} % fail` : time}`
}

function isTroubled({ failed_percent, lost_per_second, per_second }: WorkEdge): boolean {
  return (failed_percent ?? 0) >= 1 || (lost_per_second ?? 0) > (per_second ?? 0) / 100
}
