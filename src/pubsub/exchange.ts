/**
 * The topic exchange of one node: holds the subscriptions, and delivers a message once to each that
 * matches.
 *
 * Matching costs one walk of the trie for wildcard patterns and one map look-up for exact ones.
 * Delivery is synchronous and never waits: each subscriber has its own bounded buffer for the case
 * that it is slow.
 */
import { type Env, type LogScope, TopicTrie, type TopicTrieStats } from '../base/index.ts'
import type { Message, Subscription } from '../wire/index.ts'
import { Backlog, type BacklogOptions, type BacklogSnapshot } from './backlog.ts'

/** A holder of subscriptions: a session, or in-process code. Its subscriptions end with it. */
export interface Subscriber {
  /** For logs and errors. */
  readonly label: string
  /** Delivers one message; must not throw and must not wait. */
  deliver(message: Message, subscription: Subscription): void
}

export type SubscribeOutcome =
  | { readonly ok: true }
  | { readonly ok: false; readonly error: string }

export interface ExchangeSnapshot {
  readonly active_subscriptions: number
  readonly active_subscribers: number
  readonly messages_published: number
  readonly messages_delivered: number
  readonly delivery_ratio: number
  readonly trie_stats: TopicTrieStats
  readonly backlog_stats: BacklogSnapshot
}

/**
 * Topics of one of the node's systems, with its own rules on what a subscriber sees and what a late
 * subscriber gets.
 */
export interface RuledTopics {
  /** Common beginning of these topics. */
  readonly prefix: string
  /** Whether the backlog keeps messages of a topic. */
  isKept(topic: string): boolean
  /** The messages that a new subscription missed and the backlog does not keep, oldest first. */
  replay(subscription: Subscription): readonly Message[]
  /** What a subscriber gets of a message; undefined: nothing. */
  shownTo(message: Message, subscriber: Subscriber): Message | undefined
}

export interface ExchangeOptions {
  readonly backlog: BacklogOptions
  /** Subscriptions one owner may hold. */
  readonly subscriptionsPerOwnerMax: number
  /** Why there is no room for one more on the whole node; undefined: there is. */
  full?(): string | undefined
}

/**
 * A subscribe frame is processed in one go; this limit keeps it short, and bounds what one
 * subscription id can hold.
 */
const PATTERNS_PER_SUBSCRIPTION_MAX = 100
/**
 * Each segment of a pattern is a node of the trie, and each segment of a topic is a step of every
 * match; real topics have fewer than ten.
 */
const SEGMENTS_MAX = 64
/**
 * The texts of segments stay in memory as long as their pattern, and topics as long as their
 * messages; real names are far shorter.
 */
const TOPIC_CHARACTERS_MAX = 1024

/**
 * What is wrong with the topic of a publication, as a sentence for its publisher; undefined =
 * nothing.
 */
export function topicProblem(topic: string): string | undefined {
  return sizeProblem('topic', topic)
}

function sizeProblem(noun: 'topic' | 'pattern', text: string): string | undefined {
  if (text.length > TOPIC_CHARACTERS_MAX) {
    return `the ${noun} has ${text.length} characters and at most ${TOPIC_CHARACTERS_MAX} are allowed; use a shorter ${noun}`
  }
  if (text.length < SEGMENTS_MAX) return undefined
  const segments = text.split('.').length
  if (segments > SEGMENTS_MAX) {
    return `the ${noun} has ${segments} segments and at most ${SEGMENTS_MAX} are allowed; use a ${noun} with fewer dots`
  }
  return undefined
}

export interface SubscriptionObserver {
  /** The subscription is new, or has replaced an older one with its id. */
  added(subscription: Subscription): void
  removed(subscription: Subscription): void
}

interface Held {
  readonly subscription: Subscription
  readonly owner: Subscriber
  deliveries: number
}

/**
 * Part of the contract with systems. An interface, so that the tests of a program's own system can
 * bring a stand-in.
 */
export interface Exchange {
  /** Recent messages, for subscribers that come later. */
  readonly backlog: Pick<Backlog, 'from' | 'restore' | 'whenAdded' | 'snapshot'>
  /**
   * A subscription with an id of the same owner replaces the old one. An id that another live owner
   * holds is refused, and so is what exceeds a limit.
   * @param admit throws where the owner may not have it. It is called within the limits only, since
   *   patterns take time to judge
   */
  subscribe(owner: Subscriber, subscription: Subscription, admit?: () => void): SubscribeOutcome
  /** False for an id the owner does not hold. */
  unsubscribe(owner: Subscriber, subscriptionId: string): boolean
  /** Ends all subscriptions of an owner; the number ended. */
  removeOwner(owner: Subscriber): number
  /**
   * Delivers to every matching subscription and keeps the message for late ones. Returns the number
   * of deliveries.
   */
  publish(message: Message): number
  /**
   * Messages a new subscription missed: each once, in order of arrival; those of ruled topics that
   * the backlog does not keep go first.
   */
  backlogFor(owner: Subscriber, subscription: Subscription): Message[]
  /** The same for another node: without ruled topics, which each node shows by its own rules. */
  keptFor(patterns: Subscription['patterns'], seconds: number): Message[]
  /** From now on these topics follow rules of their own, which replace any earlier ones. */
  rule(topics: RuledTopics): void
  /** Whether a message on a topic would have any receiver. */
  isWanted(topic: string): boolean
  /** All subscriptions, oldest first. */
  subscriptions(): Iterable<Subscription>
  /** The same, with the messages that each has got. */
  deliveries(): Iterable<readonly [Subscription, number]>
  /** What an owner subscribes to. */
  patternsOf(owner: Subscriber): readonly string[]
  /**
   * Calls the observer at once for each subscription that comes or goes; the returned function
   * stops that. An observer must not throw.
   */
  observe(observer: SubscriptionObserver): () => void
  readonly subscriptionCount: number
  snapshot(): ExchangeSnapshot
}

export class TopicExchange implements Exchange {
  readonly backlog: Pick<Backlog, 'from' | 'restore' | 'whenAdded' | 'snapshot'>
  readonly #backlog: Backlog

  readonly #options: ExchangeOptions
  readonly #log: LogScope
  /** By subscription id. */
  readonly #held = new Map<string, Held>()
  readonly #byOwner = new Map<Subscriber, Set<string>>()
  /** Patterns with wildcards. */
  readonly #trie = new TopicTrie<Held>()
  /** By pattern without wildcards. */
  readonly #exact = new Map<string, Set<Held>>()
  readonly #observers = new Set<SubscriptionObserver>()
  /** Topics of a system, with rules of their own. */
  #ruled: RuledTopics | undefined
  /**
   * The topic that was matched last, and its subscriptions: publications come in runs. Undefined
   * after a change of the subscriptions.
   */
  #matchedTopic: string | undefined
  #matched: readonly Held[] = []
  #published = 0
  #delivered = 0

  constructor(env: Env, options: ExchangeOptions) {
    this.#options = options
    this.#log = env.log.scope('pubsub')
    this.#backlog = new Backlog(env.clock, options.backlog)
    this.backlog = this.#backlog
  }

  subscribe(owner: Subscriber, subscription: Subscription, admit?: () => void): SubscribeOutcome {
    const problem = this.#patternsProblem(subscription)
    if (problem !== undefined) return { ok: false, error: problem }
    const present = this.#held.get(subscription.subscriptionId)
    if (present !== undefined && present.owner !== owner) {
      return {
        ok: false,
        error: `subscription_id '${subscription.subscriptionId}' is held by another live connection; use a fresh id`,
      }
    }
    if (
      present === undefined &&
      (this.#byOwner.get(owner)?.size ?? 0) >= this.#options.subscriptionsPerOwnerMax
    ) {
      return {
        ok: false,
        error: `overloaded: ${this.#options.subscriptionsPerOwnerMax} subscriptions on this connection already; unsubscribe some first`,
      }
    }
    const full = present === undefined ? this.#options.full?.() : undefined
    if (full !== undefined) return { ok: false, error: `overloaded: ${full}` }
    admit?.()
    if (present !== undefined) this.#remove(present)
    this.#add({ subscription, owner, deliveries: 0 })
    for (const observer of this.#observers) observer.added(subscription)
    if (this.#log.debugOn)
      this.#log.debug(
        `subscribed id=${subscription.subscriptionId} by=${owner.label} patterns=${subscription.patterns.map((p) => p.pattern).join(',')}`,
      )
    return { ok: true }
  }

  unsubscribe(owner: Subscriber, subscriptionId: string): boolean {
    const entry = this.#held.get(subscriptionId)
    if (entry === undefined || entry.owner !== owner) return false
    this.#end(entry)
    if (this.#log.debugOn) this.#log.debug(`unsubscribed id=${subscriptionId} by=${owner.label}`)
    return true
  }

  removeOwner(owner: Subscriber): number {
    const ids = [...(this.#byOwner.get(owner) ?? [])]
    for (const id of ids) this.#end(this.#held.get(id) as Held)
    return ids.length
  }

  publish(message: Message): number {
    this.#published++
    const rules =
      this.#ruled !== undefined && message.topic.startsWith(this.#ruled.prefix)
        ? this.#ruled
        : undefined
    if (rules === undefined || rules.isKept(message.topic)) this.#backlog.add(message)
    let count = 0
    for (const entry of this.#matching(message.topic))
      if (this.#deliver(entry, message, rules)) count++
    this.#delivered += count
    return count
  }

  backlogFor(owner: Subscriber, subscription: Subscription): Message[] {
    const kept = this.#backlog.replay(subscription.patterns, subscription.backlogSeconds)
    if (this.#ruled === undefined) return kept
    const missed: Message[] = []
    for (const message of [...this.#ruled.replay(subscription), ...kept]) {
      const shown = message.topic.startsWith(this.#ruled.prefix)
        ? this.#ruled.shownTo(message, owner)
        : message
      if (shown !== undefined) missed.push(shown)
    }
    return missed
  }

  keptFor(patterns: Subscription['patterns'], seconds: number): Message[] {
    const kept = this.#backlog.replay(patterns, seconds)
    const prefix = this.#ruled?.prefix
    return prefix === undefined ? kept : kept.filter(({ topic }) => !topic.startsWith(prefix))
  }

  rule(topics: RuledTopics): void {
    this.#ruled = topics
  }

  isWanted(topic: string): boolean {
    return this.#exact.has(topic) || this.#trie.match(topic).length > 0
  }

  *subscriptions(): Iterable<Subscription> {
    for (const { subscription } of this.#held.values()) yield subscription
  }

  *deliveries(): Iterable<readonly [Subscription, number]> {
    for (const { deliveries, subscription } of this.#held.values()) yield [subscription, deliveries]
  }

  patternsOf(owner: Subscriber): readonly string[] {
    const ids = [...(this.#byOwner.get(owner) ?? [])]
    return ids
      .flatMap((id) => this.#held.get(id)?.subscription.patterns ?? [])
      .map(({ pattern }) => pattern)
  }

  /** Returns how many subscriptions an owner has. */
  subscriptionsOf(owner: Subscriber): number {
    return this.#byOwner.get(owner)?.size ?? 0
  }

  observe(observer: SubscriptionObserver): () => void {
    this.#observers.add(observer)
    return () => void this.#observers.delete(observer)
  }

  get subscriptionCount(): number {
    return this.#held.size
  }

  snapshot(): ExchangeSnapshot {
    const names = new Set<string>()
    for (const { subscription } of this.#held.values()) names.add(subscription.subscriber)
    return {
      active_subscriptions: this.#held.size,
      active_subscribers: names.size,
      messages_published: this.#published,
      messages_delivered: this.#delivered,
      delivery_ratio: this.#delivered / Math.max(this.#published, 1),
      trie_stats: this.#trie.stats(),
      backlog_stats: this.backlog.snapshot(),
    }
  }

  /**
   * Each subscription once. The list never changes, though a delivery may end a subscription (a
   * slow consumer is dropped) while it is walked.
   */
  #matching(topic: string): readonly Held[] {
    if (topic !== this.#matchedTopic) {
      const exact = this.#exact.get(topic)
      const wild = this.#trie.match(topic)
      this.#matched =
        exact === undefined ? wild : [...exact, ...wild.filter((one) => !exact.has(one))]
      this.#matchedTopic = topic
    }
    return this.#matched
  }

  #forgetMatches(): void {
    this.#matchedTopic = undefined
    this.#matched = []
  }

  /** False for a subscription that may not see the message. */
  #deliver(entry: Held, message: Message, rules: RuledTopics | undefined): boolean {
    const shown = rules === undefined ? message : rules.shownTo(message, entry.owner)
    if (shown === undefined) return false
    entry.deliveries++
    entry.owner.deliver(shown, entry.subscription)
    return true
  }

  #patternsProblem({ patterns }: Subscription): string | undefined {
    if (patterns.length > PATTERNS_PER_SUBSCRIPTION_MAX) {
      return `the subscription has ${patterns.length} patterns and at most ${PATTERNS_PER_SUBSCRIPTION_MAX} are allowed; spread them over several subscriptions`
    }
    for (const { pattern } of patterns) {
      const problem = sizeProblem('pattern', pattern)
      if (problem !== undefined) return problem
    }
    return undefined
  }

  #add(entry: Held): void {
    const { subscription, owner } = entry
    this.#forgetMatches()
    this.#held.set(subscription.subscriptionId, entry)
    let ids = this.#byOwner.get(owner)
    if (ids === undefined) {
      ids = new Set()
      this.#byOwner.set(owner, ids)
    }
    ids.add(subscription.subscriptionId)
    for (const { pattern, exact: isExact } of subscription.patterns) {
      if (!isExact) this.#trie.add(pattern, entry)
      else {
        const entries = this.#exact.get(pattern)
        if (entries === undefined) this.#exact.set(pattern, new Set([entry]))
        else entries.add(entry)
      }
    }
  }

  #remove(entry: Held): void {
    const { subscription, owner } = entry
    this.#forgetMatches()
    this.#held.delete(subscription.subscriptionId)
    const ids = this.#byOwner.get(owner)
    ids?.delete(subscription.subscriptionId)
    if (ids?.size === 0) this.#byOwner.delete(owner)
    for (const { pattern, exact: isExact } of subscription.patterns) {
      if (!isExact) this.#trie.remove(pattern, entry)
      else {
        const entries = this.#exact.get(pattern)
        entries?.delete(entry)
        if (entries?.size === 0) this.#exact.delete(pattern)
      }
    }
  }

  #end(entry: Held): void {
    this.#remove(entry)
    for (const observer of this.#observers) observer.removed(entry.subscription)
  }
}
