/** Who calls what, through which queues and topics, and where does it fail? */
import { callerLabel, callingWork } from '../../../src/core/base/call-graph/caller-label.ts'
import type { PathStep } from '../../../src/core/wire/monitoring/management.ts'
import type { WorkEdge } from '../../../src/core/wire/monitoring/management-work.ts'
import { isOfSeveralServices } from '../../../src/core/wire/monitoring/work-units.ts'
import { useAnswer } from '../data/answer.ts'
import { faults, namesServices } from '../data/fabric.ts'
import { WORK_EVERY_MS } from '../data/work-changes.ts'
import { problemMarks } from '../map/problem-marks.ts'
import { Asked } from '../parts/asked.tsx'
import { Filter, isFound } from '../parts/filter.tsx'
import { type BoxContent, GraphDrawing } from '../parts/graph-drawing.tsx'
import { SystemMapSection } from '../parts/system-map.tsx'
import { NumbersTable, WORK_NOUNS, WorkName } from '../parts/work-table.tsx'
import { rangeTitle, wholeRangeQuery } from '../range.ts'
import { amount, named, whole } from '../words.ts'

/** A map with more arrows cannot be read. The filter reaches the others. */
const ARROWS_MAX = 60
const ROWS_MAX = 200

export function CallMap() {
  const state = useAnswer(
    '/work/graph',
    { query: { ...wholeRangeQuery(), all: 'true', routes: 'true', map: 'true' } },
    WORK_EVERY_MS,
  )
  return (
    <>
      <h1>Call map</h1>
      <p class="lead">{`${rangeTitle()}. Thicker arrows carry more work, and amber ones fail or lose 1 % of it or more, or lead to the origin of a problem.`}</p>
      <div class="filters">
        <Filter label="Filter by service, function, queue, topic or program" placeholder="Name" />
      </div>
      <Asked state={state.value}>
        {({ edges, map }) => {
          const all = edges.map(withServices)
          const { isOnPath, pathsFirst, troubleOf } = problemMarks(faults.value, (step, previous) =>
            idsOf(step, previous, all),
          )
          const shown = pathsFirst(all.filter(({ from, to }) => isFound(from, to)))
          const system = map !== undefined && isOfSeveralServices(map) && (
            <SystemMapSection map={map} />
          )
          if (shown.length === 0)
            return system || <p class="nothing">No such work was measured in this time.</p>
          return (
            <>
              {system}
              {system && <h2 class="below-map">Routes, functions and queues</h2>}
              <GraphDrawing
                edges={shown.slice(0, ARROWS_MAX)}
                boxOf={(id, perSecond) => boxOf(id, perSecond, troubleOf(id))}
                isOnPath={isOnPath}
              />
              {shown.length > ARROWS_MAX && (
                <p class="faint">{`${ARROWS_MAX} of ${whole(shown.length)} arrows: filter to see others.`}</p>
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
      <WorkName {...callingWork(edge.from)} />
      <span class="faint"> → </span>
      <WorkName {...callingWork(edge.to)} />
    </>
  )
  return { key: `${edge.from} ${edge.to}`, title, numbers: edge }
}

/** A request from one step of a path to a route passes the address that it was sent to. */
function idsOf(
  step: PathStep,
  previous: PathStep | undefined,
  edges: readonly WorkEdge[],
): string[] {
  const id = callerLabel(step)
  if (previous === undefined || step.kind !== 'route') return [id]
  const asked = edges.filter(({ from }) => from === callerLabel(previous)).map(({ to }) => to)
  const address = edges.find(({ from, to }) => to === id && asked.includes(from))?.from
  return address === undefined ? [id] : [address, id]
}

function boxOf(id: string, perSecond: number, trouble: BoxContent['trouble']): BoxContent {
  const end = callingWork(id)
  const { kind, name, service } = end
  const hasProblem = faults.value.some(
    ({ subjects, work }) =>
      (work !== undefined && callerLabel(work) === id) ||
      subjects.some(
        (one) => one.kind === WORK_NOUNS[kind] && (one.id === name || one.id.endsWith(`/${name}`)),
      ),
  )
  const noun = named((namesServices.value && service) || (WORK_NOUNS[kind] ?? kind))
  const box = {
    title: named(name),
    link: <WorkName {...end} isBare />,
    isRound: kind === 'program',
  }
  if (trouble === 'origin') return { ...box, note: `${noun}, origin`, trouble }
  if (hasProblem) return { ...box, note: `${noun}, has a problem`, trouble: 'affected' }
  if (trouble === 'affected') return { ...box, note: `${noun}, affected`, trouble }
  return { ...box, note: perSecond > 0 ? `${noun}, ${amount(perSecond)}/s` : noun }
}

/** Gives the ends that are routes their service, so that equal names are different boxes. */
function withServices(edge: WorkEdge): WorkEdge {
  const from = callerLabel({ ...callingWork(edge.from), service: edge.from_service })
  return { ...edge, from, to: callerLabel({ ...callingWork(edge.to), service: edge.to_service }) }
}
