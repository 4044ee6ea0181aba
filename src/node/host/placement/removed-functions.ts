/**
 * Remembers functions that no node offers any more: which node offered them last, and when they
 * were removed.
 */

import type { Catalog, CatalogChange, ChangeSource } from '../../../cluster/fabric/index.ts'
import type { Cancel, Clock } from '../../../core/base/index.ts'
import { mismatches, type Selector } from '../../../core/rpc/index.ts'
import { isNodeDrained } from '../../../core/telemetry/index.ts'
import { REPORT_FUNCTION } from '../../../core/wire/index.ts'

export interface RemovedFunction {
  readonly name: string
  readonly version: string
  readonly function_id: string
  readonly resources: readonly string[]
  readonly node_id: string
  readonly cluster_id: string
  /** When the function was removed, in Unix seconds. */
  readonly at: number
  /**
   * `departure` means that the function's node left gracefully, and `expiry` that the node stopped
   * renewing the entry. Otherwise the node withdrew the function.
   */
  readonly how: ChangeSource['kind']
}

/** The maximum number of names remembered. The name that was removed first is dropped first. */
const NAMES_MAX = 1_000
const ENDPOINTS_PER_NAME_MAX = 8
/** Beyond this many, the endpoints that were announced longest ago count as having no resources. */
const RESOURCES_MAX = 10_000

export class RemovedFunctions {
  readonly #clock: Pick<Clock, 'wall'>
  readonly #catalog: Pick<Catalog, 'functionsNamed'>
  /** The endpoint that was removed last comes first. */
  readonly #removed = new Map<string, readonly RemovedFunction[]>()
  /** A removal has only the key of its endpoint. */
  readonly #resources = new Map<string, readonly string[]>()
  readonly stop: Cancel

  constructor(clock: Pick<Clock, 'wall'>, catalog: Pick<Catalog, 'observe' | 'functionsNamed'>) {
    this.#clock = clock
    this.#catalog = catalog
    this.stop = catalog.observe((change) => this.#note(change))
  }

  /**
   * Returns the last endpoint that was removed for a name, or undefined if the name still has
   * endpoints.
   */
  lastOf(name: string): RemovedFunction | undefined {
    return this.#catalog.functionsNamed(name).length > 0 ? undefined : this.endpointsOf(name)[0]
  }

  /** Returns the removed endpoints, the latest first, also if others of that name remain. */
  endpointsOf(name: string): readonly RemovedFunction[] {
    return this.#removed.get(name) ?? []
  }

  /** Returns the removed endpoints that would serve a call, the latest first. */
  fitting(selector: Selector): RemovedFunction[] {
    return this.endpointsOf(selector.fun).filter((one) => mismatches(one, selector).length === 0)
  }

  /** Returns an endpoint that would serve the call if its node had not been drained. */
  drainedFor(selector: Selector): RemovedFunction | undefined {
    const reports = this.#catalog.functionsNamed(REPORT_FUNCTION)
    return this.fitting(selector).find(({ node_id }) => isNodeDrained(reports, node_id))
  }

  #note({ delta, source }: CatalogChange): void {
    for (const { identity, node_id, resources } of delta.functions)
      if (resources.length > 0 || this.#removed.has(identity.name))
        keep(this.#resources, keyOf(identity, node_id), resources, RESOURCES_MAX)
    for (const { cluster_id, identity, node_id } of delta.function_removals) {
      const { function_id, name, version } = identity
      const known = this.endpointsOf(name)
      const same = known.find((one) => one.node_id === node_id && one.version === version)
      // A second notice of the same removal finds the resources only in the record of the first.
      const resources = this.#resources.get(keyOf(identity, node_id)) ?? same?.resources ?? []
      this.#resources.delete(keyOf(identity, node_id))
      const [at, how] = [this.#clock.wall(), source.kind]
      const removed = { name, version, function_id, resources, node_id, cluster_id, at, how }
      const others = known.filter((one) => one !== same)
      keep(this.#removed, name, [removed, ...others].slice(0, ENDPOINTS_PER_NAME_MAX), NAMES_MAX)
    }
  }
}

function keyOf({ name, version }: Pick<RemovedFunction, 'name' | 'version'>, node: string): string {
  return `${name}\n${version}\n${node}`
}

function keep<T>(map: Map<string, T>, key: string, value: T, max: number): void {
  map.delete(key)
  map.set(key, value)
  if (map.size > max) map.delete(map.keys().next().value as string)
}
