/**
 * Tracks the functions, queues and services that were lost with failed nodes.
 *
 * A node that is declared dead stays in the catalog until its lease expires. Its entries are copied
 * before then. Each query compares the copy with what other nodes currently offer, so a function
 * that another node now provides is not reported as missing.
 */

import { type Cancel, copiedText } from '../../../core/base/index.ts'
import type { LostNodeFacts } from '../../../core/telemetry/index.ts'
import type { NodeHost } from '../core/node-host.ts'
import type { Fabric } from './fabric.ts'
import { nodeProblem } from './node-problem.ts'

interface Taken {
  readonly isAnnounced: boolean
  /** The node's region. Empty if it is the same as this node's, or unknown. */
  readonly region: string
  readonly functions: readonly { readonly name: string; readonly refusedBefore: number }[]
  readonly queues: readonly { readonly name: string; readonly cluster_id: string }[]
  readonly services: readonly { readonly name: string; readonly namespace: string }[]
}

/** The maximum number of lost nodes remembered. The node that was lost first is dropped first. */
const NODES_MAX = 1_000
/** The maximum number of entries of each kind remembered for one node. */
const ENTRIES_MAX = 500
/** The maximum number of entries of each kind reported for one node. */
const REPORTED_MAX = 20
/**
 * Refusals that began up to this long before a node was declared dead are attributed to its loss.
 */
const NOTICED_SECONDS = 15

export class LostNodes {
  readonly #fabric: Fabric
  readonly #host: NodeHost
  readonly #taken = new Map<string, Taken>()
  readonly #stopObserving: Cancel

  constructor(host: NodeHost, fabric: Fabric) {
    this.#fabric = fabric
    this.#host = host
    this.#stopObserving = fabric.membership.observe(({ event: { node_id: id }, state }) => {
      if (state === 'failed') this.#note(id)
      else if (state !== 'suspect') this.#taken.delete(id)
    })
  }

  /**
   * Returns a function that reads the facts of a lost node. It can be called for several nodes and
   * scans the refusals only once.
   */
  reader(): (nodeId: string) => LostNodeFacts {
    let refused: ReadonlyMap<string, number> | undefined
    return (nodeId) => {
      const { functions, isAnnounced, queues, region, services } =
        this.#taken.get(nodeId) ?? this.#note(nodeId)
      const { catalog } = this.#fabric
      const isMissing = (others: readonly { readonly node_id: string }[]): boolean =>
        !others.some(({ node_id }) => node_id !== nodeId && this.#isThere(node_id))
      const missing = functions.filter(({ name }) => isMissing(catalog.functionsNamed(name)))
      if (missing.length > 0) refused ??= this.#refusedCalls()
      return {
        functions: missing
          .map(({ name, refusedBefore }) => ({
            name,
            refused: Math.max(0, (refused?.get(name) ?? 0) - refusedBefore),
          }))
          .sort((a, b) => b.refused - a.refused)
          .slice(0, REPORTED_MAX),
        functions_count: missing.length,
        queues: queues
          .filter(({ cluster_id, name }) => isMissing(catalog.queues(name, cluster_id)))
          .slice(0, REPORTED_MAX),
        services: services
          .filter((service) => isMissing(catalog.services(service)))
          .map(({ name, namespace }) => (namespace === '' ? name : `${name}.${namespace}`))
          .slice(0, REPORTED_MAX),
        ...(region !== '' && { region }),
        ...(!isAnnounced && { is_unannounced: true }),
      }
    }
  }

  close(): void {
    this.#stopObserving()
  }

  #isThere(nodeId: string): boolean {
    return nodeId === this.#fabric.nodeId || nodeProblem(this.#fabric, nodeId) === undefined
  }

  /** Copies a node's catalog entries, unless they were already copied. */
  #note(nodeId: string): Taken {
    const known = this.#taken.get(nodeId)
    if (known !== undefined) return known
    const { catalog } = this.#fabric
    const { declarations, env, settings } = this.#host
    const entries = catalog.entriesOf(nodeId)
    const since = env.clock.wall() - NOTICED_SECONDS
    const before = entries.length === 0 ? new Map() : this.#refusedCalls(since)
    const names = new Set(
      entries.flatMap(({ entry, kind }) =>
        kind === 'functions' && !declarations.builtins.isBuiltin(entry.identity.name)
          ? entry.identity.name
          : [],
      ),
    )
    const region = catalog.node(nodeId)?.region ?? ''
    const taken: Taken = {
      isAnnounced: entries.length > 0,
      region: region === settings.cacheRegion ? '' : copiedText(region),
      functions: [...names]
        .slice(0, ENTRIES_MAX)
        .map((name) => ({ name: copiedText(name), refusedBefore: before.get(name) ?? 0 })),
      queues: entries
        .flatMap(({ entry, kind }) =>
          kind === 'queues'
            ? { name: copiedText(entry.queue_name), cluster_id: copiedText(entry.cluster_id) }
            : [],
        )
        .slice(0, ENTRIES_MAX),
      services: entries
        .flatMap(({ entry, kind }) =>
          kind === 'services'
            ? { name: copiedText(entry.name), namespace: copiedText(entry.namespace) }
            : [],
        )
        .slice(0, ENTRIES_MAX),
    }
    this.#taken.set(nodeId, taken)
    if (this.#taken.size > NODES_MAX) this.#taken.delete(this.#taken.keys().next().value as string)
    return taken
  }

  /**
   * Counts, per function, the calls that were refused because no node was available.
   * @param until Counts only refusals that first occurred before this time, in Unix seconds.
   */
  #refusedCalls(until = Number.POSITIVE_INFINITY): ReadonlyMap<string, number> {
    const counts = new Map<string, number>()
    for (const { count, first_at, kind, reason, subject } of this.#host.refusals.list()) {
      if (kind !== 'call' || !NOBODY_LEFT.has(reason) || first_at >= until) continue
      counts.set(subject, (counts.get(subject) ?? 0) + count)
    }
    return counts
  }
}

/**
 * The refusal reasons that mean that all nodes with the function are unreachable or have been
 * removed from the catalog.
 */
const NOBODY_LEFT: ReadonlySet<string> = new Set(['node', 'gone'])
