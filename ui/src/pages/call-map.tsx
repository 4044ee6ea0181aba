/** Who calls what, through which queues and topics, and where does it fail? */
import type { WorkEdge } from '../../../src/wire/monitoring/management-work.ts'
import { useAnswer } from '../data/answer.ts'
import { faults } from '../data/fabric.ts'
import { WORK_EVERY_MS } from '../data/work-changes.ts'
import { type Arrow, type Box, layered } from '../map/call-layers.ts'
import { Asked } from '../parts/asked.tsx'
import { Filter, isFound } from '../parts/filter.tsx'
import { useWidth } from '../parts/width.ts'
import { endOf, NumbersTable, WorkName } from '../parts/work-table.tsx'
import { rangeTitle, wholeRangeQuery } from '../range.ts'
import { amount, named, whole } from '../words.ts'

/** A map with more arrows cannot be read. The filter reaches the others. */
const ARROWS_MAX = 60
const ROWS_MAX = 200
/** In pixels. */
const BOX = { width: 176, height: 48, rowGap: 16, columnGapMin: 48, columnGapMax: 160 }
const NOUNS: Readonly<Record<string, string>> = {
  call: 'function',
  message: 'queue',
  publication: 'topic',
}

export function CallMap() {
  const state = useAnswer('/work/graph', { query: wholeRangeQuery() }, WORK_EVERY_MS)
  return (
    <>
      <h1>Call map</h1>
      <p class="lead">{`${rangeTitle()}. Thicker arrows carry more work, and amber ones fail or lose 1 % of it or more.`}</p>
      <div class="filters">
        <Filter label="Filter by function, queue, topic or program" placeholder="Name" />
      </div>
      <Asked state={state.value}>
        {({ edges }) => {
          const shown = edges.filter(({ from, to }) => isFound(from, to))
          if (shown.length === 0)
            return <p class="nothing">No such work was measured in this time.</p>
          return (
            <>
              <Drawing edges={shown.slice(0, ARROWS_MAX)} />
              {shown.length > ARROWS_MAX && (
                <p class="faint">{`The ${ARROWS_MAX} busiest of ${whole(shown.length)} arrows: filter to see others.`}</p>
              )}
              <section>
                <NumbersTable head="From and to" rows={shown.slice(0, ROWS_MAX).map(rowOf)} />
              </section>
            </>
          )
        }}
      </Asked>
    </>
  )
}

function rowOf(edge: WorkEdge) {
  const title = (
    <>
      <WorkName {...endOf(edge.from)} />
      <span class="faint"> → </span>
      <WorkName {...endOf(edge.to)} />
    </>
  )
  return { key: `${edge.from} ${edge.to}`, title, numbers: edge }
}

function Drawing({ edges }: { readonly edges: readonly WorkEdge[] }) {
  const [frame, room] = useWidth<HTMLDivElement>()
  const { arrows, boxes } = layered(edges)
  const gaps = Math.max(1, ...boxes.map(({ column }) => column))
  const free = (room - (gaps + 1) * BOX.width) / gaps
  const gap = Math.min(BOX.columnGapMax, Math.max(BOX.columnGapMin, free))
  const x = ({ column }: Box): number => column * (BOX.width + gap)
  const y = ({ row }: Box): number => row * (BOX.height + BOX.rowGap)
  const width = Math.floor(Math.max(...boxes.map(x)) + BOX.width)
  const height = Math.max(...boxes.map(y)) + BOX.height + BOX.rowGap
  const busiest = Math.max(1, ...edges.map(({ count }) => count))
  const pathOf = ({ from, to }: Arrow): string => {
    const [x1, y1] = [x(from) + BOX.width, y(from) + BOX.height / 2]
    const [x2, y2] = [x(to) - 2, y(to) + BOX.height / 2]
    const bend = (fromX: number, fromY: number, toX: number, toY: number): string =>
      `C${fromX + gap / 2} ${fromY} ${toX - gap / 2} ${toY} ${toX} ${toY}`
    // An arrow that skips columns runs between two rows, where it crosses no box.
    const lane = y2 + ((to.row > from.row ? -1 : 1) * (BOX.height + BOX.rowGap)) / 2
    const way =
      to.column === from.column + 1
        ? bend(x1, y1, x2, y2)
        : `${bend(x1, y1, x1 + gap, lane)}H${x2 - gap}${bend(x2 - gap, lane, x2, y2)}`
    return `M${x1} ${y1}${way}m-6 -4l6 4l-6 4`
  }
  return (
    <div ref={frame} class="call-map">
      <svg width={width} height={height} aria-hidden="true">
        {arrows.map((arrow) => (
          <path
            key={`${arrow.edge.from} ${arrow.edge.to}`}
            class={isTroubled(arrow.edge) ? 'troubled' : undefined}
            d={pathOf(arrow)}
            stroke-width={1 + 2 * Math.sqrt(arrow.edge.count / busiest)}
          />
        ))}
      </svg>
      {boxes.map((box) => {
        const { kind, name } = endOf(box.id)
        const rate = arrows.reduce(
          (sum, { edge, to }) => sum + (to === box ? (edge.per_second ?? 0) : 0),
          0,
        )
        const hasProblem = faults.value.some(({ subjects }) =>
          subjects.some(
            (one) => one.kind === NOUNS[kind] && (one.id === name || one.id.endsWith(`/${name}`)),
          ),
        )
        return (
          <div
            key={`${box.column} ${box.id}`}
            class={`box ${kind === 'program' ? 'program' : ''} ${hasProblem ? 'troubled' : ''}`}
            title={named(name)}
            style={{
              left: `${x(box)}px`,
              top: `${y(box)}px`,
              width: `${BOX.width}px`,
              height: `${BOX.height}px`,
            }}
          >
            <WorkName kind={kind} name={name} />
            <div class={hasProblem ? 'warn' : 'faint'}>
              {`${NOUNS[kind] ?? named(kind)}${hasProblem ? ', has a problem' : ''}`}
              {rate > 0 && !hasProblem && `, ${amount(rate)}/s`}
            </div>
          </div>
        )
      })}
    </div>
  )
}

function isTroubled({ failed_percent, lost_per_second, per_second }: WorkEdge): boolean {
  return (failed_percent ?? 0) >= 1 || (lost_per_second ?? 0) > (per_second ?? 0) / 100
}
