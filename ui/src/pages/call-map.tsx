/** Who calls what, through which queues and topics, and where does it fail? */
import type { WorkEdge } from '../../../src/core/wire/monitoring/management-work.ts'
import { useAnswer } from '../data/answer.ts'
import { faults } from '../data/fabric.ts'
import { WORK_EVERY_MS } from '../data/work-changes.ts'
import { layered } from '../map/call-layers.ts'
import { BOX, inColumns, stacked } from '../map/call-places.ts'
import { Asked } from '../parts/asked.tsx'
import { Filter, isFound } from '../parts/filter.tsx'
import { isNarrow, useWidth } from '../parts/width.ts'
import { endOf, NumbersTable, WorkName } from '../parts/work-table.tsx'
import { rangeTitle, wholeRangeQuery } from '../range.ts'
import { amount, named, whole } from '../words.ts'

/** A map with more arrows cannot be read. The filter reaches the others. */
const ARROWS_MAX = 60
const ROWS_MAX = 200
const NOUNS: Readonly<Record<string, string>> = {
  call: 'function',
  message: 'queue',
  publication: 'topic',
  dependency: 'service',
  route: 'HTTP route',
}

export function CallMap() {
  const state = useAnswer(
    '/work/graph',
    { query: { ...wholeRangeQuery(), all: 'true', routes: 'true' } },
    WORK_EVERY_MS,
  )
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
  const { boxWidth, pathOf, x, y } = isNarrow.value ? stacked(boxes, room) : inColumns(boxes, room)
  const width = Math.floor(Math.max(...boxes.map(x)) + boxWidth)
  const height = Math.max(...boxes.map(y)) + BOX.height + BOX.rowGap
  const busiest = Math.max(1, ...edges.map(({ count }) => count))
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
        const hasProblem = faults.value.some(
          ({ subjects, work }) =>
            (work?.kind === kind && work.name === name) ||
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
              width: `${boxWidth}px`,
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
