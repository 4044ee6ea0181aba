/**
 * Subscriptions made by the process that a node runs in. They need no connection, and the caller
 * does not have to keep an id.
 */

import {
  contained,
  type Env,
  type InContext,
  isThenable,
  outsideScopes,
  SubscriberScopes,
} from '../../../core/base/index.ts'
import type { Exchange, Subscriber } from '../../../core/pubsub/index.ts'
import { SubscriptionError } from '../../../core/pubsub/index.ts'
import type { Settings } from '../../../core/settings/index.ts'
import type { WorkOrigin } from '../../../core/telemetry/index.ts'
import { type Message, parseJson, type Subscription, sliceAt } from '../../../core/wire/index.ts'
import type { TopicMeters } from '../../../observe/recording/index.ts'

export interface OwnSubscriptionDeps {
  readonly env: Env
  readonly exchange: Exchange
  readonly settings: Pick<Settings, 'name'>
}

/** Where the deliveries to the node's own application are recorded. */
interface ProgramMeters {
  readonly publications?: { readonly meters: TopicMeters | undefined }
  readonly settings: Partial<Pick<Settings, 'callGraph'>>
  readonly ownOrigin?: WorkOrigin
}

/** Makes a subscription a member of its topics. */
export interface Joining {
  readonly member: Subscription['member']
  /** @throws {SubscriptionError} If the subscription cannot join. */
  admit(subscription: Subscription): void
}

/** A message as in-process subscribers receive it. */
export interface OwnMessage<T = unknown> extends Message {
  readonly payload: T
  readonly headers: Readonly<Record<string, unknown>>
}

/** Parses the payload and the headers only when they are accessed. */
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

/**
 * This is a class so that it can be told apart from other subscribers, because in-process code may
 * see every message.
 */
export class InProcessSubscriber implements Subscriber {
  readonly label = 'in-process'
  readonly deliver: Subscriber['deliver']

  constructor(deliver: Subscriber['deliver']) {
    this.deliver = deliver
  }
}

/** Like {@link subscribeInProcess}, but in the form that applications use. */
export function subscribeProgram<T>(
  deps: OwnSubscriptionDeps & ProgramMeters,
  patterns: string | readonly string[],
  receive: (message: OwnMessage<T>) => unknown,
  joining?: Joining,
  inContext: InContext = contained,
): () => void {
  const list = typeof patterns === 'string' ? [patterns] : patterns
  const meters = deps.publications?.meters
  const scopes = meters && deps.settings.callGraph ? new SubscriberScopes(deps.env) : undefined
  const deliver = (message: Message): unknown => {
    const topic = meters?.delivered(message, deps.ownOrigin)
    const read = new ReadMessage<T>(message)
    const handle = () => receive(read)
    // A publisher in this process calls its subscribers directly, but their work is not its own.
    const run = () =>
      outsideScopes(scopes && topic ? () => scopes.run(topic, handle, read) : handle)
    return inContext(run)
  }
  return subscribeInProcess(deps, list, deliver, joining, (message, error) =>
    meters?.handlerFailed(message, deps.ownOrigin, error),
  )
}

/**
 * Errors and rejections from `receive` are logged under `pubsub` and do not affect other
 * subscribers.
 * @returns A function that ends the subscription.
 * @throws {SubscriptionError} If a pattern is refused or the node has reached a subscription limit.
 */
export function subscribeInProcess(
  { env, exchange, settings }: OwnSubscriptionDeps,
  patterns: readonly string[],
  receive: (message: Message) => unknown,
  joining?: Joining,
  onFailure?: (message: Message, error: unknown) => void,
): () => void {
  const { clock, log, random } = env
  const failed = (message: Message, error: unknown): void => {
    const { messageId } = message
    log.scope('pubsub').error(`subscriber of ${patterns.join(',')} failed on ${messageId}`, error)
    onFailure?.(message, error)
  }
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
