/** The functions page shows which functions can be called, and which calls were refused. */
import type { FunctionRow } from '../../../src/core/wire/monitoring/management.ts'
import { useAnswer } from '../data/answer.ts'
import { BADNESS, faults, isWell, statusWith } from '../data/fabric.ts'
import { Asked } from '../parts/asked.tsx'
import { Filter, isFound, NothingFound } from '../parts/filter.tsx'
import { StatusGlyph, TONE_OF } from '../parts/glyph.tsx'
import { Name } from '../parts/links.tsx'
import { Heads } from '../parts/listing.tsx'
import { useOrder } from '../parts/still.ts'
import { WorkCharts } from '../parts/work-charts.tsx'
import { amount, counted, named, percent, visible, whole } from '../words.ts'

const EVERY_MS = 5_000
const CLUSTERS_MAX = 5

export function Functions() {
  const state = useAnswer('/catalog?type=functions', { query: { limit: 1000 } }, EVERY_MS)
  return (
    <>
      <h1>Functions</h1>
      <Asked state={state.value}>
        {({ answered, asked, functions, page }) => {
          const refused = functions.filter((one) => one.refused > 0).length
          const shown = functions
            .filter(({ clusters, doc, name }) => isFound(name, doc, ...clusters))
            .map((one) => ({ ...one, status: statusWith('function', one.name, one.status) }))
          return (
            <>
              <p class="lead">
                {`${counted(page.total, 'function')}. ${refused === 0 ? 'No call was refused in the last hour.' : `Calls of ${counted(refused, 'function')} were refused in the last hour.`}`}
                {answered < asked && ` Numbers of ${whole(answered)} of ${counted(asked, 'node')}.`}
              </p>
              {functions.length === 0 ? (
                <p class="nothing">
                  Nothing can be called yet. A program registers functions with{' '}
                  <code>node.register(name, function)</code>.
                </p>
              ) : (
                <div class="filters">
                  <Filter
                    label="Filter by name, cluster or description"
                    placeholder="Name, cluster, description"
                  />
                </div>
              )}
              {functions.length > 0 && shown.length === 0 && (
                <NothingFound path="/functions" what="function" />
              )}
              {shown.length > 0 && <FunctionTable rows={shown} />}
            </>
          )
        }}
      </Asked>
      <WorkCharts scope={{ kind: 'call' }} marked={faults.value} />
    </>
  )
}

function FunctionTable({ rows }: { readonly rows: readonly FunctionRow[] }) {
  const sorted = useOrder(
    rows,
    ({ name }) => name,
    (a, b) =>
      BADNESS[b.status] - BADNESS[a.status] || b.refused - a.refused || (a.name < b.name ? -1 : 1),
  )
  return (
    <table>
      <Heads>
        {[
          ['Function', 'w-name'],
          ['Version', 'w-number p3'],
          ['Nodes', 'num w-number p2'],
          ['Calls/s', 'num w-number'],
          ['Failed %', 'num w-number'],
          ['p95 ms', 'num w-number p2'],
          ['Refused', 'num w-number p2', 'Calls that no node took, in the last hour'],
          ['Last error, or where it runs', 'why p2'],
        ]}
      </Heads>
      <tbody>
        {sorted.map((one) => {
          const colour = TONE_OF[one.status]
          const why = whyOf(one)
          return (
            <tr key={one.name} class="go">
              <td>
                <StatusGlyph status={one.status} />
                <Name kind="function" id={one.name} />
                <div class="below">{why || counted(one.nodes, 'node')}</div>
              </td>
              <td class="p3">{one.versions.map(named).join(', ')}</td>
              <td class="num p2">{whole(one.nodes)}</td>
              <td class="num">{amount(one.calls_per_second)}</td>
              <td class={`num ${(one.failed_percent ?? 0) >= 1 ? `${colour} strong` : ''}`}>
                {percent(one.failed_percent)}
              </td>
              <td class="num p2">{amount(one.p95_ms)}</td>
              <td class={`num p2 ${one.refused > 0 ? `${colour} strong` : ''}`}>
                {whole(one.refused)}
              </td>
              <td class={`why wrap p2 ${why === '' ? 'quiet' : colour}`}>
                {why || placesOf(one.clusters)}
              </td>
            </tr>
          )
        })}
      </tbody>
    </table>
  )
}

/** Returns why a function is unhealthy, using its last error message if it has live nodes. */
function whyOf({ last_error: error, nodes, status }: FunctionRow): string {
  if (isWell(status)) return ''
  if (nodes === 0) return 'no node has it'
  if (status === 'unavailable') return 'its nodes are gone'
  return visible(error?.text ?? '')
}

function placesOf(clusters: readonly string[]): string {
  const more = clusters.length - CLUSTERS_MAX
  return (
    clusters.slice(0, CLUSTERS_MAX).map(named).join(', ') +
    (more > 0 ? ` and ${whole(more)} more` : '')
  )
}
