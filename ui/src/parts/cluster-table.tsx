/**
 * The membership table for a fabric with many nodes. It has one row per cluster or region, and one
 * square per node.
 */
import type {
  ClusterRow,
  ManagedStatus,
  NodeRow,
} from '../../../src/core/wire/monitoring/management.ts'
import { link } from '../address.ts'
import { BADNESS, isWell, nodes, troubledQueues } from '../data/fabric.ts'
import { compareNames, counted, named, percent, whole } from '../words.ts'
import { StatusGlyph } from './glyph.tsx'
import { Name, pageOf } from './links.tsx'
import { pitchFor, Squares } from './squares.tsx'
import { useOrder } from './still.ts'
import { useWidth } from './width.ts'

/** The cluster or region that a row represents. */
interface Group {
  readonly name: string
  readonly href: string
  /** The text of the row's second line on a phone. */
  readonly about: string
  readonly clusters: readonly ClusterRow[]
}

export function ClusterTable({ rows }: { readonly rows: readonly ClusterRow[] }) {
  const groups = rows.map((row) => ({
    name: row.cluster_id,
    href: pageOf('cluster', row.cluster_id),
    about: row.reason || counted(row.nodes, 'node'),
    clusters: [row],
  }))
  return <MemberTable title="Clusters" first="Cluster" groups={groups} />
}

export function RegionTable({ rows }: { readonly rows: readonly ClusterRow[] }) {
  const groups = [...Map.groupBy(rows, ({ region }) => region ?? 'without a region')].map(
    ([region, clusters]) => ({
      name: region,
      href: link('/nodes', { region, group: 'cluster' }),
      about: counted(clusters.length, 'cluster'),
      clusters,
    }),
  )
  return <MemberTable title="Regions" first="Region" groups={groups} />
}

interface MemberTableProps {
  readonly title: string
  readonly first: string
  readonly groups: readonly Group[]
}

function MemberTable({ first, groups, title }: MemberTableProps) {
  const [heading, width] = useWidth<HTMLTableCellElement>()
  const members = Map.groupBy(nodes.value, (row) => row.peek().cluster_id)
  const rows = useOrder(
    groups.map((group) => ({
      ...group,
      status: worstOf(group.clusters),
      nodes: group.clusters.flatMap(({ cluster_id: id }) =>
        (members.get(id) ?? [])
          .map((row) => row.peek())
          .sort((a, b) => compareNames(a.name, b.name)),
      ),
    })),
    ({ name }) => name,
    (a, b) => BADNESS[b.status] - BADNESS[a.status] || compareNames(a.name, b.name),
  )
  const longest = Math.max(0, ...rows.map((row) => row.nodes.length))
  const pitch = pitchFor(longest, width - 16)
  // Show names instead of squares if they fit in every row, because names are more informative.
  const isNamed = rows.every(({ nodes: own }) => widthOfNames(own) < width - 16)
  return (
    <section>
      <div class="head">
        <h2>{title}</h2>
        {!isNamed && <span class="faint">each square is a node</span>}
        <a class="end" href={link('/clusters')}>
          Map
        </a>
      </div>
      <table class="members">
        <thead>
          <tr>
            <th class="w-short">{first}</th>
            <th ref={heading}>Nodes</th>
            {!isNamed && <th class="w-name p2">Not healthy</th>}
            <th class="num w-number">Calls/s</th>
            <th class="num w-number p2">Failed %</th>
            <th class="num w-number p2">Waiting</th>
          </tr>
        </thead>
        <tbody>
          {rows.map(({ about, clusters, href, name, nodes: own, status }) => {
            const unwell = own.filter((node) => !isWell(node.status))
            const { calls, failed, waiting } = summed(clusters)
            const queues = worstQueueIn(clusters)
            return (
              <tr key={name} class="go">
                <td>
                  <StatusGlyph status={status} />
                  <a href={href}>
                    <bdi>{named(name)}</bdi>
                  </a>
                  <div class="below">{named(about)}</div>
                </td>
                <td>
                  {isNamed ? (
                    own.map((node) => (
                      <span key={node.node_id} class="member">
                        <StatusGlyph status={node.status} />
                        <Name kind="node" id={node.node_id}>
                          {node.name}
                        </Name>
                      </span>
                    ))
                  ) : (
                    <Squares
                      statuses={own.map((node) => node.status)}
                      pitch={pitch}
                      label={`${counted(own.length, 'node')}, ${unwell.length} not healthy`}
                    />
                  )}
                </td>
                {!isNamed && (
                  <td class="p2">
                    <UnhealthyNodes nodes={unwell} />
                  </td>
                )}
                <td class="num">{whole(calls)}</td>
                <td class="num p2">{percent(failed)}</td>
                <td class={`num p2 ${queues}`}>{whole(waiting)}</td>
              </tr>
            )
          })}
        </tbody>
      </table>
    </section>
  )
}

/**
 * Returns the CSS class for a count of waiting messages, based on the worst queue in these
 * clusters. Clusters with no waiting messages are ignored, because their count is not the problem.
 */
function worstQueueIn(clusters: readonly ClusterRow[]): string {
  const severities = clusters.flatMap(({ cluster_id: cluster, messages_waiting: waiting }) =>
    waiting === 0
      ? []
      : [...troubledQueues.value].flatMap(([id, severity]) =>
          id.startsWith(`${cluster}/`) ? [severity] : [],
        ),
  )
  if (severities.length === 0) return ''
  return severities.includes('critical') ? 'crit strong' : 'warn strong'
}

/** Estimates the width of the nodes' status icons and names, in pixels. */
function widthOfNames(nodes: readonly NodeRow[]): number {
  return nodes.reduce((sum, { name }) => sum + 38 + named(name).length * 7.2, 0)
}

/** Shows the name of the node with the worst status, and the number of other unhealthy nodes. */
function UnhealthyNodes({ nodes: unwell }: { readonly nodes: readonly NodeRow[] }) {
  const [first, ...others] = unwell.toSorted((a, b) => BADNESS[b.status] - BADNESS[a.status])
  if (first === undefined) return null
  return (
    <>
      <Name kind="node" id={first.node_id}>
        {first.name}
      </Name>
      {others.length > 0 && ` and ${whole(others.length)} more`}
    </>
  )
}

function worstOf(rows: readonly ClusterRow[]): ManagedStatus {
  return rows.reduce<ManagedStatus>(
    (worst, { status }) => (BADNESS[status] > BADNESS[worst] ? status : worst),
    'healthy',
  )
}

function summed(rows: readonly ClusterRow[]) {
  const sum = (pick: (row: ClusterRow) => number | null): number | null => {
    const known = rows.map(pick).filter((value) => value !== null)
    return known.length === 0 ? null : known.reduce((total, value) => total + value, 0)
  }
  const calls = sum((row) => row.calls_per_second)
  const failed = sum((row) =>
    row.failed_percent === null ? null : row.failed_percent * (row.calls_per_second ?? 0),
  )
  const failedPercent = calls ? (failed ?? 0) / calls : 0
  return {
    calls,
    failed: failed === null ? null : failedPercent,
    waiting: sum((row) => row.messages_waiting),
  }
}
