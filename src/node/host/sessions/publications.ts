/**
 * Handles everything that is published on a node, whether by clients, by the node itself or by
 * running requests. It decides which messages are admitted and who receives them.
 */

import type { Rights } from '../../../cluster/authorization/index.ts'
import type { PublicationKeeper, PublicationOutcome } from '../../../cluster/contract/index.ts'
import type { Env, Tracer } from '../../../core/base/index.ts'
import { keptContextIn } from '../../../core/client/traced-call.ts'
import {
  deliverTraced,
  type PathLimits,
  type PubsubForwarding,
  publicationSpan,
  type TopicExchange,
  topicProblem,
} from '../../../core/pubsub/index.ts'
import type { Caller, RequestSource } from '../../../core/rpc/index.ts'
import type { Settings } from '../../../core/settings/index.ts'
import type { RefusalLedger, WorkOrigin, WorkTable } from '../../../core/telemetry/index.ts'
import {
  encodeMessage,
  encodeValidated,
  errorLine,
  FrameError,
  type Message,
  MpregError,
  type PublishBatch,
  queueRefusal,
  RawJson,
  tracedMessage,
} from '../../../core/wire/index.ts'
import type { Meters } from '../../../observe/recording/index.ts'
import { TopicMeters } from '../../../observe/recording/index.ts'
import { PublicationSizes, type SizeRefusal } from './publication-sizes.ts'
import { type PublishMiddleware, runAfter, runBefore } from './publish-middleware.ts'

export type Forwarding = Pick<PubsubForwarding, 'published' | 'batched' | 'reachesUnlisted'>

type Publisher = Pick<RequestSource, 'caller' | 'origin'>

export interface PublicationsDeps {
  readonly env: Env
  readonly settings: Pick<
    Settings,
    'clientMessageBytesMax' | 'name' | 'peerMessageBytesMax' | 'pubsubReservedTopicsProtected'
  >
  readonly exchange: Pick<TopicExchange, 'publish' | 'subscribersOf'>
  /** Returns undefined until the node has joined the fabric. */
  keeper(): PublicationKeeper | undefined
  readonly tracer: Tracer
  readonly middleware: readonly PublishMiddleware[]
  /** Undefined if monitoring is disabled. */
  readonly meters: Pick<Meters, 'published' | 'publishedByRequest'> | undefined
  /** Undefined if monitoring is disabled. */
  readonly work?: WorkTable | undefined
  /** Returns the origin of what the node's own application publishes. */
  ownOrigin?(): WorkOrigin
  readonly refusals: Pick<RefusalLedger, 'record'>
  readonly rights: Pick<Rights, 'demandPublish'> | undefined
}

/** The caller is not allowed to publish on the topic. */
export class TopicRefusedError extends MpregError {
  override readonly name = 'TopicRefusedError'
  readonly code = 'topic_refused'
}

export class Publications {
  /** Undefined if monitoring is disabled. */
  readonly meters: TopicMeters | undefined
  readonly #deps: PublicationsDeps
  readonly #sizes: PublicationSizes
  /** The awaited publications of a starting node for whose topics it knew no queue. */
  readonly #early: Message[] = []
  /** Undefined until the node has joined the fabric. */
  #forwarding: Forwarding | undefined

  constructor(deps: PublicationsDeps) {
    this.#deps = deps
    this.#sizes = new PublicationSizes(deps.settings, deps.exchange)
    this.meters = deps.work && new TopicMeters(deps.work)
  }

  /** From now on, messages are also forwarded to subscribers on other nodes. */
  join(forwarding: Forwarding, limits: PathLimits): void {
    this.#sizes.join(limits)
    this.#forwarding = forwarding
  }

  /**
   * Publishes for a client, unless the topic rules or a hook forbid it. `accepted` runs after the
   * deliveries and before the `after` hooks. If the topic is routed to queues, it gets their
   * outcome, for which the acknowledgement must wait. An error that a `before` hook throws is
   * rethrown.
   * @throws {TopicRefusedError} If the topic is invalid or reserved.
   * @throws {RpcError} With code 403 if the caller may not publish on the topic.
   * @throws {MessageTooLargeError} If the message could not reach its subscribers.
   */
  publish(
    message: Message,
    { caller, origin }: Publisher,
    accepted?: (deliveries: number, routed: PublicationOutcome | undefined) => void,
  ): void {
    const { middleware } = this.#deps
    try {
      this.#demandTopic(message.topic, caller)
      this.#sizes.demand(message, caller)
      runBefore(middleware, message, { caller })
    } catch (error) {
      this.meters?.refused(message, origin, error)
      throw error
    }
    const [deliveries, outcome] = this.#deliverAwaited(message, origin, caller)
    accepted?.(deliveries, outcome)
    runAfter(middleware, message, { caller, deliveries })
  }

  /**
   * Publishes the messages of a batch, applying the rules of {@link publish} to each.
   * @param refused Called for each message that is not published.
   * @param routed Called for each message whose topic is routed to queues.
   */
  publishBatch(
    messages: PublishBatch['messages'],
    publisher: Publisher,
    refused: (index: number, error: unknown) => void,
    routed: (index: number, outcome: PublicationOutcome) => void,
  ): void {
    const publishAll = (): void =>
      messages.forEach((message, index) => {
        try {
          if (message instanceof FrameError) throw message
          this.publish(message, publisher, (_, outcome) => outcome && routed(index, outcome))
        } catch (error) {
          refused(index, error)
        }
      })
    if (this.#forwarding === undefined) publishAll()
    else this.#forwarding.batched(publishAll)
  }

  /**
   * Publishes for the node itself. Returns the number of local subscriptions that received the
   * message.
   * @throws {MessageTooLargeError} If the message could not reach its subscribers.
   */
  own(topic: string, payload: unknown, headers?: Readonly<Record<string, unknown>>): number {
    return this.#deliver(this.#ownMessage(topic, payload, headers), this.#ownOrigin, false)
  }

  /**
   * Like {@link own}, and resolves when the queues that the topic is routed to have answered.
   * @throws {MessageTooLargeError} Also if a link beyond the next node cannot carry the message.
   */
  async ownAwaited(...event: Parameters<Publications['own']>): PublicationOutcome {
    const [, outcome] = this.#deliverAwaited(this.#ownMessage(...event), this.#ownOrigin)
    const refusal = await outcome
    if (refusal?.error !== undefined) throw refusal.error
    return refusal
  }

  /**
   * Publishes a notice that the node generates on its own. It is not counted as an operation,
   * because that would dilute the error rate.
   */
  notice(message: Message): number {
    const deliveries = this.#deps.exchange.publish(message)
    this.#forwarding?.published(message)
    return deliveries
  }

  /**
   * Publishes an intermediate result of a running request with its caller's rights. A result that
   * the caller may not publish is skipped.
   */
  record(
    requestId: string,
    topic: string,
    messageId: string,
    payloadText: string,
    caller: Caller,
  ): void {
    const { env, meters } = this.#deps
    const { clock } = env
    const startedMs = clock.monotonic()
    const headers = { event: 'rpc.intermediate_result' }
    try {
      const message = this.#encoded(topic, new RawJson(payloadText), messageId, headers)
      this.publish(message, { caller }, (deliveries) =>
        meters?.publishedByRequest(requestId, topic, deliveries, clock.monotonic() - startedMs),
      )
    } catch (error) {
      env.log
        .scope('server')
        .warn(`intermediate result ${messageId} not published: ${errorLine(error)}`)
    }
  }

  get #ownOrigin(): WorkOrigin | undefined {
    return this.meters && this.#deps.ownOrigin?.()
  }

  #ownMessage(...[topic, payload, headers]: Parameters<Publications['own']>): Message {
    const message = this.#encoded(topic, payload, this.#deps.env.random.ulid(), headers)
    const traced = this.#traced(message, headers)
    this.#sizes.demand(traced)
    return traced
  }

  #traced(message: Message, headers: Readonly<Record<string, unknown>> | undefined): Message {
    const trace = keptContextIn(headers)
    if (trace === undefined) return tracedMessage(message, headers)
    const { messageId, publisher, text, timestamp, topic } = message
    return { topic, timestamp, messageId, publisher, text, trace }
  }

  #encoded(
    topic: string,
    payload: unknown,
    messageId: string,
    headers: Readonly<Record<string, unknown>> | undefined,
  ): Message {
    const { env, settings } = this.#deps
    const timestamp = env.clock.wall()
    const publisher = settings.name
    const text = encodeValidated(encodeMessage, {
      topic,
      payload,
      timestamp,
      messageId,
      publisher,
      ...(headers && { headers }),
    })
    return { topic, timestamp, messageId, publisher, text }
  }

  /**
   * @throws {TopicRefusedError} If the topic is invalid or reserved.
   * @throws {RpcError} With code 403 if the caller may not publish on the topic.
   */
  #demandTopic(topic: string, caller: Caller): void {
    const { refusals, rights, settings } = this.#deps
    const isReserved = settings.pubsubReservedTopicsProtected && topic.startsWith('mpreg.')
    const problem =
      topicProblem(topic) ??
      (isReserved
        ? `topic '${topic}' is reserved for the fabric; publish outside 'mpreg.'`
        : undefined)
    try {
      if (problem !== undefined) throw new TopicRefusedError(problem)
      rights?.demandPublish(caller, topic)
    } catch (error) {
      refusals.record('publication', topic, 'topic_refused', (error as Error).message)
      throw error
    }
  }

  /** Returns the number of local deliveries, and what the confirmation must wait for. */
  #deliverAwaited(
    message: Message,
    origin: WorkOrigin | undefined,
    caller?: Caller,
  ): [number, Promise<SizeRefusal | undefined> | undefined] {
    // The question goes first, so that it does not wait behind the message.
    const oversized = this.#sizes.checkRelays(message, caller)
    const keeper = this.#deps.keeper()
    const learning = keeper?.learning()
    const receipts = learning === undefined ? keeper?.expectReceipts(message) : undefined
    if (keeper !== undefined && learning !== undefined) this.#keepEarlyOrder(message, keeper)
    const deliveries = this.#deliver(message, origin, receipts !== undefined)
    const later = learning?.then((hasLearned) => {
      this.#early.length = 0
      if (!hasLearned) return queueRefusal('node_stopping')
      const found = keeper?.expectReceipts(message)
      // A node that has the first copy drops this one, but still sends its receipt.
      if (found !== undefined) this.#forwarding?.published(message, undefined, true)
      return found
    })
    const stored = keeper?.confirm(message, receipts ?? later)
    return [deliveries, oversized?.then((refusal) => refusal ?? stored) ?? stored]
  }

  /**
   * A publication that preceded the news of its queue may have missed that queue. It is forwarded
   * again before the first one that would overtake it, and nodes that have it drop the copy.
   */
  #keepEarlyOrder(message: Message, keeper: PublicationKeeper): void {
    if (!keeper.isRouted(message.topic)) this.#early.push(message)
    else
      for (const early of this.#early.splice(0))
        if (keeper.isRouted(early.topic)) this.#forwarding?.published(early)
  }

  /**
   * Delivers a message to local subscribers, then forwards it to those on other nodes. Returns the
   * number of local deliveries.
   */
  #deliver(message: Message, origin: WorkOrigin | undefined, wantsReceipts: boolean): number {
    const { env, exchange, meters, tracer } = this.#deps
    const startedMs = meters === undefined ? 0 : env.clock.monotonic()
    const span = publicationSpan(tracer, message)
    const deliveries =
      span === undefined
        ? exchange.publish(message)
        : deliverTraced(
            (init) => span.child(init),
            () => exchange.publish(message),
            message,
          )
    const plan = this.#forwarding?.published(message, span, wantsReceipts) ?? 'no_subscribers'
    const isUnheard =
      deliveries === 0 &&
      plan === 'no_subscribers' &&
      !this.#forwarding?.reachesUnlisted(message.topic)
    this.meters?.published(message, origin, isUnheard)
    span?.end()
    if (meters !== undefined) {
      const nowMs = env.clock.monotonic()
      meters.published(message.topic, message.messageId, deliveries, nowMs - startedMs, nowMs)
    }
    return deliveries
  }
}
