/**
 * Serves the flows of the queue of events. A message has its flow in the column `fair_key`. While
 * there is a backlog, half of the deliveries go to the flows in turn, as in a fair queue. The other
 * half go to the oldest messages, which may have no flow. Both kinds of fetch take only the first
 * message of an order key.
 */
import type { PostgresQueueStore } from '../../../storage/index.ts'

type Fetch = PostgresQueueStore['fetch']

const NO_LIMITS = { inFlight: null, perSecond: null }
/** If no flow has had a message, this many others are delivered before the next try. */
const PAUSE_MESSAGES = 256

export class FlowTurns {
  readonly #store: PostgresQueueStore
  /** The number of deliveries that the flows are owed. */
  #credit = 0

  constructor(store: PostgresQueueStore) {
    this.#store = store
  }

  async fetch(...[queue, request]: Parameters<Fetch>): ReturnType<Fetch> {
    if (this.#credit > 0) {
      const keyLimits = request.keyLimits ?? NO_LIMITS
      const inTurn = await this.#store.fetch(queue, { ...request, keyLimits })
      this.#credit -= inTurn.messages.length
      if (inTurn.messages.length > 0) return inTurn
      this.#credit = -PAUSE_MESSAGES
    }
    const oldest = await this.#store.fetch(queue, request)
    const { length } = oldest.messages
    const hasBacklog = length === request.max || oldest.waitSeconds > 0
    this.#credit = hasBacklog ? this.#credit + length : 0
    return oldest
  }
}
