/**
 * Routes for replies.
 *
 * A client that publishes with a `reply_to` header has just subscribed to that topic, on the node
 * where it publishes. The reply often travels faster than the gossip about that subscription, and
 * would then find no subscriber. So each node remembers for a while where a message with a reply
 * topic came from, and the reply returns along the same path.
 */
import { type Clock, copiedText } from '../base/index.ts'

export interface ReplyRoute {
  /** The node that is waiting for the reply. */
  readonly nodeId: string
  readonly clusterId: string
  /** The peer from which the original message arrived. */
  readonly via: string
}

/** How long a route is kept: twice a client's default reply timeout. */
const KEPT_MS = 60_000
const ROUTES_MAX = 10_000
const ID_CHARACTERS_MAX = 1024

export class ReplyRoutes {
  readonly #clock: Pick<Clock, 'monotonic'>
  /** The routes, keyed by reply topic, oldest first. */
  readonly #routes = new Map<string, ReplyRoute & { readonly untilMs: number }>()

  constructor(clock: Pick<Clock, 'monotonic'>) {
    this.#clock = clock
  }

  get size(): number {
    return this.#routes.size
  }

  learn(given: string, { clusterId, nodeId, via }: ReplyRoute): void {
    const nowMs = this.#clock.monotonic()
    const topic = copiedText(given)
    this.#routes.delete(topic)
    this.#routes.set(topic, {
      nodeId: copiedText(nodeId, ID_CHARACTERS_MAX),
      clusterId: copiedText(clusterId, ID_CHARACTERS_MAX),
      via,
      untilMs: nowMs + KEPT_MS,
    })
    for (const [oldest, route] of this.#routes) {
      if (route.untilMs > nowMs && this.#routes.size <= ROUTES_MAX) break
      this.#routes.delete(oldest)
    }
  }

  find(topic: string): ReplyRoute | undefined {
    const route = this.#routes.size === 0 ? undefined : this.#routes.get(topic)
    return route !== undefined && route.untilMs > this.#clock.monotonic() ? route : undefined
  }
}
