/**
 * The consumers to which a queue pushes its messages. Each subscription gets every message whose
 * topic matches its pattern. Subscriptions in the same group compete: the message goes to the one
 * with the fewest unacknowledged messages.
 */
import {
  matchesTopicGlob,
  type OptionRules,
  optionProblem,
  optionRules,
  type Timers,
} from '../../../core/base/index.ts'
import { InvalidOptionError } from '../../../core/wire/index.ts'
import { TooManySubscriptionsError } from './errors.ts'
import { type DeliverMessage, limitedDelivery } from './handler-timeout.ts'

export interface QueueSubscriptionInit {
  readonly subscriberId: string
  /** The topics to receive. See {@link matchesTopicGlob} for the wildcards. */
  readonly topicPattern: string
  /**
   * The message handler. Without one, messages count as delivered and wait for
   * {@link Queue.acknowledge}.
   */
  readonly deliver?: DeliverMessage | undefined
  /**
   * Whether a message is acknowledged when `deliver` returns or its promise resolves. The default
   * is true.
   */
  readonly autoAcknowledge?: boolean
  /**
   * How long `deliver` may take for one message before the delivery fails. The default is the
   * message's acknowledgement timeout.
   */
  readonly timeoutMs?: number | undefined
  /** The consumer group. Each message goes to only one consumer in a group. */
  readonly group?: string | undefined
  /**
   * The identity under which this subscription counts towards a quorum. Subscriptions with the same
   * identity count once. The default is `subscriberId`.
   */
  readonly countsAs?: string | undefined
}

export interface QueueSubscription extends QueueSubscriptionInit {
  readonly id: string
  readonly autoAcknowledge: boolean
  /** The number of deliveries that await an acknowledgement. */
  inFlight: number
  /** Ends the subscription at the node to which the queue has moved. */
  endElsewhere?: (() => void) | undefined
}

/**
 * Subscribes to the queue on the node to which it has moved.
 * @returns A function that unsubscribes, or undefined if subscribing is not possible.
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
/** The maximum number of topics whose matching subscriptions are cached. */
const TOPICS_MAX = 1_000

/** Subscriptions that compete for messages. One without a group is a group of its own. */
type Group = QueueSubscription[]

export class QueueSubscriptions {
  /** Names the queue in errors. */
  readonly #where: string
  readonly #timers: Timers
  readonly #all = new Map<string, QueueSubscription>()
  /** Caches the matching groups for recent topics. */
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

  /**
   * @throws {TooManySubscriptionsError} If the queue has reached its limit.
   * @throws {InvalidOptionError} If an option is invalid.
   */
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

  /** Continues each subscription on the node to which the queue has moved. */
  follow(subscribe: FollowQueue): void {
    for (const subscription of this.#all.values()) {
      // A queue that was set aside has passed its subscriptions on before.
      subscription.endElsewhere?.()
      subscription.endElsewhere = subscribe(subscription)
    }
  }

  /**
   * Returns the subscriptions that get a message: one from each group, and every subscription
   * without a group.
   */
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

/**
 * Returns the subscription with the fewest messages in flight. `turn` rotates the choice when there
 * is a tie.
 */
function leastBusy(group: Group, turn: number): QueueSubscription {
  let best = group[turn % group.length] as QueueSubscription
  for (const one of group) if (one.inFlight < best.inFlight) best = one
  return best
}
