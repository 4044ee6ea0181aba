/**
 * The pubsub module implements topics. The exchange matches a published message against the
 * subscriptions on its node and delivers it to their owners. The backlog keeps recent messages for
 * late subscribers. Forwarding sends messages to the other nodes that have subscribers. The module
 * handles messages as text and knows nothing about connections. Start reading at exchange.ts, then
 * forwarding.ts. For presence (who is subscribed to a topic), see presence/presence-links.ts.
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
export { type LinkLimit, PathLimits } from './path-limits.ts'
export { OwnMembers } from './presence/own-members.ts'
export type { PresenceLinks } from './presence/presence-links.ts'
export { TopicWatches } from './presence/topic-watches.ts'
export type { Watcher } from './presence/watched-topic.ts'
export type { PublicationOrigin } from './receipts.ts'
export { type Losses, type OthersBacklog, SharedBacklog, withMissed } from './shared-backlog.ts'
export { deliverTraced, publicationSpan } from './spans.ts'
export { SubscriptionError } from './subscription-error.ts'
export type { TopicExplanation, TopicNode, TopicNodeReason } from './topic-explanation.ts'
export type { PlanReason, TopicCatalog, TopicPlan } from './topic-plan.ts'
