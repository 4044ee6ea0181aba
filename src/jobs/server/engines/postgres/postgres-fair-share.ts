/**
 * A node's view of the keys of a fair queue in PostgreSQL. The database decides which key is served
 * next.
 */
import type { PostgresKeyLimits, PostgresQueueStore } from '../../../storage/index.ts'
import type { HeldByKey, QueueConfig } from '../../../wire/index.ts'
import { HELD_KEYS_LISTED, hasKeyLimits, isFair } from '../../front/key-options.ts'

const NONE_HELD: HeldByKey = { messages: 0, keys: [] }

/** Returns the limits for each key, or undefined if the queue is not fair. */
export function keyLimitsOf(config: QueueConfig): PostgresKeyLimits | undefined {
  if (!isFair(config)) return undefined
  return {
    inFlight: config.max_in_flight_per_key ?? null,
    perSecond: config.max_deliveries_per_second_per_key ?? null,
  }
}

export class PostgresFairShare {
  readonly #store: PostgresQueueStore
  readonly #queue: number
  readonly #limits: PostgresKeyLimits
  /**
   * The held-back messages at the latest poll. It is undefined if the queue has no per-key limits.
   */
  held: HeldByKey | undefined
  /** Polls run one at a time, so that an older result cannot overwrite a newer one. */
  #polling: Promise<unknown> = Promise.resolve()
  #pendingPolls = 0

  constructor(store: PostgresQueueStore, queue: number, config: QueueConfig) {
    this.#store = store
    this.#queue = queue
    this.#limits = keyLimitsOf(config) as PostgresKeyLimits
    this.held = hasKeyLimits(config) ? NONE_HELD : undefined
  }

  get isLooking(): boolean {
    return this.#pendingPolls > 0
  }

  /**
   * Polls the state of the keys. It never rejects, and after a failure the next poll does the work.
   * @param ready The number of waiting messages that are not delayed.
   */
  look(ready: number): Promise<unknown> {
    this.#pendingPolls++
    this.#polling = this.#polling
      .then(() => this.#poll(ready))
      .catch(() => {})
      .finally(() => this.#pendingPolls--)
    return this.#polling
  }

  async #poll(ready: number): Promise<void> {
    if (ready > 0 && !this.#store.isPassive) await this.#store.adoptKeyless(this.#queue)
    if (this.held === undefined) return
    const found =
      ready > 0 ? await this.#store.heldKeys(this.#queue, this.#limits, HELD_KEYS_LISTED) : []
    this.held = {
      messages: found[0]?.total ?? 0,
      keys: found.map(({ isInFlight, key, messages }) => ({
        key,
        messages,
        limit: isInFlight ? 'max_in_flight_per_key' : 'max_deliveries_per_second_per_key',
      })),
    }
  }
}
