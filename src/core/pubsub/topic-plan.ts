/**
 * Works out from the catalog which nodes have subscribers for a topic.
 *
 * A plan is cached until the catalog changes in any way, and for at most one second, because
 * entries also expire. A plan says which nodes should get a message, but not by which route. Links
 * change independently of the catalog, so the route is chosen for each message.
 */
import type { Clock } from '../base/index.ts'
import type { TopicEntry } from '../wire/index.ts'
import { nodeToken } from './node-token.ts'
import { servedText } from './served-nodes.ts'

/** The outcome of a plan, under the names that the protocol uses. */
export type PlanReason = 'no_subscribers' | 'local_only' | 'remote_only' | 'local_and_remote'

export interface TopicTarget {
  readonly nodeId: string
  readonly clusterId: string
  readonly token: string
}

export interface TopicPlan {
  readonly reason: PlanReason
  /** The other nodes that have a subscriber, sorted by id. */
  readonly targets: readonly TopicTarget[]
  /** This node's token, if it has a subscriber itself. */
  readonly ownToken: string | undefined
  /** All nodes that have a subscriber, including this one, encoded by {@link servedText}. */
  readonly everyone: string
}

/** The parts of the catalog that forwarding uses. */
export interface TopicCatalog {
  /** Returns the live subscriptions that match a topic, from all nodes. */
  matchTopics(topic: string): readonly TopicEntry[]
  /** A counter that increases with every change to the catalog. */
  readonly generation: number
  /** Returns all known nodes. */
  nodes(): Iterable<{ readonly node_id: string; readonly cluster_id: string }>
}

const PLANS_MAX = 4096
const PLAN_AGE_MAX_MS = 1_000

export class TopicPlans {
  readonly #clock: Pick<Clock, 'monotonic'>
  readonly #nodeId: string
  readonly #catalog: TopicCatalog
  readonly #allowsCluster: (clusterId: string) => boolean
  readonly #plans = new Map<string, TopicPlan>()
  /** The plans of topics with a single subscription, such as a user's, keyed by its node. */
  readonly #plansOfNodes = new Map<string, TopicPlan>()
  /** The catalog's generation at the time when the cached plans were made. */
  #generation: number
  #sinceMs: number
  #plansMade = 0

  constructor(
    clock: Pick<Clock, 'monotonic'>,
    nodeId: string,
    catalog: TopicCatalog,
    allowsCluster: (clusterId: string) => boolean,
  ) {
    this.#clock = clock
    this.#nodeId = nodeId
    this.#catalog = catalog
    this.#allowsCluster = allowsCluster
    this.#generation = catalog.generation
    this.#sinceMs = clock.monotonic()
  }

  for(topic: string): TopicPlan {
    const nowMs = this.#clock.monotonic()
    if (this.#generation !== this.#catalog.generation || nowMs - this.#sinceMs >= PLAN_AGE_MAX_MS) {
      this.#plans.clear()
      this.#plansOfNodes.clear()
      this.#generation = this.#catalog.generation
      this.#sinceMs = nowMs
    }
    const known = this.#plans.get(topic)
    if (known !== undefined) return known
    if (this.#plans.size >= PLANS_MAX) this.#plans.clear()
    const plan = this.#create(topic)
    this.#plans.set(topic, plan)
    return plan
  }

  snapshot(): { readonly plans_kept: number; readonly plans_made: number } {
    return { plans_kept: this.#plans.size, plans_made: this.#plansMade }
  }

  #create(topic: string): TopicPlan {
    this.#plansMade++
    const entries = this.#catalog.matchTopics(topic)
    if (entries.length !== 1) return this.#planOf(entries)
    const { node_id: nodeId } = entries[0] as TopicEntry
    const plan = this.#plansOfNodes.get(nodeId) ?? this.#planOf(entries)
    this.#plansOfNodes.set(nodeId, plan)
    return plan
  }

  #planOf(entries: readonly TopicEntry[]): TopicPlan {
    const remote = new Map<string, TopicTarget>()
    let local = false
    for (const { node_id, cluster_id } of entries) {
      if (node_id === this.#nodeId) local = true
      else if (!remote.has(node_id) && this.#allowsCluster(cluster_id)) {
        remote.set(node_id, { nodeId: node_id, clusterId: cluster_id, token: nodeToken(node_id) })
      }
    }
    const targets = [...remote.values()].sort((a, b) => (a.nodeId < b.nodeId ? -1 : 1))
    const ownToken = local ? nodeToken(this.#nodeId) : undefined
    const tokens = targets.map(({ token }) => token)
    return {
      reason: reasonOf(local, targets.length > 0),
      targets,
      ownToken,
      everyone: servedText(ownToken === undefined ? tokens : [...tokens, ownToken]),
    }
  }
}

export function reasonOf(local: boolean, remote: boolean): PlanReason {
  if (local) return remote ? 'local_and_remote' : 'local_only'
  return remote ? 'remote_only' : 'no_subscribers'
}
