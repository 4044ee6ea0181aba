/**
 * `/health` reports the health of the fabric, its clusters and its nodes, with the causes.
 * `/problems` lists the same causes, each only once and in full detail.
 */
import {
  type HealthCause,
  type HealthOf,
  type ManagedStatus,
  managementAnswers,
  type NodeRow,
  type Problem,
} from '../../../../core/wire/index.ts'
import { PAGE_QUERY, pageOf } from '../pages.ts'
import { type ManagementContext, type ManagementRoute, queryTexts, queryWords } from '../route.ts'

/**
 * The maximum number of causes that are listed for one node or cluster. `/problems` lists all of
 * them.
 */
const CAUSES_MAX = 10

export function healthRoute({ views }: ManagementContext): ManagementRoute {
  return {
    method: 'GET',
    path: '/health',
    description:
      'The health of the fabric, its clusters and its nodes, with the causes. Pagination applies to the nodes',
    permission: 'read',
    query: {
      only: 'Set to unhealthy to omit healthy clusters and nodes',
      cluster_id: 'Only this cluster and its nodes; repeatable',
      node_id: 'Only this node, by its URL or name; repeatable',
      ...PAGE_QUERY,
    },
    answer: managementAnswers['/health'],
    reply(request) {
      const isUnhealthyOnly = queryWords(request, 'only', ['unhealthy']).length > 0
      const clusterIds = queryTexts(request, 'cluster_id')
      const nodeIds = queryTexts(request, 'node_id')
      const isWanted = ({ status }: { readonly status: ManagedStatus }): boolean =>
        !isUnhealthyOnly || status !== 'healthy'
      const isOfCluster = ({ cluster_id: id }: { readonly cluster_id: string }): boolean =>
        clusterIds.length === 0 || clusterIds.includes(id)
      views.problems.refresh()
      const problems = views.problems.present()
      const health = views.problems.health()
      const nodes = views
        .nodes()
        .filter(
          (row) =>
            isWanted(row) &&
            isOfCluster(row) &&
            (nodeIds.length === 0 || nodeIds.includes(row.node_id) || nodeIds.includes(row.name)),
        )
      const { page, rows } = pageOf(request, nodes, ({ node_id }) => node_id)
      const clusters =
        nodeIds.length > 0
          ? []
          : views.clusters().filter((row) => isWanted(row) && isOfCluster(row))
      const causes = new Causes(problems, views.nodes())
      return {
        fabric: {
          scope: 'fabric',
          id: 'fabric',
          name: 'fabric',
          status: health.status === 'warning' ? 'degraded' : health.status,
          failed_percent: null,
          messages_waiting: null,
          causes: problems.filter(affectsHealth).slice(0, CAUSES_MAX).map(causeOf),
        } satisfies HealthOf,
        clusters: clusters.map(({ cluster_id: id, ...row }) =>
          healthOf('cluster', { id, name: id, ...row }, causes.ofCluster(id)),
        ),
        nodes: rows.map(({ node_id: id, ...row }) =>
          healthOf('node', { id, ...row }, causes.ofNode(id)),
        ),
        nodes_pending: health.nodes_pending,
        page,
      }
    },
  }
}

/** An index of problems by the nodes and clusters that they affect. */
class Causes {
  readonly #ofNode = new Map<string, Problem[]>()
  readonly #ofCluster = new Map<string, Problem[]>()

  constructor(problems: readonly Problem[], nodes: readonly NodeRow[]) {
    const clusters = new Map(nodes.map(({ cluster_id, node_id }) => [node_id, cluster_id]))
    for (const problem of problems) {
      const named = (kind: string) =>
        problem.subjects.filter((one) => one.kind === kind).map(({ id }) => id)
      const about = new Set([...problem.nodes, ...named('node')])
      for (const node of about) push(this.#ofNode, node, problem)
      const places = new Set([...named('cluster'), ...[...about].map((id) => clusters.get(id))])
      for (const cluster of places)
        if (cluster !== undefined) push(this.#ofCluster, cluster, problem)
    }
  }

  ofNode(id: string): readonly Problem[] {
    return this.#ofNode.get(id) ?? []
  }

  ofCluster(id: string): readonly Problem[] {
    return this.#ofCluster.get(id) ?? []
  }
}

function push<K, V>(map: Map<K, V[]>, key: K, value: V): void {
  const known = map.get(key)
  if (known === undefined) map.set(key, [value])
  else known.push(value)
}

interface Row {
  readonly id: string
  readonly name: string
  readonly status: ManagedStatus
  readonly reason: string
  readonly failed_percent: number | null
  readonly messages_waiting: number | null
}

function healthOf(scope: 'cluster' | 'node', row: Row, problems: readonly Problem[]): HealthOf {
  const { failed_percent, id, messages_waiting, name, reason, status } = row
  const known = status === 'healthy' ? [] : problems.slice(0, CAUSES_MAX).map(causeOf)
  // This fallback cause is used if no problem explains the status. A node that was drained on
  // purpose has no problem, and one that has only just gone down has none yet.
  const own: HealthCause = {
    code: status,
    severity: status === 'critical' || status === 'unavailable' ? 'critical' : 'info',
    subject: id,
    text: reason === '' ? status : reason,
    since: null,
    suggested_command: '',
    problem_id: null,
  }
  const causes = status === 'healthy' || known.length > 0 ? known : [own]
  return { scope, id, name, status, failed_percent, messages_waiting, causes }
}

function causeOf({ code, command, id, nodes, severity, since, subject, summary }: Problem) {
  return {
    code,
    severity,
    subject: subject ?? nodes[0] ?? '',
    text: summary,
    since,
    suggested_command: command,
    problem_id: id,
  } satisfies HealthCause
}

function affectsHealth({ severity }: Problem): boolean {
  return severity !== 'info'
}
