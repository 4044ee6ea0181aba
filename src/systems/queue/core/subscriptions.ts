/**
 * Consumers to which the messages of a queue are pushed. Each subscription gets every message whose
 * topic its pattern matches; those that share a group compete: one of them gets it, the one with
 * the fewest messages to acknowledge.
 */
import {
  matchesTopicGlob,
  type OptionRules,
  optionProblem,
  optionRules,
  type Timers,
} from '../../../base/index.ts'
import { InvalidOptionError } from '../../../wire/index.ts'
import { TooManySubscriptionsError } from './errors.ts'
import { type DeliverMessage, limitedDelivery } from './handler-timeout.ts'

export interface QueueSubscriptionInit {
  readonly subscriberId: string
  /** Of topics; wildcards as of {@link matchesTopicGlob}. */
  readonly topicPattern: string
  /** Without it messages count as delivered, and wait for {@link Queue.acknowledge}. */
  readonly deliver?: DeliverMessage | undefined
  /**
   * A message is acknowledged when `deliver` has returned, or its promise has resolved; default
   * true.
   */
  readonly autoAcknowledge?: boolean
  /**
   * Longest time for `deliver` to handle a message; default: the acknowledgement timeout of the
   * message. Then the delivery has failed.
   */
  readonly timeoutMs?: number | undefined
  /** Consumers of a group share the messages among them. */
  readonly group?: string | undefined
  /**
   * Subscriptions of one subscriber count once towards a quorum. Default: those of one
   * `subscriberId`.
   */
  readonly countsAs?: string | undefined
}

export interface QueueSubscription extends QueueSubscriptionInit {
  readonly id: string
  readonly autoAcknowledge: boolean
  /** Deliveries that wait for an acknowledgement. */
  inFlight: number
  /** Ends the subscription at the node to which the queue has moved. */
  endElsewhere?: () => void
}

/**
 * Subscribes to the queue at the node to which it has moved.
 * @returns how to end that; undefined: that is not possible
 */
export type FollowQueue = (subscription: QueueSubscription) => (() => void) | undefined

const { anyText, callback, flag, positiveMilliseconds } = optionRules
const OPTIONS: OptionRules<QueueSubscriptionInit> = {
  subscriberId: anyText,
  topicPattern: anyText,
  deliver: callback,
  autoAcknowledge: flag,
  timeoutMs: positiveMilliseconds,
  group: anyText,
  countsAs: anyText,
}

const SUBSCRIPTIONS_MAX = 10_000
/** Topics whose subscriptions are remembered. */
const TOPICS_MAX = 1_000

/** Subscriptions that compete for messages. One without a group is a group of its own. */
type Group = QueueSubscription[]

export class QueueSubscriptions {
  /** Names the queue in errors. */
  readonly #where: string
  readonly #timers: Timers
  readonly #all = new Map<string, QueueSubscription>()
  /** Groups whose patterns match a topic, for the latest topics. */
  readonly #groupsByTopic = new Map<string, readonly Group[]>()
  #turn = 0

  constructor(where: string, timers: Timers) {
    this.#where = where
    this.#timers = timers
  }

  get size(): number {
    return this.#all.size
  }

  topicPatterns(): string[] {
    return [...new Set(this.#all.values().map(({ topicPattern }) => topicPattern))]
  }

  /** @throws TooManySubscriptionsError, InvalidOptionError */
  add(id: string, init: QueueSubscriptionInit): void {
    const { deliver, subscriberId, timeoutMs, topicPattern } = init
    const problem = optionProblem(
      `a subscription to ${this.#where}`,
      { ...init, subscriberId: subscriberId ?? null, topicPattern: topicPattern ?? null },
      OPTIONS,
    )
    if (problem !== undefined) throw new InvalidOptionError(problem)
    if (this.#all.size >= SUBSCRIPTIONS_MAX)
      throw new TooManySubscriptionsError(this.#where, SUBSCRIPTIONS_MAX)
    const isLimited = deliver !== undefined && timeoutMs !== undefined
    this.#all.set(id, {
      ...init,
      id,
      deliver: isLimited ? limitedDelivery(this.#timers, deliver, timeoutMs) : deliver,
      autoAcknowledge: init.autoAcknowledge ?? true,
      inFlight: 0,
    })
    this.#groupsByTopic.clear()
  }

  remove(id: string): boolean {
    this.#groupsByTopic.clear()
    this.#all.get(id)?.endElsewhere?.()
    return this.#all.delete(id)
  }

  /** The queue has moved to another node: each subscription continues there. */
  follow(subscribe: FollowQueue): void {
    for (const subscription of this.#all.values()) {
      const end = subscribe(subscription)
      if (end !== undefined) subscription.endElsewhere = end
    }
  }

  /** The subscriptions that get a message: one of each group, and each that is in none. */
  targets(topic: string): QueueSubscription[] {
    return this.#groupsOf(topic).map((group) =>
      group.length === 1 ? (group[0] as QueueSubscription) : leastBusy(group, this.#turn++),
    )
  }

  #groupsOf(topic: string): readonly Group[] {
    const known = this.#groupsByTopic.get(topic)
    if (known !== undefined) return known
    const groups: Group[] = []
    const byName = new Map<string, Group>()
    for (const subscription of this.#all.values()) {
      if (!matchesTopicGlob(subscription.topicPattern, topic)) continue
      const { group: name } = subscription
      const group = name === undefined ? undefined : byName.get(name)
      if (group !== undefined) {
        group.push(subscription)
        continue
      }
      const newGroup = [subscription]
      groups.push(newGroup)
      if (name !== undefined) byName.set(name, newGroup)
    }
    if (this.#groupsByTopic.size >= TOPICS_MAX) this.#groupsByTopic.clear()
    this.#groupsByTopic.set(topic, groups)
    return groups
  }
}

/** Of those that are equally busy another one each turn. */
function leastBusy(group: Group, turn: number): QueueSubscription {
  let best = group[turn % group.length] as QueueSubscription
  for (const one of group) if (one.inFlight < best.inFlight) best = one
  return best
}
