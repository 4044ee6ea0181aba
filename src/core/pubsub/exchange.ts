/**
 * The topic exchange of one node. It holds the subscriptions, and delivers a message once to each
 * subscription that matches.
 *
 * Matching costs one walk of the trie for wildcard patterns and one map lookup for exact ones.
 * Delivery is synchronous and never waits, because each subscriber has its own bounded buffer in
 * case it is slow.
 */
import { type Env, type LogScope, TopicTrie, type TopicTrieStats } from '../base/index.ts'
import type { Message, Subscription } from '../wire/index.ts'
import { Backlog, type BacklogOptions, type BacklogSnapshot, type Lacks } from './backlog.ts'

/**
 * The owner of subscriptions, which is either a client session or in-process code. Its
 * subscriptions end when it does.
 */
export interface Subscriber {
  /** The subscriber's name in logs and errors. */
  readonly label: string
  /** Delivers one message. It must not throw or block. */
  deliver(message: Message, subscription: Subscription): void
}

export type SubscribeOutcome =
  { readonly ok: true } | { readonly ok: false; readonly isLimit?: true; readonly error: string }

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
 * Topics that belong to one of the node's systems. The system has its own rules for what each
 * subscriber sees and what a late subscriber gets.
 */
export interface RuledTopics {
  /** The prefix that these topics share. */
  readonly prefix: string
  /** Returns whether the backlog should keep the messages of a topic. */
  isKept(topic: string): boolean
  /**
   * Returns the messages that a new subscription missed and that the backlog does not keep, oldest
   * first.
   */
  replay(subscription: Subscription): readonly Message[]
  /**
   * Returns the version of a message that a subscriber may see, or undefined if it may not see the
   * message at all.
   */
  shownTo(message: Message, subscriber: Subscriber): Message | undefined
}

export interface ExchangeOptions {
  readonly backlog: BacklogOptions
  /** The maximum number of subscriptions that one owner may hold. */
  readonly subscriptionsPerOwnerMax: number
  /** Returns why the node as a whole cannot take another subscription, or undefined if it can. */
  full?(): string | undefined
}

/**
 * A subscribe frame is processed without a break. This limit keeps that work short, and bounds the
 * memory that one subscription id can hold.
 */
const PATTERNS_PER_SUBSCRIPTION_MAX = 100
/**
 * Each segment of a pattern is a node in the trie, and each segment of a topic is a step in every
 * match. Real topics have fewer than ten segments.
 */
const SEGMENTS_MAX = 64
/**
 * Segments stay in memory as long as their pattern does, and topics as long as their messages do.
 * Real names are far shorter than this limit.
 */
const TOPIC_CHARACTERS_MAX = 1024

/**
 * Returns an error message for the publisher if a topic is invalid, or undefined if it is valid.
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
  /** Called when a subscription is added, or replaces an older one with the same id. */
  added(subscription: Subscription): void
  removed(subscription: Subscription): void
}

interface SubscriptionEntry {
  readonly subscription: Subscription
  readonly owner: Subscriber
  deliveries: number
}

/**
 * The exchange as systems see it, which is part of their contract with the node. It is an interface
 * so that the tests of a custom system can substitute a fake.
 */
export interface Exchange {
  /** The recent messages that are kept for late subscribers. */
  readonly backlog: Pick<Backlog, 'from' | 'restore' | 'whenAdded' | 'snapshot'>
  /**
   * Adds a subscription. It replaces any subscription with the same id and the same owner. It is
   * refused if another live owner holds the id, or if it exceeds a limit.
   * @param admit Throws if the owner may not have the subscription. It is called only after the
   *   limits have been checked, because checking patterns takes time.
   */
  subscribe(owner: Subscriber, subscription: Subscription, admit?: () => void): SubscribeOutcome
  /** Removes a subscription. Returns false if the owner holds none with this id. */
  unsubscribe(owner: Subscriber, subscriptionId: string): boolean
  /** Ends all subscriptions of an owner, and returns how many there were. */
  removeOwner(owner: Subscriber): number
  /**
   * Delivers a message to every matching subscription, and keeps it for late subscribers. Returns
   * the number of deliveries.
   */
  publish(message: Message): number
  /**
   * Returns the messages that a new subscription missed, each once and in order of arrival.
   * Messages of {@link RuledTopics} that the backlog does not keep come first.
   */
  backlogFor(owner: Subscriber, subscription: Subscription): Message[]
  /**
   * Returns backlog messages for another node. It omits {@link RuledTopics}, because each node
   * applies its own rules to them.
   */
  keptFor(patterns: Subscription['patterns'], seconds: number): Message[]
  /** Applies a system's rules to its topics from now on. They replace any rules set earlier. */
  rule(topics: RuledTopics): void
  /** Returns whether any subscription matches a topic. */
  isWanted(topic: string): boolean
  /** Returns all subscriptions, oldest first. */
  subscriptions(): Iterable<Subscription>
  /** Returns all subscriptions, each with the number of messages delivered to it. */
  deliveries(): Iterable<readonly [Subscription, number]>
  /** Returns the patterns that an owner subscribes to. */
  patternsOf(owner: Subscriber): readonly string[]
  /**
   * Calls the observer synchronously whenever a subscription is added or removed. The observer must
   * not throw. Returns a function that removes the observer.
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
  /** The subscriptions, keyed by subscription id. */
  readonly #byId = new Map<string, SubscriptionEntry>()
  readonly #byOwner = new Map<Subscriber, Set<string>>()
  /** The subscriptions to patterns that have wildcards. */
  readonly #trie = new TopicTrie<SubscriptionEntry>()
  /** The subscriptions to patterns without wildcards, keyed by pattern. */
  readonly #exact = new Map<string, Set<SubscriptionEntry>>()
  readonly #observers = new Set<SubscriptionObserver>()
  /** The topics for which a system has its own rules. */
  #ruled: RuledTopics | undefined
  /**
   * Caches the last matched topic and its subscriptions, because publications tend to come in runs
   * on one topic. It is cleared whenever the subscriptions change.
   */
  #matchedTopic: string | undefined
  #matched: readonly SubscriptionEntry[] = []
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
    const present = this.#byId.get(subscription.subscriptionId)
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
        isLimit: true,
        error: `overloaded: ${this.#options.subscriptionsPerOwnerMax} subscriptions on this connection already; unsubscribe some first`,
      }
    }
    const full = present === undefined ? this.#options.full?.() : undefined
    if (full !== undefined) return { ok: false, isLimit: true, error: `overloaded: ${full}` }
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
    const entry = this.#byId.get(subscriptionId)
    if (entry === undefined || entry.owner !== owner) return false
    this.#end(entry)
    if (this.#log.debugOn) this.#log.debug(`unsubscribed id=${subscriptionId} by=${owner.label}`)
    return true
  }

  removeOwner(owner: Subscriber): number {
    const ids = [...(this.#byOwner.get(owner) ?? [])]
    for (const id of ids) this.#end(this.#byId.get(id) as SubscriptionEntry)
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

  /** Returns what {@link keptFor} lacks. */
  lacks(patterns: Subscription['patterns'], seconds: number): Lacks {
    const prefix = this.#ruled?.prefix
    return this.#backlog.lacks(
      patterns,
      seconds,
      (topic) => prefix !== undefined && topic.startsWith(prefix),
    )
  }

  rule(topics: RuledTopics): void {
    this.#ruled = topics
  }

  isWanted(topic: string): boolean {
    return this.#exact.has(topic) || this.#trie.match(topic).length > 0
  }

  /** Returns the owner of each subscription that matches a topic. */
  subscribersOf(topic: string): Subscriber[] {
    return this.#matching(topic).map(({ owner }) => owner)
  }

  *subscriptions(): Iterable<Subscription> {
    for (const { subscription } of this.#byId.values()) yield subscription
  }

  *deliveries(): Iterable<readonly [Subscription, number]> {
    for (const { deliveries, subscription } of this.#byId.values()) yield [subscription, deliveries]
  }

  patternsOf(owner: Subscriber): readonly string[] {
    const ids = [...(this.#byOwner.get(owner) ?? [])]
    return ids
      .flatMap((id) => this.#byId.get(id)?.subscription.patterns ?? [])
      .map(({ pattern }) => pattern)
  }

  /** Returns the subscriptions that an owner holds. */
  heldBy(owner: Subscriber): Subscription[] {
    const ids = this.#byOwner.get(owner) ?? []
    return Array.from(ids, (id) => (this.#byId.get(id) as SubscriptionEntry).subscription)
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
    return this.#byId.size
  }

  snapshot(): ExchangeSnapshot {
    const names = new Set<string>()
    for (const { subscription } of this.#byId.values()) names.add(subscription.subscriber)
    return {
      active_subscriptions: this.#byId.size,
      active_subscribers: names.size,
      messages_published: this.#published,
      messages_delivered: this.#delivered,
      delivery_ratio: this.#delivered / Math.max(this.#published, 1),
      trie_stats: this.#trie.stats(),
      backlog_stats: this.backlog.snapshot(),
    }
  }

  /**
   * Returns the subscriptions that match a topic, each once. The list is never modified, so it is
   * safe to iterate even if a delivery ends a subscription, as when a slow subscriber is
   * disconnected.
   */
  #matching(topic: string): readonly SubscriptionEntry[] {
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

  /** Delivers a message to one subscription. Returns false if the subscription may not see it. */
  #deliver(entry: SubscriptionEntry, message: Message, rules: RuledTopics | undefined): boolean {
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

  #add(entry: SubscriptionEntry): void {
    const { subscription, owner } = entry
    this.#forgetMatches()
    this.#byId.set(subscription.subscriptionId, entry)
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

  #remove(entry: SubscriptionEntry): void {
    const { subscription, owner } = entry
    this.#forgetMatches()
    this.#byId.delete(subscription.subscriptionId)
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

  #end(entry: SubscriptionEntry): void {
    this.#remove(entry)
    for (const observer of this.#observers) observer.removed(entry.subscription)
  }
}
