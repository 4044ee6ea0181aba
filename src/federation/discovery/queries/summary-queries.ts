/**
 * Implements the commands for summaries and streams: `summary_query`, `summary_watch` and
 * `catalog_watch`.
 */

import {
  governedNames,
  namesOfFunction,
  viewerDenial,
} from '../../../cluster/authorization/index.ts'
import type { SystemHost } from '../../../cluster/contract/index.ts'
import type { Caller } from '../../../core/rpc/index.ts'
import {
  compareCodePoints,
  deltaTopic,
  float,
  namespaceMatches,
  pageOf,
  type QueryFields,
  queryFlag,
  queryText,
  RawJson,
  RPC_CODES,
  RpcError,
  type Scope,
  type ServiceSummary,
  serviceSummary,
  summaryTopic,
} from '../../../core/wire/index.ts'
import { explain } from '../summaries/diagnostics.ts'
import { type SummariesOf, summaryNamespace } from '../summaries/service-summaries.ts'
import type { SummaryStore } from '../summaries/summary-store.ts'
import { ingressOf, ingressQuery, lookupEnd, lookupStart } from './ingress.ts'
import {
  areaOf,
  isInArea,
  openQuestion,
  type QueryArea,
  type QueryContext,
  type Question,
} from './query-context.ts'

export interface SummaryQueryDeps {
  readonly host: Pick<SystemHost, 'diagnostics' | 'isBuiltin' | 'nodeId'>
  /** The summaries of other clusters, if this node follows them. */
  readonly store: Pick<SummaryStore, 'list' | 'snapshot'> | undefined
  readonly summariesOf: SummariesOf
  /** Returns the URLs at which a node can be reached, or none if the node is gone. */
  urlsOf(nodeId: string): readonly string[]
}

export class SummaryQueries {
  readonly #context: QueryContext
  readonly #deps: SummaryQueryDeps

  constructor(context: QueryContext, deps: SummaryQueryDeps) {
    this.#context = context
    this.#deps = deps
  }

  query(request: QueryFields, caller: Caller): object {
    const area = areaOf({ scope: request.scope })
    const serviceId = queryText(request.service_id)
    const { host, store } = this.#deps
    const question = this.#open('summary_query', request, caller, serviceId)
    const found = question.isOpen ? this.#summaries(question, area, serviceId).sort(byService) : []
    const { items, ...next } = pageOf(found, request)
    if (store !== undefined)
      explain(host, 'discovery_summary', () => {
        const asked = `scope=${area.scope ?? 'None'} namespace=${question.namespace || 'None'} service_id=${serviceId || 'None'}`
        const kept = store.snapshot().entry_counts.summaries
        return `summary_query_cache ${asked} returned=${items.length} cache_entries=${kept}`
      })
    const clusters = new Set(items.map(({ source_cluster = '' }) => source_cluster))
    const ways =
      queryFlag(request, 'include_ingress') === true
        ? this.#ingress(request, clusters, area.scope)
        : []
    return {
      generated_at: float(this.#context.clock.wall()),
      items: items.map((summary) => new RawJson(serviceSummary.write(summary))),
      ...(ways.length > 0 && { ingress: Object.fromEntries(ways) }),
      ...next,
    }
  }

  watchSummaries(request: QueryFields, caller: Caller): object {
    return this.#watch('summary_watch', request, caller, summaryTopic)
  }

  watchCatalog(request: QueryFields, caller: Caller): object {
    return this.#watch('catalog_watch', request, caller, (_scope, namespace) =>
      deltaTopic(namespace),
    )
  }

  #open(command: string, request: QueryFields, caller: Caller, name = ''): Question {
    return openQuestion(this.#context, { command, name }, request, caller)
  }

  /**
   * Returns the stored summaries of other clusters if the scope is `region` or `global` and this
   * node follows them. Otherwise it builds summaries from the catalog.
   */
  #summaries(
    { viewer, namespace }: Question,
    area: QueryArea,
    serviceId: string,
  ): ServiceSummary[] {
    const { host, store, summariesOf } = this.#deps
    const { source, visibility } = this.#context
    const { scope } = area
    const isShown = (name: string, within: string, names: () => readonly string[]): boolean =>
      (serviceId === '' || name === serviceId) &&
      namespaceMatches(namespace, within) &&
      viewerDenial(visibility.policy, names(), viewer) === undefined
    if (store !== undefined && (scope === 'region' || scope === 'global'))
      return store
        .list(scope)
        .filter(({ namespace: within, service_id: name }) =>
          isShown(name, within, () => namesOfFunction(name, within)),
        )
    const functions = source.list('functions').filter((entry) => {
      const { name } = entry.identity
      return (
        !host.isBuiltin(name) &&
        isInArea(area, entry, this.#context) &&
        isShown(name, summaryNamespace(name), () => governedNames('functions', entry))
      )
    })
    return summariesOf(functions, scope)
  }

  /** Returns the ingress URLs of each cluster, omitting clusters that have none. */
  #ingress(
    request: QueryFields,
    clusters: ReadonlySet<string>,
    scope: Scope | undefined,
  ): [string, readonly string[]][] {
    const { host, urlsOf } = this.#deps
    const asked = ingressQuery(request, scope)
    const nodes = this.#context.source.list('nodes')
    return [...clusters].flatMap((cluster) => {
      explain(host, 'summary_ingress', () => lookupStart(cluster, asked))
      const members = nodes.filter((node) => node.cluster_id === cluster)
      const way = ingressOf(members, urlsOf, asked)
      explain(host, 'summary_ingress', () => lookupEnd(cluster, way))
      return way.urls.length > 0 ? [[cluster, way.urls]] : []
    })
  }

  /**
   * Returns the topic to subscribe to.
   * @throws {RpcError} With code 403 if the viewer may not see the namespace.
   */
  #watch(
    command: string,
    request: QueryFields,
    caller: Caller,
    topicOf: (scope: Scope | null, namespace: string) => string,
  ) {
    const { cluster, scope } = areaOf(request)
    const { isOpen, namespace } = this.#open(command, request, caller)
    if (!isOpen)
      throw new RpcError({
        code: RPC_CODES.forbidden,
        message: 'discovery_access_denied',
        details: `${command} denied for namespace ${namespace}`,
      })
    return {
      topic: topicOf(scope ?? null, namespace.trim()),
      generated_at: float(this.#context.clock.wall()),
      ...(scope !== undefined && { scope }),
      ...(namespace !== '' && { namespace }),
      cluster_id: cluster || this.#context.clusterId,
    }
  }
}

function byService(a: ServiceSummary, b: ServiceSummary): number {
  return (
    compareCodePoints(a.namespace, b.namespace) ||
    compareCodePoints(a.service_id, b.service_id) ||
    compareCodePoints(a.source_cluster ?? '', b.source_cluster ?? '')
  )
}
