/**
 * The base class of the single-node client and the cluster client. It implements the operations
 * that are built from calls, publications and subscriptions.
 */

import { type AskCache, createClientCache } from '../../cache/client/cache.ts'
import type { ClientCache } from '../../cache/client/cache-api.ts'
import { createClientCoordination } from '../../coordination/client/coordination.ts'
import {
  type Coordination,
  contained,
  type Env,
  foldIds,
  type Member,
  type PresenceEvent,
  type PresenceWatch,
  type ResultStream,
  SubscriberScopes,
  type Tracer,
  type WatchPresenceOptions,
} from '../../core/base/index.ts'
import { streamCall } from '../../core/client/call-stream.ts'
import {
  checkCallback,
  checkFunctionName,
  checkName,
  checkOptions,
  checkPatterns,
} from '../../core/client/check-options.ts'
import { ClientLosses } from '../../core/client/client-losses.ts'
import type { ContractChecks } from '../../core/client/contract/checks.ts'
import type { CallingClient } from '../../core/client/contract/rich-calls.ts'
import type { PartReceiver } from '../../core/client/followed-requests.ts'
import type { MessageHeaders } from '../../core/client/headers.ts'
import type { CallOptions, StreamOptions } from '../../core/client/options.ts'
import {
  type MessagesOptions,
  type ReplyOptions,
  replyTo,
  streamOf,
} from '../../core/client/topics/message-stream.ts'
import { subscribeAsMember, watchPresence } from '../../core/client/topics/presence.ts'
import type {
  Message,
  SubscribeOptions,
  Subscription,
  SubscriptionRequest,
} from '../../core/client/topics/subscription.ts'
import { warnOfGap } from '../../core/client/topics/subscription.ts'
import { tracedReceiver } from '../../core/client/traced-call.ts'
import { type ClientLoss, copyValue, type Gap } from '../../core/wire/browser.ts'
import { QueueClient } from '../../jobs/api/queue-client.ts'
import type { ProgramOptions } from '../../jobs/api/sending-client.ts'
import type { Anywhere } from './anywhere.ts'

export type SubscribeArguments = [
  patterns: string | readonly string[],
  receive: (message: Message) => void,
  request: SubscriptionRequest,
]

export abstract class ClientBase extends QueueClient {
  protected readonly losses: ClientLosses
  readonly #env: Env
  readonly #tracer: Tracer | undefined
  readonly #callGraph: boolean
  readonly #addSubscription = (...given: SubscribeArguments) => this.addSubscription(...given)
  #cache: ClientCache | undefined
  #coordination: Coordination | undefined

  constructor(env: Env, options: ProgramOptions) {
    super(env, options)
    this.#env = env
    this.#tracer = options.tracer
    this.#callGraph = options.callGraph ?? true
    this.losses = new ClientLosses(env.timers, (losses) => this.reportLosses(losses))
    if (this.checks !== undefined) this.#checkPublications(this.checks)
    this.checks?.richCalls?.extend(this as unknown as CallingClient)
  }

  /** Like `callWith`, and passes partial results to `receiver`. */
  abstract callFollowed(
    options: CallOptions,
    fun: string,
    args: readonly unknown[],
    receiver: PartReceiver,
  ): Promise<unknown>
  abstract publish(topic: string, payload: unknown, headers?: MessageHeaders): Promise<void>
  /** Adds a subscription. The arguments have already been validated. */
  protected abstract addSubscription(...given: SubscribeArguments): Promise<Subscription>
  abstract askCache<T>(...request: Parameters<AskCache>): Promise<T>
  /** Sends a report if there is a connection. Otherwise only the counters know of the losses. */
  abstract reportLosses(losses: readonly ClientLoss[]): void
  abstract close(): Promise<void>

  get cache(): ClientCache {
    this.#cache ??= createClientCache((...request) => this.askCache(...request))
    return this.#cache
  }

  get coordination(): Coordination {
    this.#coordination ??= createClientCoordination(this.#env, (options, fun) =>
      this.callWith(options, fun),
    )
    return this.#coordination
  }

  get anywhere(): Anywhere {
    return { coordination: this.coordination, queues: this.queues }
  }

  stream(fun: string, ...args: unknown[]): ResultStream {
    return this.streamWith({}, fun, ...args)
  }

  streamWith(options: StreamOptions, fun: string, ...args: unknown[]): ResultStream {
    checkFunctionName(fun)
    checkOptions('stream', options)
    return streamCall(
      (given, receiver) => this.callFollowed(given, fun, args, receiver),
      fun,
      options,
    )
  }

  async subscribe(
    patterns: string | readonly string[],
    receive: (message: Message) => void,
    options: SubscribeOptions = {},
  ): Promise<Subscription> {
    checkPatterns(patterns)
    checkCallback('the receiver of messages', receive)
    checkOptions('subscribe', options)
    const traced = this.#tracer === undefined ? receive : tracedReceiver(this.#tracer, receive)
    const scopes = this.#callGraph ? new SubscriberScopes(this.#env) : undefined
    // Only the work of a message with a trace id is followed, so other messages cost nothing more.
    const scoped = (message: Message) =>
      scopes === undefined || message.headers.traceparent === undefined
        ? traced(message)
        : scopes.run(foldIds(message.topic), () => traced(message), message)
    const accept = this.checks?.receiving(scoped) ?? scoped
    const checked = (message: Message) => contained(() => accept(message))
    if (options.presence === undefined) return this.addSubscription(patterns, checked, options)
    return subscribeAsMember(this.#env, this.#addSubscription, patterns, checked, options)
  }

  async presence<T>(topic: string): Promise<readonly Member<T>[]> {
    const watch = await this.watchPresence<T>(topic, () => {})
    // The member list is already complete, so a failure to unsubscribe does not matter.
    watch.unsubscribe().catch(() => {})
    return watch.members
  }

  async watchPresence<T>(
    topic: string,
    receive: (event: PresenceEvent<T>) => unknown,
    options: WatchPresenceOptions = {},
  ): Promise<PresenceWatch<T>> {
    checkCallback('the receiver of events', receive)
    checkOptions('watchPresence', options)
    return watchPresence(this.#env, this.#addSubscription, topic, receive, options)
  }

  messages(
    patterns: string | readonly string[],
    options: MessagesOptions = {},
  ): AsyncIterableIterator<Message> {
    const log = this.#env.log.scope('client.pubsub')
    const { onGap = (gap) => warnOfGap(log, patterns, gap) } = options
    async function reportGap(gap: Gap): Promise<void> {
      try {
        await onGap(gap)
      } catch (error) {
        log.error('onGap failed', error)
      }
    }
    return streamOf(
      (...args) => this.subscribe(...args),
      patterns,
      { ...options, onGap: reportGap },
      ({ topic }) => this.losses.add('dropped', topic),
    )
  }

  async publishWithReply(
    topic: string,
    payload: unknown,
    options: ReplyOptions = {},
  ): Promise<Message> {
    checkOptions('publishWithReply', options)
    const means = { subscribe: this.subscribe.bind(this), publish: this.publish.bind(this) }
    return replyTo(this.#env, means, topic, payload, options)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /**
   * Wraps `publish` with the contract check. A wrapper is needed because each subclass implements
   * `publish` itself.
   */
  #checkPublications(checks: ContractChecks): void {
    const unchecked = this.publish.bind(this)
    const publish: typeof unchecked = async (topic, payload, ...given) => {
      checkName('a topic', topic)
      const rest = copyValue(given)
      await checks.publishing(topic, payload, (stripped) => unchecked(topic, stripped, ...rest))
    }
    Object.assign(this, { publish })
  }
}
