/** What is running now, and what does it wait for? */
import type { OpenWorkRow } from '../../../src/core/wire/monitoring/management-waits.ts'
import { useAnswer } from '../data/answer.ts'
import { nameOf, now, who } from '../data/fabric.ts'
import { Asked } from '../parts/asked.tsx'
import { Filter, isFound, NothingFound } from '../parts/filter.tsx'
import { JobName } from '../parts/job-parts.tsx'
import { Heads } from '../parts/listing.tsx'
import { isWorkKind } from '../parts/work-charts.tsx'
import { workPage } from '../parts/work-table.tsx'
import { capitalized, clock, counted, elapsed, named, visible } from '../words.ts'

/** Each request asks all nodes of the cluster, and their database. */
const EVERY_MS = 15_000

export function Running() {
  const state = useAnswer('/work/open', {}, EVERY_MS).value
  const cluster = who.value?.node.cluster_id ?? ''
  return (
    <>
      <h1>Running now</h1>
      <Asked state={state}>
        {({ is_partial: isPartial, omitted, open }) => (
          <>
            <p class="lead">
              {`The unfinished work of cluster ${named(cluster)} at ${clock(state.at, now.peek(), true)}, the oldest first.`}
              {omitted > 0 && ` The list leaves out ${counted(omitted, 'younger row')}.`}
            </p>
            {isPartial && (
              <p class="nothing warn">
                A node or the database did not answer, so work may be missing.
              </p>
            )}
            {open.length > 0 && <OpenWork cluster={cluster} rows={open} />}
            {open.length === 0 && !isPartial && (
              <p class="nothing">Nothing is running or waiting.</p>
            )}
          </>
        )}
      </Asked>
    </>
  )
}

function OpenWork({
  cluster,
  rows,
}: {
  readonly cluster: string
  readonly rows: readonly OpenWorkRow[]
}) {
  const shown = rows.filter((row) =>
    isFound(row.text, row.node, row.waits_for ?? '', row.held_by ?? ''),
  )
  return (
    <>
      <div class="filters">
        <Filter label="Filter by work, node or wait" placeholder="Work, node, wait" />
      </div>
      {shown.length === 0 ? (
        <NothingFound path="/running" what="work" />
      ) : (
        <table class="open-work">
          <Heads>
            {[['Work'], ['Waits for'], ['Node', 'w-short p2'], ['Age', 'num w-figure']]}
          </Heads>
          <tbody>
            {shown.map((row, at) => (
              <Row key={at} cluster={cluster} row={row} />
            ))}
          </tbody>
        </table>
      )}
    </>
  )
}

function Row({ cluster, row }: { readonly cluster: string; readonly row: OpenWorkRow }) {
  const { held_by: holder, job, kind, name, waited_ms: waitedMs, waits_for: wait } = row
  const text = capitalized(visible(row.text))
  return (
    <tr>
      <td class="wrap">
        {isWorkKind(kind) && /^[^(]/.test(name) ? <a href={workPage(kind, name)}>{text}</a> : text}
        {/* A message that is no job has an id too, but no page. */}
        {job !== null && kind !== 'message' && (
          <div class="quiet">
            {row.count > 1 ? 'The oldest is ' : 'Timeline of '}
            <JobName cluster={cluster} job={{ queue_name: job.queue, job_id: job.id }} />
          </div>
        )}
        {row.has_ended && (
          <div class="warn">It has ended, but still holds or awaits something.</div>
        )}
      </td>
      <td class="wrap">
        {wait === null ? (
          <span class="faint">Nothing that is measured</span>
        ) : (
          capitalized(visible(wait))
        )}
        {waitedMs !== null && <span class="faint">{`, for ${elapsed(waitedMs / 1000)}`}</span>}
        {holder !== null && <div class="quiet">{`Held up by ${visible(holder)}`}</div>}
      </td>
      <td class="p2">
        <bdi>{named(nameOf(row.node))}</bdi>
      </td>
      <td class="num">{elapsed(row.ms / 1000)}</td>
    </tr>
  )
}
