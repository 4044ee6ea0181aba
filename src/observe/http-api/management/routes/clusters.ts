/**
 * `/topology` and `/routes/…` show how clusters are connected, which route a message takes and
 * which node would receive it. They also serve the explanations of systems.
 */
import { managementAnswers } from '../../../../core/wire/index.ts'
import { RequestRefusal } from '../../errors.ts'
import { queryText, requiredQuery } from '../../route.ts'
import { PAGE_QUERY, pageOf } from '../pages.ts'
import { type ManagementContext, type ManagementRoute, queryWords } from '../route.ts'
import { notFound } from './not-found.ts'

const KINDS = ['function', 'topic', 'queue'] as const

export function clusterRoutes({ views }: ManagementContext): ManagementRoute[] {
  const explained = views.kinds.filter(({ kind }) => !KINDS.some((one) => one === kind))
  const clusterNames = (): string[] => views.clusters().map(({ cluster_id }) => cluster_id)

  return [
    {
      method: 'GET',
      path: '/topology',
      description: 'All clusters with totals over their nodes, and the links between them',
      permission: 'read',
      query: { level: 'Level of detail; the only value is cluster', ...PAGE_QUERY },
      answer: managementAnswers['/topology'],
      reply(request) {
        queryWords(request, 'level', ['cluster'])
        const { page, rows } = pageOf(request, views.clusters(), ({ cluster_id }) => cluster_id)
        return { clusters: rows, edges: views.edges(), page }
      },
    },
    {
      method: 'GET',
      path: '/routes/explain',
      description:
        'The route from one cluster to another, and why the other routes were not chosen',
      permission: 'read',
      query: {
        destination: 'The destination cluster',
        from: 'The source cluster; default the cluster of this node',
      },
      answer: managementAnswers['/routes/explain'],
      async reply(request) {
        const to = requiredQuery(request, 'destination')
        const from = queryText(request, 'from')
        const route = await views.route(from, to)
        if (route !== undefined) return { route }
        const known = clusterNames()
        throw notFound('cluster', from === undefined || known.includes(from) ? to : from, known)
      },
    },
    {
      method: 'GET',
      path: '/routes/resolve',
      description:
        'Where a call, a publication or a message would go, and which other candidates were considered or rejected',
      permission: 'read',
      query: {
        function: 'The name of a function',
        topic: 'A topic, instead of a function',
        queue: 'The name of a queue, instead of a function',
        ...Object.fromEntries(
          explained.map(({ kind, subject }) => [
            kind,
            `A ${subject} that a system explains, instead of a function`,
          ]),
        ),
        from: 'The cluster of the caller; by default, the caller is this node',
        version: 'The version constraint of the call, such as ^1.2',
        resource: 'A resource that the function must offer',
      },
      answer: managementAnswers['/routes/resolve'],
      async reply(request) {
        const kinds = [...KINDS, ...explained.map(({ kind }) => kind)]
        const named = kinds.flatMap((kind) => {
          const name = queryText(request, kind)
          return name === undefined ? [] : [{ kind, name }]
        })
        const [subject] = named
        if (subject === undefined || named.length > 1)
          throw new RequestRefusal(
            400,
            `give exactly one of the parameters ${kinds.join(', ')}`,
            kinds,
          )
        const { name } = subject
        const kind = KINDS.find((one) => one === subject.kind)
        if (kind === undefined) {
          const resolution = await views.explained(subject.kind, name)
          if (resolution !== undefined) return { resolution }
          throw new RequestRefusal(
            404,
            `no reachable node can explain a ${subject.kind}: its system may be switched off on all nodes`,
          )
        }
        const [from, version, resource] = (['from', 'version', 'resource'] as const).map((one) =>
          queryText(request, one),
        )
        const resolution = await views.resolve({ kind, name, from, version, resource })
        if (resolution === undefined)
          throw notFound(kind, name, [], 'No known node has ever had one')
        return { resolution }
      },
    },
  ]
}
