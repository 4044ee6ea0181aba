/**
 * Queues that the catalog of this node does not list: where clusters use hubs, those know the
 * queues of all. A hub is asked for a queue by name, and its answer holds for a while.
 */
import type { Clock } from '../../../base/index.ts'
import { type QueueEntry, RawJson } from '../../../wire/index.ts'
import type { FabricHubs } from '../../contract/index.ts'

/** Messages to a queue that has moved fail for this long at most, ms. */
const STANDS_MS = 10_000
const FOUND_MAX = 10_000

export class HubLookups {
  readonly #clock: Clock
  readonly #clusterId: string
  readonly #ask: NonNullable<FabricHubs['ask']>
  /** By queue. */
  readonly #answers = new Map<
    string,
    { readonly untilMs: number; readonly entries: readonly QueueEntry[] }
  >()

  /** @param clusterId queues of this cluster are in the catalog */
  constructor(clock: Clock, clusterId: string, ask: NonNullable<FabricHubs['ask']>) {
    this.#clock = clock
    this.#clusterId = clusterId
    this.#ask = ask
  }

  /** Asks for a queue, unless that was done a moment ago. */
  async find(queue: string): Promise<void> {
    if (this.of(queue).length > 0) return
    const answer = await this.#ask('catalog_query', { entry_type: 'queues', queue_name: queue })
    const { items = [] } = ((answer instanceof RawJson ? answer.parse() : answer) ?? {}) as {
      readonly items?: readonly QueueEntry[]
    }
    const entries = items.filter(({ cluster_id }) => cluster_id !== this.#clusterId)
    if (this.#answers.size >= FOUND_MAX) this.#answers.clear()
    this.#answers.set(queue, { untilMs: this.#clock.monotonic() + STANDS_MS, entries })
  }

  of(queue: string, cluster?: string): readonly QueueEntry[] {
    const known = this.#answers.get(queue)
    if (known === undefined || known.untilMs < this.#clock.monotonic()) return []
    return known.entries.filter(({ cluster_id }) => cluster === undefined || cluster_id === cluster)
  }
}
