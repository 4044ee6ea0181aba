/**
 * Indexes the catalog by DNS name. The index is built on the first query, and rebuilt after the
 * catalog changes.
 */
import { isIP } from 'node:net'
import {
  governedNames,
  type NamespacePolicy,
  summaryOfEntry,
  type Viewer,
  viewerDenial,
} from '../../cluster/authorization/index.ts'
import type { CatalogReader } from '../../cluster/contract/index.ts'
import type { CatalogEntry, CatalogKind, Membership } from '../../cluster/fabric/index.ts'
import type { Clock } from '../../core/base/index.ts'
import { namespaceOf } from '../../core/wire/index.ts'
import { type Endpoint, endpointAtNode, endpointOfService } from './endpoint.ts'
import { type AskedName, dottedName, nodeLabel } from './names.ts'

export interface DirectoryDeps {
  readonly clock: Pick<Clock, 'monotonic'>
  readonly catalog: CatalogReader
  readonly membership: Pick<Membership, 'stateOf'>
  readonly policy: NamespacePolicy
  /** The identity whose visibility rules apply to DNS queries. */
  readonly viewer: Viewer
}

/**
 * A busy catalog changes many times per second, and a large one is slow to index. The index is
 * therefore kept for at least this long, and for `WORK_SHARE` times as long as it took to build.
 */
const REBUILD_INTERVAL_MS_MIN = 100
const WORK_SHARE = 20
/** Dead nodes disappear from answers within this time. */
const LIVENESS_MS = 1_000

export class Directory {
  readonly #deps: DirectoryDeps
  #index: Index | undefined
  /** The catalog generation that the index was built from. */
  #generation = -1
  #rules: NamespacePolicy['rules'] | undefined
  #isPolicyOn = false
  /** The monotonic time, in milliseconds, at which the index may next be rebuilt. */
  #nextRebuildMs = 0
  #livenessMs = 0
  #version = 0

  constructor(deps: DirectoryDeps) {
    this.#deps = deps
  }

  /** A number that changes whenever any answer may have changed. */
  get version(): number {
    this.#current()
    return this.#version
  }

  /** The IP addresses of all targets. */
  get addresses(): ReadonlySet<string> {
    return this.#current().addresses
  }

  /**
   * Returns the live endpoints for a name, or undefined if the name does not exist. The list is
   * empty if only names below it exist, or if all its nodes are down.
   */
  find(asked: AskedName): readonly Endpoint[] | undefined {
    const index = this.#current()
    const endpoints = index.find(asked)
    if (endpoints.length > 0) return endpoints.filter(({ nodeId }) => this.#isAlive(nodeId))
    if (asked.kind !== 'service' || asked.protocol !== undefined) return undefined
    // The name may be a parent of an existing one, as `_tcp.feed.market` is of
    // `_svc._tcp.feed.market`.
    return index.above.has(dottedName(asked).replace(/^_[^.]+\./, '')) ? [] : undefined
  }

  #isAlive(nodeId: string): boolean {
    const state = this.#deps.membership.stateOf(nodeId)
    return state !== 'failed' && state !== 'left'
  }

  #current(): Index {
    const { catalog, clock, policy, viewer } = this.#deps
    const nowMs = clock.monotonic()
    const isStale =
      catalog.generation !== this.#generation ||
      policy.rules !== this.#rules ||
      policy.enabled !== this.#isPolicyOn
    if (this.#index === undefined || (isStale && nowMs >= this.#nextRebuildMs)) {
      const isVisible = (kind: CatalogKind, entry: CatalogEntry): boolean =>
        viewerDenial(policy, governedNames(kind, entry), viewer) === undefined
      this.#index = new Index(catalog, isVisible)
      this.#generation = catalog.generation
      this.#rules = policy.rules
      this.#isPolicyOn = policy.enabled
      const endedMs = clock.monotonic()
      this.#nextRebuildMs =
        endedMs + Math.max(REBUILD_INTERVAL_MS_MIN, WORK_SHARE * (endedMs - nowMs))
      this.#version++
    }
    if (nowMs - this.#livenessMs >= LIVENESS_MS) {
      this.#livenessMs = nowMs
      this.#version++
    }
    return this.#index
  }
}

class Index {
  /**
   * Names that have other names below them. They must not get NXDOMAIN, because resolvers would
   * apply it to all names below.
   */
  readonly above = new Set(['node'])
  readonly addresses = new Set<string>()
  /** The endpoints, keyed by kind and name. */
  readonly #endpoints = new Map<
    string,
    { readonly namespace: string; readonly endpoint: Endpoint }[]
  >()

  constructor(
    catalog: CatalogReader,
    isVisible: (kind: CatalogKind, entry: CatalogEntry) => boolean,
  ) {
    for (const entry of catalog.list('services')) {
      if (!isVisible('services', entry)) continue
      const [name, namespace] = [entry.name.toLowerCase(), entry.namespace.toLowerCase()]
      this.#add('service', name, endpointOfService(entry), namespace)
      this.#mark(dottedName({ name, namespace }))
    }
    for (const entry of catalog.list('functions')) {
      if (!isVisible('functions', entry)) continue
      const { name } = entry.identity
      const { namespace } = summaryOfEntry(entry)
      const endpoint = endpointAtNode(entry, catalog.node(entry.node_id), namespace)
      const own = name.slice(name.lastIndexOf('.') + 1)
      // Also index the function under the namespace that it was registered with.
      const names = [name, namespace === '' ? own : `${namespace}.${own}`]
      for (const known of new Set(names.map((one) => one.toLowerCase()))) {
        this.#add('function', known, endpoint)
        this.#mark(dnsOrder(known))
      }
    }
    for (const entry of catalog.list('queues')) {
      if (!isVisible('queues', entry)) continue
      const { node_id, queue_name: queue } = entry
      const namespace = namespaceOf(queue) || queue
      const name = queue.toLowerCase()
      this.#add('queue', name, endpointAtNode(entry, catalog.node(node_id), namespace))
      this.#mark(dnsOrder(name))
    }
    for (const node of catalog.list('nodes')) {
      const names = [nodeLabel(node.node_id)]
      if (/^[a-z0-9-]+$/.test(node.node_id)) names.push(node.node_id)
      for (const name of names) this.#add('node', name, endpointAtNode(node, node))
    }
  }

  find({ kind, name, namespace }: AskedName): readonly Endpoint[] {
    const named = this.#endpoints.get(`${kind} ${name}`) ?? []
    return named
      .filter((one) => namespace === '' || one.namespace === namespace)
      .map(({ endpoint }) => endpoint)
  }

  #add(kind: AskedName['kind'], name: string, endpoint: Endpoint, namespace = ''): void {
    const key = `${kind} ${name}`
    const known = this.#endpoints.get(key)
    if (known === undefined) this.#endpoints.set(key, [{ namespace, endpoint }])
    else known.push({ namespace, endpoint })
    for (const { host } of endpoint.targets) if (isIP(host) !== 0) this.addresses.add(host)
  }

  /**
   * Records a name and all its parents as existing.
   * @param dotted The name in DNS order: the name first, then its namespace.
   */
  #mark(dotted: string): void {
    for (let rest = dotted; !this.above.has(rest); rest = rest.slice(rest.indexOf('.') + 1))
      this.above.add(rest)
  }
}

/** Converts a fabric name to DNS order, so `market.eu.feed` becomes `feed.market.eu`. */
function dnsOrder(name: string): string {
  return dottedName({ name: name.slice(name.lastIndexOf('.') + 1), namespace: namespaceOf(name) })
}
