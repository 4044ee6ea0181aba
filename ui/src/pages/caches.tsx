/** The cache page shows whether the cache is effective, and on which nodes it is not. */
import type { CacheNumbers } from '../../../src/cache/server/monitoring/columns.ts'
import type { Problem } from '../../../src/core/wire/monitoring/management.ts'
import type { Timeline } from '../../../src/core/wire/monitoring/management-history.ts'
import type { SystemRow } from '../../../src/core/wire/monitoring/management-systems.ts'
import { useAnswer, useSystemList } from '../data/answer.ts'
import { isWell, nodeOf, problems } from '../data/fabric.ts'
import { Asked } from '../parts/asked.tsx'
import { Explain } from '../parts/explain.tsx'
import { Filter, isFound, NothingFound } from '../parts/filter.tsx'
import { Glyph, StatusGlyph } from '../parts/glyph.tsx'
import { knownPart } from '../parts/known-part.ts'
import { Name } from '../parts/links.tsx'
import { Heads } from '../parts/listing.tsx'
import { ProblemList } from '../parts/problem.tsx'
import { SmallLine } from '../parts/small-line.tsx'
import { rangeQuery, rangeTitle } from '../range.ts'
import { amount, compareNames, counted, named, whole } from '../words.ts'

type CacheRow = SystemRow & CacheNumbers

const EVERY_MS = 5_000
const LINES_EVERY_MS = 30_000
/**
 * Each node's sparklines need a separate request, so they are only shown for the first rows, and
 * only on wide screens.
 */
const LINES_MAX = 20
const WIDE = matchMedia('(min-width: 1361px)')
/** The metrics that the cache system declares for a node's charts. */
const CHARTS = {
  hits: 'cache.cache_hit_ratio',
  entries: 'cache.cache_entries',
  bytes: 'cache.cache_used_bytes',
} as const

export function Caches() {
  const state = useSystemList<CacheRow>('caches', EVERY_MS)
  const troubles = problems.value.filter(isOfCache)
  return (
    <>
      <h1>Cache</h1>
      <Asked state={state.value}>
        {(caches) => {
          if (caches.length === 0) {
            return (
              <p class="lead">
                No node has a cache: start one with <code>--enable-cache</code>.
              </p>
            )
          }
          const shown = caches
            .filter(({ cluster_id: id, name }) => isFound(name, id))
            .sort(worstFirst)
          return (
            <>
              <p class="lead">{verdictOf(caches)}</p>
              <ProblemList problems={troubles} />
              <div class="filters">
                <Filter label="Filter by node or cluster" placeholder="Node, cluster" />
              </div>
              {shown.length === 0 ? (
                <NothingFound path="/cache" what="node" />
              ) : (
                <CacheTable rows={shown} troubles={troubles} />
              )}
              <Explain
                kind="cache"
                subject="key"
                question="Why was a value found, or not?"
                example="quotes:eurusd"
                title="Copies"
              />
            </>
          )
        }}
      </Asked>
    </>
  )
}

/** Returns whether a problem, or one of its consequences, concerns the cache. */
function isOfCache({ code, consequences }: Problem): boolean {
  return [code, ...consequences.map((one) => one.code)].some((one) => one.startsWith('cache_'))
}

/**
 * Sorts the caches with the lowest hit rate first. Caches without reads come next, followed by
 * those that report no metrics.
 */
function worstFirst(a: CacheRow, b: CacheRow): number {
  const [hitsA, hitsB] = [a.hit_percent ?? 101, b.hit_percent ?? 101]
  return (
    hitsA - hitsB ||
    (b.reads_per_second ?? -1) - (a.reads_per_second ?? -1) ||
    compareNames(a.name, b.name)
  )
}

function verdictOf(caches: readonly CacheRow[]): string {
  const known = caches.filter((one) => one.reads_per_second !== null)
  const silent = caches.length - known.length
  const reports = silent === 1 ? 'reports' : 'report'
  if (known.length === 0)
    return `${counted(silent, 'node')} ${silent === 1 ? 'has' : 'have'} a cache, and ${reports} no numbers.`
  const reads = known.reduce((sum, one) => sum + (one.reads_per_second ?? 0), 0)
  const hits = known.reduce(
    (sum, one) => sum + ((one.reads_per_second ?? 0) * (one.hit_percent ?? 0)) / 100,
    0,
  )
  // Round down, so that 100 % is only shown if no read missed.
  const what =
    reads === 0
      ? 'Nothing was read'
      : `${whole(Math.floor((100 * hits) / reads + 1e-6))} % of reads hit`
  return `${what} in the last minute on ${counted(known.length, 'node')}.${silent > 0 ? ` ${whole(silent)} more ${reports} no numbers.` : ''}`
}

function CacheTable({
  rows,
  troubles,
}: {
  readonly rows: readonly CacheRow[]
  readonly troubles: readonly Problem[]
}) {
  const hasRoom = WIDE.matches
  const title = hasRoom ? `With a line: ${rangeTitle().toLowerCase()}` : undefined
  return (
    <table>
      <Heads>
        {[
          ['Node', 'w-name'],
          ['Cluster', 'p3'],
          ['Hits, %', 'num w-line', title],
          ['Reads/s', 'num w-number'],
          ['Entries', 'num w-line p2', title],
          ['Memory, %', 'num w-line', title],
          ['Evicted/s', 'num w-number p2', 'Entries that were evicted to make room for others'],
          ['Loads/s', 'num w-number p2', 'Values that were loaded because no cache had them'],
        ]}
      </Heads>
      <tbody>
        {rows.map((row, at) => {
          const trouble = troubles.find(
            ({ nodes, severity }) => severity !== 'info' && nodes.includes(row.node_id),
          )
          const Kind = at < LINES_MAX && hasRoom ? ChartedRow : PlainRow
          return <Kind key={row.node_id} row={row} trouble={trouble} />
        })}
      </tbody>
    </table>
  )
}

interface RowProps {
  readonly row: CacheRow
  readonly trouble: Problem | undefined
}

function ChartedRow({ row, trouble }: RowProps) {
  const query = {
    scope: `node:${row.node_id}`,
    metric: Object.values(CHARTS).join(),
    ...rangeQuery(),
  }
  const { answer } = useAnswer('/metrics/timeline', { query }, LINES_EVERY_MS).value
  return (
    <PlainRow
      row={row}
      trouble={trouble}
      series={answer === undefined ? {} : knownPart(answer.timeline).series}
    />
  )
}

function PlainRow({ row, series, trouble }: RowProps & { readonly series?: Timeline['series'] }) {
  const { entries, hit_percent: hits, limit_bytes: limit, used_bytes: used } = row
  const line = (metric: string, top?: number | null) => {
    const values = series?.[metric] ?? []
    return (
      series !== undefined && (
        <SmallLine values={values} top={top ?? Math.max(1, ...values.map((value) => value ?? 0))} />
      )
    )
  }
  return (
    <tr class="go">
      <td>
        <State row={row} trouble={trouble} />
        <Name kind="node" id={row.node_id}>
          {row.name}
        </Name>
        <div class="below">{named(row.cluster_id)}</div>
      </td>
      <td class="p3">
        <bdi>{named(row.cluster_id)}</bdi>
      </td>
      <td class="num">
        {line(CHARTS.hits, 1)}
        {amount(hits)}
      </td>
      <td class="num">{amount(row.reads_per_second)}</td>
      <td class="num p2">
        {line(CHARTS.entries)}
        {whole(entries)}
      </td>
      <td class="num">
        {line(CHARTS.bytes, limit)}
        {amount(used === null || limit === null ? null : (100 * used) / limit)}
      </td>
      <td class="num p2">{amount(row.evictions_per_second)}</td>
      <td class="num p2">{amount(row.loads_per_second)}</td>
    </tr>
  )
}

function State({ row: { entries, node_id: id }, trouble }: RowProps) {
  if (trouble !== undefined) return <Glyph mark={trouble.severity} />
  if (entries !== null) return <Glyph mark="ok" word="no problem" />
  const status = nodeOf(id)?.value.status ?? 'healthy'
  return isWell(status) ? (
    <Glyph mark="info" word="reports no numbers" />
  ) : (
    <StatusGlyph status={status} />
  )
}
