/**
 * The overview shows whether the fabric is healthy and, if not, why, since when, and what to do
 * about it.
 */
import type { ClusterRow, FabricHealth } from '../../../src/core/wire/monitoring/management.ts'
import { PASSIVE_NODE_ID } from '../../../src/core/wire/monitoring/passive-node-id.ts'
import { link } from '../address.ts'
import { clusters, faults, health, nodes, now, openFaults, problems } from '../data/fabric.ts'
import { connection } from '../data/live.ts'
import { isUnused, measuredKinds, useRecentWork } from '../data/usage.ts'
import { Charts } from '../parts/charts.tsx'
import { ClusterTable, RegionTable } from '../parts/cluster-table.tsx'
import { Glyph } from '../parts/glyph.tsx'
import { plainly, problemPage } from '../parts/links.tsx'
import { NodeTable } from '../parts/node-table.tsx'
import { ProblemList } from '../parts/problem.tsx'
import { doubtIn, outageIn, recentText } from '../parts/recent-work.ts'
import { isNarrow } from '../parts/width.ts'
import { WorkerTable } from '../parts/worker-table.tsx'
import { allOf, capitalized, clock, counted, duration, whole } from '../words.ts'

const PROBLEMS_MAX = 4
/** With more clusters than this, the table has one row per region instead. */
const CLUSTERS_MAX = 20

export function Overview() {
  const how = health.value
  if (how === undefined) return <p class="lead">Asking the node…</p>
  const shown = openFaults.value.slice(0, PROBLEMS_MAX)
  const more = openFaults.value.length - shown.length
  return (
    <>
      <Verdict health={how} />
      <ProblemList
        problems={shown}
        detail={({ severity }, at) => (at === 0 || severity === 'critical' ? 'normal' : 'brief')}
      >
        {more > 0 && (
          <li class="more">
            <a href={link('/problems')}>{`${whole(more)} more`}</a>
          </li>
        )}
      </ProblemList>
      <ApplicationCharts />
      <WorkerTable />
      {!isPassive() && <Members rows={clusters.value} />}
    </>
  )
}

/** A fabric without routes and runs gets the charts of calls and queues, even while it is idle. */
function ApplicationCharts() {
  const kinds = (['route', 'run'] as const).filter((kind) => measuredKinds.value.has(kind))
  const has = (kind: 'call' | 'message') => kinds.length === 0 || !isUnused({ kinds: [kind] })
  const metrics = [
    ...(has('call') ? ['calls_per_second', 'failed_percent', 'p95_ms'] : []),
    ...(has('message') ? ['messages_waiting'] : []),
  ]
  return <Charts scope="fabric" kinds={kinds} metrics={metrics} />
}

function Verdict({
  health: {
    known_since,
    last_problem: last,
    nodes: all,
    nodes_pending: pending,
    nodes_healthy: well,
    since,
    status,
  },
}: {
  readonly health: FabricHealth
}) {
  const work = useRecentWork()
  // A problem takes some time to open, and the page must not say "healthy" meanwhile.
  const outage = status === 'healthy' ? outageIn(work) : undefined
  const isWell = status === 'healthy' && outage === undefined
  const mark = status === 'healthy' ? 'warning' : status
  // Do not claim that the fabric is healthy while the state of some nodes is still unknown.
  if (isWell && pending > 0)
    return (
      <>
        <h1>{`Asking ${whole(pending)} of ${counted(all, 'node')}…`}</h1>
        <p class="lead">No problem is known yet.</p>
      </>
    )
  const { value: heard } = connection
  const when = `since ${clock(since, now.value)}`
  const doubt = isWell ? doubtIn(work, problems.value) : undefined
  const verdict = outage ?? doubt ?? `${isWell ? '' : 'not '}healthy ${when}`
  return (
    <>
      <h1 class="title">
        <Glyph mark={isWell ? 'ok' : mark} isQuiet />
        {heard.state === 'silent'
          ? `At ${clock(heard.since, now.value)}: ${verdict}`
          : capitalized(verdict)}
      </h1>
      <p class="lead">
        <Counts />
        {recentText(work, isWell)}
        {(isWell || well !== all) && !isPassive() && healthyOf(well, all)}
        {isWell && last !== null && (
          <>
            {' Last trouble: '}
            <a href={problemPage(last.id)}>{plainly(last.summary.replace(/\.$/, ''))}</a>
            {`, ${clock(last.since, now.value)}, for ${duration((last.until ?? last.last_at) - last.since)}.`}
          </>
        )}
        {/* The serving node knows nothing about the time before it started. */}
        {isWell && last === null && since <= known_since && ' This node has watched since then.'}
      </p>
    </>
  )
}

/** Whether a command serves the dashboard from a database. Its node does no work. */
function isPassive(): boolean {
  return nodes.value.some((node) => node.value.node_id === PASSIVE_NODE_ID)
}

/** Returns a sentence that says how many nodes are healthy. */
function healthyOf(well: number, all: number): string {
  if (well !== all)
    return `${whole(well)} of ${whole(all)} nodes ${well === 1 ? 'is' : 'are'} healthy.`
  return all === 1 ? 'The node does its work.' : `${allOf(all)} nodes do their work.`
}

/** Shows how many faults still need attention, and how many are acknowledged or silenced. */
function Counts() {
  const [critical, warnings] = (['critical', 'warning'] as const).map(
    (severity) => openFaults.value.filter((one) => one.severity === severity).length,
  ) as [number, number]
  const acknowledged = faults.value.filter((one) => one.acknowledged !== null).length
  const silenced = faults.value.length - openFaults.value.length - acknowledged
  const words = [
    critical > 0 ? `${whole(critical)} critical` : '',
    warnings > 0 ? counted(warnings, 'warning') : '',
  ].filter(Boolean)
  return (
    <>
      {words.length > 0 && `${words.join(', ')}. `}
      {acknowledged > 0 && (
        <>
          <a href={link('/problems', { state: 'acknowledged' })}>
            {`${whole(acknowledged)} acknowledged`}
          </a>
          {'. '}
        </>
      )}
      {silenced > 0 && (
        <>
          <a href={link('/problems')}>{`${whole(silenced)} silenced`}</a>
          {'. '}
        </>
      )}
    </>
  )
}

/**
 * Lists every node if that fills no more than half of the window. Otherwise it shows one row per
 * cluster, or one row per region if there are many clusters.
 */
function Members({ rows }: { readonly rows: readonly ClusterRow[] }) {
  if (nodes.value.length * (isNarrow.value ? 46 : 28) > innerHeight / 2) {
    return rows.length > CLUSTERS_MAX && rows.some(({ region }) => region !== null) ? (
      <RegionTable rows={rows} />
    ) : (
      <ClusterTable rows={rows} />
    )
  }
  return (
    <section>
      <div class="head">
        <h2>Nodes</h2>
        <a class="end" href={link('/clusters')}>
          Map
        </a>
      </div>
      <NodeTable />
    </section>
  )
}
