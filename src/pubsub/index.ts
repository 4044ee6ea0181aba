/**
 * pubsub: topics. The exchange matches a published message to the subscriptions of its node and
 * delivers it to their owners. The backlog keeps recent messages for late subscribers. Forwarding
 * sends messages to the other nodes with subscribers. Handles messages as text and knows no
 * connections. Start at exchange.ts, then forwarding.ts; presence/presence-links.ts for who listens
 * to a topic.
 */

export type { BacklogOptions, BacklogSnapshot } from './backlog.ts'
export { BacklogStore } from './backlog-store.ts'
export {
  type Exchange,
  type ExchangeOptions,
  type ExchangeSnapshot,
  type RuledTopics,
  type SubscribeOutcome,
  type Subscriber,
  type SubscriptionObserver,
  TopicExchange,
  topicProblem,
} from './exchange.ts'
export {
  PubsubForwarding,
  type PubsubForwardingSnapshot,
  type Reception,
} from './forwarding.ts'
export { OwnMembers } from './presence/own-members.ts'
export type { PresenceLinks } from './presence/presence-links.ts'
export { TopicWatches } from './presence/topic-watches.ts'
export type { Watcher } from './presence/watched-topic.ts'
export { SharedBacklog, withMissed } from './shared-backlog.ts'
export { deliverTraced, publicationSpan } from './spans.ts'
export type { TopicExplanation, TopicNode, TopicNodeReason } from './topic-explanation.ts'
export type { PlanReason, TopicCatalog } from './topic-plan.ts'
