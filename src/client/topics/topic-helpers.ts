/**
 * Small subscribers that many programs need: one receives logs, one counts, one publishes messages
 * again under another name.
 */
import type { Client } from '../api.ts'
import type { Message, SubscribeOptions, Subscription } from './subscription.ts'

type Subscriber = Pick<Client, 'subscribe'>

/** Messages on topics since a collector began. */
export interface TopicMetrics {
  readonly messageCount: number
  readonly topicsSeen: readonly string[]
  readonly publishersSeen: readonly string[]
  /** Unix seconds, by the clock of its publisher; undefined before the first. */
  readonly lastMessageTime: number | undefined
}

export interface TopicMetricsCollector extends Subscription {
  snapshot(): TopicMetrics
}

export interface ForwardOptions extends SubscribeOptions {
  /** Prefix of the topic of each message, followed by a dot. Default `forwarded`. */
  readonly prefix?: string | undefined
}

const LOG_TOPICS = 'logs.#'
/** How many names of topics, and of publishers, are remembered. */
const NAMES_MAX = 10_000

/** Passes on what is published below `logs`. */
export function subscribeToLogs(
  client: Subscriber,
  receive: (message: Message) => unknown,
  options?: SubscribeOptions,
): Promise<Subscription> {
  return client.subscribe(LOG_TOPICS, (message) => receive(message) as undefined, options ?? {})
}

/** Counts messages by topic and by publisher. */
export async function collectTopicMetrics(
  client: Subscriber,
  patterns: string | readonly string[],
): Promise<TopicMetricsCollector> {
  const topics = new Set<string>()
  const publishers = new Set<string>()
  let messageCount = 0
  let lastMessageTime: number | undefined
  const subscription = await client.subscribe(patterns, ({ publisher, timestamp, topic }) => {
    messageCount++
    lastMessageTime = timestamp
    if (topics.size < NAMES_MAX) topics.add(topic)
    if (publishers.size < NAMES_MAX) publishers.add(publisher)
  })
  return {
    get id() {
      return subscription.id
    },
    patterns: subscription.patterns,
    unsubscribe: () => subscription.unsubscribe(),
    snapshot: () => ({
      messageCount,
      topicsSeen: [...topics],
      publishersSeen: [...publishers],
      lastMessageTime,
    }),
  }
}

/**
 * Publishes each message again as `<prefix>.<topic>`. Messages that were forwarded before are
 * skipped, whatever the patterns.
 */
export function forwardTopics(
  client: Pick<Client, 'publish' | 'subscribe'>,
  patterns: string | readonly string[],
  { prefix = 'forwarded', ...options }: ForwardOptions = {},
): Promise<Subscription> {
  const forward = async ({ headers, payload, topic }: Message): Promise<void> => {
    if (!topic.startsWith(`${prefix}.`))
      await client.publish(`${prefix}.${topic}`, payload, headers)
  }
  return client.subscribe(patterns, forward, options)
}
