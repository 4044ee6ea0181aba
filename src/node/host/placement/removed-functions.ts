/**
 * Remembers functions that no node offers any more: which node offered them last, and when they
 * were removed.
 */

import type { Catalog, CatalogChange, ChangeSource } from '../../../cluster/fabric/index.ts'
import type { Cancel, Clock } from '../../../core/base/index.ts'

export interface RemovedFunction {
  readonly name: string
  readonly version: string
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

export class RemovedFunctions {
  readonly #clock: Pick<Clock, 'wall'>
  readonly #catalog: Pick<Catalog, 'functionsNamed'>
  readonly #removed = new Map<string, RemovedFunction>()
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
    return this.#catalog.functionsNamed(name).length > 0 ? undefined : this.#removed.get(name)
  }

  /** Like {@link lastOf}, but also if other endpoints of that name remain. */
  lastEndpointOf(name: string): RemovedFunction | undefined {
    return this.#removed.get(name)
  }

  #note({ delta, source }: CatalogChange): void {
    const removed = this.#removed
    for (const { cluster_id, identity, node_id } of delta.function_removals) {
      const { name, version } = identity
      const at = this.#clock.wall()
      removed.delete(name)
      removed.set(name, { name, version, node_id, cluster_id, at, how: source.kind })
      if (removed.size > NAMES_MAX) removed.delete(removed.keys().next().value as string)
    }
  }
}
