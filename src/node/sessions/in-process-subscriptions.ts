/** Subscriptions of the process a node runs in: without a connection, and without an id to keep. */

import { type Env, isThenable } from '../../base/index.ts'
import type { Exchange, Subscriber } from '../../pubsub/index.ts'
import type { Settings } from '../../settings/index.ts'
import {
  type Message,
  MpregError,
  parseJson,
  type Subscription,
  sliceAt,
} from '../../wire/index.ts'

export interface OwnSubscriptionDeps {
  readonly env: Env
  readonly exchange: Exchange
  readonly settings: Pick<Settings, 'name'>
}

/** Makes a subscription a member of its topics. */
export interface Joining {
  readonly member: Subscription['member']
  /** @throws SubscriptionError */
  admit(subscription: Subscription): void
}

/** A message as programs in the process get it. */
export interface OwnMessage<T = unknown> extends Message {
  readonly payload: T
  readonly headers: Readonly<Record<string, unknown>>
}

/** Parses what the message carries when it is read. */
class ReadMessage<T> implements OwnMessage<T> {
  readonly topic: string
  readonly timestamp: number
  readonly messageId: string
  readonly publisher: string
  readonly text: string
  readonly trace: Message['trace']

  constructor({ messageId, publisher, text, timestamp, topic, trace }: Message) {
    this.topic = topic
    this.timestamp = timestamp
    this.messageId = messageId
    this.publisher = publisher
    this.text = text
    this.trace = trace
  }

  get payload(): T {
    return this.#member('payload') as T
  }

  get headers(): Readonly<Record<string, unknown>> {
    return this.#member('headers') as Record<string, unknown>
  }

  #member(name: string): unknown {
    return parseJson(sliceAt(this.text, [name]) ?? 'null')
  }
}

/** A class, so that it is known from other subscribers: code in the process may see everything. */
export class InProcessSubscriber implements Subscriber {
  readonly label = 'in-process'
  readonly deliver: Subscriber['deliver']

  constructor(deliver: Subscriber['deliver']) {
    this.deliver = deliver
  }
}

/** A node does not take a subscription of its own program; the text says why. */
export class SubscriptionError extends MpregError {
  override readonly name = 'SubscriptionError'
  readonly code = 'subscription_refused'
}

/** The same as {@link subscribeInProcess}, as programs use it. */
export function subscribeProgram<T>(
  deps: OwnSubscriptionDeps,
  patterns: string | readonly string[],
  receive: (message: OwnMessage<T>) => unknown,
  joining?: Joining,
): () => void {
  const list = typeof patterns === 'string' ? [patterns] : patterns
  return subscribeInProcess(deps, list, (message) => receive(new ReadMessage<T>(message)), joining)
}

/**
 * Whatever `receive` throws, or rejects with, is logged under `pubsub` and does not affect other
 * subscribers.
 * @returns ends the subscription
 * @throws SubscriptionError for patterns that are refused, and where the node has no room
 */
export function subscribeInProcess(
  { env, exchange, settings }: OwnSubscriptionDeps,
  patterns: readonly string[],
  receive: (message: Message) => unknown,
  joining?: Joining,
): () => void {
  const { clock, log, random } = env
  const failed = ({ messageId }: Message, error: unknown) =>
    log.scope('pubsub').error(`subscriber of ${patterns.join(',')} failed on ${messageId}`, error)
  const owner = new InProcessSubscriber((message) => {
    try {
      const outcome = receive(message)
      if (isThenable(outcome)) outcome.then(undefined, (error) => failed(message, error))
    } catch (error) {
      failed(message, error)
    }
  })
  const subscription: Subscription = {
    subscriptionId: random.ulid(),
    patterns: patterns.map((pattern) => ({ pattern, exact: !/[*#]/.test(pattern) })),
    subscriber: settings.name,
    createdAt: clock.wall(),
    getBacklog: false,
    backlogSeconds: 0,
    member: joining?.member,
  }
  const outcome = exchange.subscribe(owner, subscription, () => joining?.admit(subscription))
  if (!outcome.ok) throw new SubscriptionError(`${patterns.join(', ')}: ${outcome.error}`)
  return () => void exchange.removeOwner(owner)
}
