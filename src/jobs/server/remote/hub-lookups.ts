/**
 * Looks up queues that this node's catalog does not list. If clusters use hubs, the hubs know the
 * queues of all clusters. A hub is asked for a queue by name, and its answer is cached for a while.
 */

import type { FabricHubs } from '../../../cluster/contract/index.ts'
import type { Clock } from '../../../core/base/index.ts'
import { type QueueEntry, RawJson } from '../../../core/wire/index.ts'

/** How long an answer is cached. Sends to a queue that has moved fail for at most this long. */
const CACHE_MS = 10_000
const FOUND_MAX = 10_000

export class HubLookups {
  readonly #clock: Clock
  readonly #clusterId: string
  readonly #ask: NonNullable<FabricHubs['ask']>
  /** The cached answers, by queue name. */
  readonly #answers = new Map<
    string,
    { readonly untilMs: number; readonly entries: readonly QueueEntry[] }
  >()

  /** @param clusterId This node's cluster, whose queues are already in the catalog. */
  constructor(clock: Clock, clusterId: string, ask: NonNullable<FabricHubs['ask']>) {
    this.#clock = clock
    this.#clusterId = clusterId
    this.#ask = ask
  }

  /** Asks a hub for a queue, unless a recent answer is cached. */
  async find(queue: string): Promise<void> {
    if (this.of(queue).length > 0) return
    const answer = await this.#ask('catalog_query', { entry_type: 'queues', queue_name: queue })
    const { items = [] } = ((answer instanceof RawJson ? answer.parse() : answer) ?? {}) as {
      readonly items?: readonly QueueEntry[]
    }
    const entries = items.filter(({ cluster_id }) => cluster_id !== this.#clusterId)
    if (this.#answers.size >= FOUND_MAX) this.#answers.clear()
    this.#answers.set(queue, { untilMs: this.#clock.monotonic() + CACHE_MS, entries })
  }

  of(queue: string, cluster?: string): readonly QueueEntry[] {
    const known = this.#answers.get(queue)
    if (known === undefined || known.untilMs < this.#clock.monotonic()) return []
    return known.entries.filter(({ cluster_id }) => cluster === undefined || cluster_id === cluster)
  }
}
