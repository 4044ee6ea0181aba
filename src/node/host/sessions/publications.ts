/**
 * Handles everything that is published on a node, whether by clients, by the node itself or by
 * running requests. It decides which messages are admitted and who receives them.
 */

import type { Rights } from '../../../cluster/authorization/index.ts'
import type { PublicationKeeper, PublicationOutcome } from '../../../cluster/contract/index.ts'
import type { Env, Tracer } from '../../../core/base/index.ts'
import {
  deliverTraced,
  type PubsubForwarding,
  publicationSpan,
  type TopicExchange,
  topicProblem,
} from '../../../core/pubsub/index.ts'
import { type Caller, knownUser, type RequestSource } from '../../../core/rpc/index.ts'
import type { Settings } from '../../../core/settings/index.ts'
import type { RefusalLedger, WorkOrigin, WorkTable } from '../../../core/telemetry/index.ts'
import { MESSAGE_BYTES_MAX, MessageTooLargeError } from '../../../core/transport/index.ts'
import {
  encodeMessage,
  encodeValidated,
  errorLine,
  FrameError,
  type Message,
  MpregError,
  orRaise,
  type PublishBatch,
  RawJson,
  tracedMessage,
} from '../../../core/wire/index.ts'
import type { Meters } from '../../../observe/recording/index.ts'
import { TopicMeters } from '../../../observe/recording/index.ts'
import { type PublishMiddleware, runAfter, runBefore } from './publish-middleware.ts'

export type Forwarding = Pick<
  PubsubForwarding,
  'published' | 'batched' | 'reachesUnlisted' | 'sizeLimitFor'
>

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

/** A message of fewer characters fits every link that can carry the node's own frames. */
const UNCHECKED_CHARACTERS = 1_024
/** The room for the routing headers and the trace context of a copy. */
const ENVELOPE_BYTES = 2_048

export class Publications {
  /** Undefined if monitoring is disabled. */
  readonly meters: TopicMeters | undefined
  readonly #deps: PublicationsDeps
  /** Undefined until the node has joined the fabric. */
  #forwarding: Forwarding | undefined

  constructor(deps: PublicationsDeps) {
    this.#deps = deps
    this.meters = deps.work && new TopicMeters(deps.work)
  }

  /** From now on, messages are also forwarded to subscribers on other nodes. */
  join(forwarding: Forwarding): void {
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
      this.#demandSize(message, caller)
      runBefore(middleware, message, { caller })
    } catch (error) {
      this.meters?.refused(message, origin, error)
      throw error
    }
    const keeper = this.#deps.keeper()
    const receipts = keeper?.expectReceipts(message)
    const deliveries = this.#deliver(message, origin, receipts !== undefined)
    accepted?.(deliveries, keeper?.confirm(message, receipts))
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

  /** Like {@link own}, and resolves when the queues that the topic is routed to have answered. */
  async ownAwaited(...event: Parameters<Publications['own']>): PublicationOutcome {
    const message = this.#ownMessage(...event)
    const keeper = this.#deps.keeper()
    const receipts = keeper?.expectReceipts(message)
    this.#deliver(message, this.#ownOrigin, receipts !== undefined)
    return keeper?.confirm(message, receipts)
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
    this.#demandSize(message)
    return tracedMessage(message, headers)
  }

  /** @throws {MessageTooLargeError} If this node's connections or a needed link cannot carry it. */
  #demandSize({ text, topic }: Message, caller?: Caller): void {
    if (text.length < UNCHECKED_CHARACTERS) return
    const { exchange, settings } = this.#deps
    const ofLink = this.#forwarding?.sizeLimitFor(topic)
    const ofNode =
      ofLink?.bytesMax ?? Math.max(settings.clientMessageBytesMax, settings.peerMessageBytesMax)
    // No setting of the node raises the size of what a client accepts.
    const isForClient =
      ofNode > MESSAGE_BYTES_MAX && exchange.subscribersOf(topic).some((one) => 'connection' in one)
    const limit = isForClient ? MESSAGE_BYTES_MAX : ofNode
    const bytesMax = limit - Math.min(ENVELOPE_BYTES, limit >> 2) - Buffer.byteLength(topic)
    if (text.length * 3 <= bytesMax) return
    const bytes = Buffer.byteLength(text)
    if (bytes <= bytesMax) return
    // The advice names a node, which is not for the application's users.
    const remedy = isForClient || (caller && knownUser(caller)) ? '' : orRaise(ofLink)
    throw new MessageTooLargeError(bytes, bytesMax, `; publish less on '${topic}'${remedy}`)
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
