/**
 * Small subscribers that many applications need: one receives logs, one counts messages, and one
 * republishes messages under another topic.
 */

import type {
  Message,
  SubscribeOptions,
  Subscription,
} from '../../core/client/topics/subscription.ts'
import type { Client } from './api.ts'

type Subscriber = Pick<Client, 'subscribe'>

/** Statistics about the messages that a collector has received since it started. */
export interface TopicMetrics {
  readonly messageCount: number
  readonly topicsSeen: readonly string[]
  readonly publishersSeen: readonly string[]
  /**
   * The timestamp of the latest message, in Unix seconds by its publisher's clock. It is undefined
   * until the first message arrives.
   */
  readonly lastMessageTime: number | undefined
}

export interface TopicMetricsCollector extends Subscription {
  snapshot(): TopicMetrics
}

export interface ForwardOptions extends SubscribeOptions {
  /**
   * The prefix that is put before each message's topic, with a dot in between. Defaults to
   * `forwarded`.
   */
  readonly prefix?: string | undefined
}

const LOG_TOPICS = 'logs.#'
/** The maximum number of topic names, and of publisher names, that a collector remembers. */
const NAMES_MAX = 10_000

/** Subscribes to all messages published on `logs.#`. */
export function subscribeToLogs(
  client: Subscriber,
  receive: (message: Message) => unknown,
  options?: SubscribeOptions,
): Promise<Subscription> {
  return client.subscribe(LOG_TOPICS, (message) => receive(message) as undefined, options ?? {})
}

/**
 * Counts the messages that match the patterns, and records which topics and publishers they came
 * from.
 */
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
 * Republishes each matching message as `<prefix>.<topic>`. Messages whose topic already has the
 * prefix are skipped, even if they match the patterns.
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
