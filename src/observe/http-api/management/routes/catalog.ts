/**
 * `/catalog`, `/queues/…` and `/systems` list the fabric's functions, topics and queues, and the
 * tables and charts that systems declare.
 */
import { managementAnswers, type SystemRow } from '../../../../core/wire/index.ts'
import { pathParameter, queryText } from '../../route.ts'
import { PAGE_QUERY, pageOf } from '../pages.ts'
import {
  type ManagementContext,
  type ManagementRequest,
  type ManagementRoute,
  queryTexts,
  queryWords,
} from '../route.ts'
import type { Gathered, ManagementViews } from '../views.ts'
import { notFound } from './not-found.ts'

export function catalogRoutes({ views }: ManagementContext): ManagementRoute[] {
  const types = [
    'functions',
    'topics',
    'queues',
    ...views.systems().flatMap(({ tables }) => tables.map(({ type }) => type)),
  ]

  return [
    {
      method: 'GET',
      path: '/catalog',
      description:
        'All catalog entries of one type. The fields asked and answered count the nodes that were asked for numbers, and those that replied',
      permission: 'read',
      query: {
        type: `${types.join(', ')}; default functions`,
        name: 'Only entries whose name contains this text',
        cluster_id: 'Only in this cluster; repeatable',
        ...PAGE_QUERY,
      },
      answer: managementAnswers['/catalog?type=functions'],
      async reply(request) {
        const [type = 'functions'] = queryWords(request, 'type', types)
        const { rows, ...about } = await rowsOf(type, views, request)
        return { [type]: rows, ...about }
      },
    },
    {
      method: 'GET',
      path: '/systems',
      description: 'The tables and charts that the systems of the nodes declare',
      permission: 'read',
      answer: managementAnswers['/systems'],
      reply: () => ({ systems: views.systems() }),
    },
    {
      method: 'GET',
      path: '/queues/{cluster}/{name}',
      description: 'One queue, with its activity, its consumers and its dead letters by reason',
      permission: 'read',
      query: { node: 'The node whose queue to show, if several nodes have a queue of this name' },
      answer: managementAnswers['/queues/{cluster}/{name}'],
      async reply(request) {
        const [cluster, name] = [pathParameter(request, 'cluster'), pathParameter(request, 'name')]
        const queue = await views.queue(cluster, name, queryText(request, 'node'))
        if (queue !== undefined) return { queue }
        const { rows } = await views.queues()
        throw notFound(
          'queue',
          `${cluster}/${name}`,
          rows.map((row) => `${row.cluster_id}/${row.name}`),
        )
      },
    },
  ]
}

/** Returns one page of the catalog entries of a type, filtered by the request's query. */
async function rowsOf(type: string, views: ManagementViews, request: ManagementRequest) {
  if (type === 'functions') {
    return listed(request, await views.functions(), ({ clusters, name }) => ({
      key: name,
      name,
      clusters,
    }))
  }
  if (type === 'topics') {
    return listed(request, await views.topics(), ({ clusters, pattern }) => ({
      key: pattern,
      name: pattern,
      clusters,
    }))
  }
  if (type === 'queues') {
    return listed(request, await views.queues(), ({ cluster_id: cluster, name, nodes }) => ({
      key: `${name}\n${cluster}\n${nodes[0]}`,
      name,
      clusters: [cluster],
    }))
  }
  const { rows, ...found } = await views.listed(type)
  const inOrder = rows.toSorted((a, b) => (systemRowKey(a) < systemRowKey(b) ? -1 : 1))
  return listed(request, { ...found, rows: inOrder }, (row) => ({
    key: systemRowKey(row),
    name: row.name,
    clusters: [row.cluster_id],
  }))
}

function listed<T>(
  request: ManagementRequest,
  { answered, asked, rows: all }: Gathered<T>,
  about: (row: T) => {
    readonly key: string
    readonly name: string
    readonly clusters: readonly string[]
  },
) {
  const part = queryText(request, 'name')?.toLowerCase()
  const wanted = queryTexts(request, 'cluster_id')
  const found = all.filter((row) => {
    const { clusters, name } = about(row)
    return (
      (part === undefined || name.toLowerCase().includes(part)) &&
      (wanted.length === 0 || clusters.some((one) => wanted.includes(one)))
    )
  })
  return { ...pageOf(request, found, (row) => about(row).key), asked, answered }
}

/** Returns the key that sorts and uniquely identifies a row of a system's table. */
export function systemRowKey({ id = '', name, node_id: node }: SystemRow): string {
  return `${name}\n${id === '' ? node : ''}\n${id}`
}
