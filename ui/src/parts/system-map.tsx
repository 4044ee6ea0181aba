/** The services of the system with what they use, and where the present problems lie. */
import { callerLabel, callingWork } from '../../../src/core/base/call-graph/caller-label.ts'
import type { PathStep } from '../../../src/core/wire/monitoring/management.ts'
import type { SystemMap, SystemPlace } from '../../../src/core/wire/monitoring/management-work.ts'
import { placeNoun } from '../../../src/core/wire/monitoring/work-units.ts'
import { link } from '../address.ts'
import { faults } from '../data/fabric.ts'
import { problemMarks } from '../map/problem-marks.ts'
import { counted, named, whole } from '../words.ts'
import { isFound } from './filter.tsx'
import { type BoxContent, GraphDrawing } from './graph-drawing.tsx'
import { NumbersTable, WorkName } from './work-table.tsx'

/** A map with more arrows cannot be read. The filter reaches the others. */
const ARROWS_MAX = 60
const ROWS_MAX = 200

export function SystemMapSection({ map }: { readonly map: SystemMap }) {
  const places = new Map(map.places.map((place) => [place.id, place]))
  const placeOf = (id: string) => places.get(id) as SystemPlace
  const { isOnPath, pathsFirst, troubleOf } = problemMarks(faults.value, (step) =>
    idsOf(step, places),
  )
  const shown = pathsFirst(map.edges.filter(({ from, to }) => isFound(from, to)))
  if (shown.length === 0) return null
  const boxOf = (id: string): BoxContent => {
    const place = placeOf(id)
    const box = { title: named(place.name), link: <PlaceName place={place} /> }
    const trouble = troubleOf(id)
    if (trouble === 'origin') return { ...box, note: 'origin of a problem', trouble }
    if (trouble === 'affected') return { ...box, note: 'affected by a problem', trouble }
    return { ...box, note: noteOf(place), isRound: place.is === 'program' }
  }
  const rows = shown.slice(0, ROWS_MAX).map((edge) => ({
    key: `${edge.from} ${edge.to}`,
    title: (
      <>
        <PlaceName place={placeOf(edge.from)} />
        <span class="faint"> → </span>
        <PlaceName place={placeOf(edge.to)} />
      </>
    ),
    numbers: edge,
  }))
  return (
    <section class="system-map">
      <h2>Services</h2>
      <p class="faint">An arrow has its rate, and its p95 or the share that fails.</p>
      <GraphDrawing edges={shown.slice(0, ARROWS_MAX)} hasNumbers {...{ boxOf, isOnPath }} />
      {shown.length > ARROWS_MAX && (
        <p class="faint">{`${ARROWS_MAX} of ${whole(shown.length)} arrows: filter to see others.`}</p>
      )}
      <NumbersTable head="From and to" rows={rows} />
    </section>
  )
}

/**
 * Returns the places that a step passes. A message passes its queue and then its consumer, and the
 * address of another service is no place.
 */
function idsOf(step: PathStep, places: ReadonlyMap<string, SystemPlace>): string[] {
  const ids = [callerLabel(step), ...(step.service ? [`service:${step.service}`] : [])]
  return ids.filter((id) => places.has(id))
}

function PlaceName({ place: { id, is, name } }: { readonly place: SystemPlace }) {
  if (is !== 'service') return <WorkName {...callingWork(id)} />
  return (
    <a href={link(null, { q: name })}>
      <bdi>{named(name)}</bdi>
    </a>
  )
}

function noteOf(place: SystemPlace): string {
  if (place.is !== 'service') return placeNoun(place)
  const { instances = 0, releases = [] } = place
  const running = counted(instances, 'instance')
  if (releases.length > 1) return `${running}, ${counted(releases.length, 'release')}`
  return releases[0] === undefined ? running : `${running} of ${named(releases[0])}`
}
