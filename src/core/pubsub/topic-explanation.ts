/** Explains which nodes would get a message on a topic, and why the others would not. */
import type { ReplyRoute } from './reply-routes.ts'
import { type PlanReason, reasonOf, type TopicCatalog } from './topic-plan.ts'

/** Why a node does or does not get a topic's messages from this node. */
export type TopicNodeReason =
  | 'local'
  | 'direct'
  /** There is no link yet. The first message waits for one to be opened. */
  | 'dial_on_demand'
  | 'next_hop'
  | 'reply_route'
  /** The node is a hub, which relays the message to subscribers in other clusters. */
  | 'hub'
  | 'no_route'
  | 'next_hop_not_connected'
  | 'cluster_not_allowed'
  | 'no_matching_subscription'

export interface TopicNode {
  readonly node_id: string
  readonly cluster_id: string
  readonly served: boolean
  readonly reason: TopicNodeReason
  /** The peer that the copy is sent to, or null if no copy is sent. */
  readonly via: string | null
  readonly subscriptions_total: number
  /** The ids of the node's first few matching subscriptions. */
  readonly subscriptions: readonly string[]
}

export interface TopicExplanation {
  readonly topic: string
  readonly reason: PlanReason
  readonly nodes_total: number
  /** Up to 1,000 nodes, with the served ones first and otherwise sorted by id. */
  readonly nodes: readonly TopicNode[]
}

export type TopicNodeRoute = Pick<TopicNode, 'reason' | 'via'>

export interface TopicReceivers {
  readonly catalog: TopicCatalog
  readonly nodeId: string
  readonly hubs: readonly string[]
  /** The node that is waiting for a reply on this topic, if there is one. */
  readonly reply: (ReplyRoute & { readonly route: TopicNodeRoute }) | undefined
  readonly routeTo: (nodeId: string, clusterId: string) => TopicNodeRoute
}

const NODES_MAX = 1_000
const SUBSCRIPTIONS_MAX = 20
const NOT_SUBSCRIBED: TopicNodeRoute = { reason: 'no_matching_subscription', via: null }
const NOT_REMOTE: ReadonlySet<TopicNodeReason> = new Set([
  'local',
  'cluster_not_allowed',
  'no_matching_subscription',
])

export function explainTopic(
  topic: string,
  { catalog, hubs, nodeId, reply, routeTo }: TopicReceivers,
): TopicExplanation {
  const nodes = new Map<string, TopicNode>()
  const add = (id: string, cluster: string, route: TopicNodeRoute, ids: readonly string[] = []) => {
    if (!nodes.has(id)) nodes.set(id, topicNode(id, cluster, route, ids))
  }
  const subscribers = Map.groupBy(catalog.matchTopics(topic), ({ node_id }) => node_id)
  for (const [id, entries] of subscribers) {
    const clusterId = entries[0]?.cluster_id ?? ''
    const ids = entries.map(({ subscription_id }) => subscription_id)
    add(id, clusterId, routeTo(id, clusterId), ids)
  }
  for (const hub of hubs) add(hub, '', { reason: 'hub', via: hub })
  if (reply !== undefined) add(reply.nodeId, reply.clusterId, reply.route)
  const isLocal = nodes.has(nodeId)
  for (const { cluster_id, node_id } of catalog.nodes()) add(node_id, cluster_id, NOT_SUBSCRIBED)
  const sorted = [...nodes.values()].sort(
    (a, b) => Number(b.served) - Number(a.served) || (a.node_id < b.node_id ? -1 : 1),
  )
  return {
    topic,
    reason: reasonOf(
      isLocal,
      sorted.some(({ reason }) => !NOT_REMOTE.has(reason)),
    ),
    nodes_total: sorted.length,
    nodes: sorted.slice(0, NODES_MAX),
  }
}

function topicNode(
  node_id: string,
  cluster_id: string,
  { reason, via }: TopicNodeRoute,
  subscriptions: readonly string[],
): TopicNode {
  return {
    node_id,
    cluster_id,
    served: via !== null || reason === 'local',
    reason,
    via,
    subscriptions_total: subscriptions.length,
    subscriptions: subscriptions.slice(0, SUBSCRIPTIONS_MAX),
  }
}
