/**
 * Sends the publications of a client. The publications of one event loop turn are sent as a batch
 * if the node supports that, and each one is still accepted or refused individually.
 *
 * A lone publication is sent without delay. The client calls {@link Publisher.flush} before it
 * sends anything else, so its frames stay in order.
 */
import { currentScope, type Env, type Tracer, TurnCounter } from '../../base/index.ts'
import {
  BATCH_CHARACTERS_MAX,
  encodeJson,
  encodePublish,
  encodePublishBatch,
  encodeValidated,
  type MessageParts,
  NO_HEADERS_TEXT,
  offeringBatches,
  type RefusedRow,
  withCaller,
} from '../../wire/browser.ts'
import { checkName } from '../check-options.ts'
import { OperationRefusedError } from '../errors.ts'
import { type MessageHeaders, presentHeaders } from '../headers.ts'
import { endedWith, publishSpan, traceHeaders, withKeptTrace } from '../traced-call.ts'

/**
 * The identity of a message, which stays the same when the message is published again or through
 * another node.
 */
export interface MessageIdentity {
  /** A ULID, which needs no escaping in JSON. */
  readonly messageId: string
  readonly publisher: string
  readonly timestamp: number
}

/** The connection of the client to its node. */
export interface PublisherLink {
  /** Sends a frame as soon as there is a connection, and resolves with its acknowledgement. */
  ask(u: string, text: string): Promise<boolean>
  /** Returns whether the current connection can take a batch of this many messages now. */
  takesBatch(messages: number): boolean
  /**
   * Sends a batch and resolves with its refused rows, or returns undefined if nothing was sent. A
   * batch never waits for the next connection, because that node may not support batches.
   */
  askBatch(u: string, text: string, messages: number): Promise<readonly RefusedRow[]> | undefined
  /** Flushes the sent frames to the socket now, instead of at the end of the turn. */
  writeNow(): void
}

/**
 * A batch is written immediately once it has this many messages. The node then processes it while
 * the client encodes the next one. Otherwise each would sit idle while the other works.
 */
const MESSAGES_MAX = 32

/** A message that is waiting for its acknowledgement. */
class Publication implements MessageParts {
  readonly topic: string
  readonly timestamp: number
  readonly publisher: string
  readonly idText: string
  readonly payloadText: string
  readonly headersText: string
  /** The function or handler that publishes it. */
  readonly caller = currentScope()?.site?.label
  readonly outcome = Promise.withResolvers<void>()

  /** @throws {EncodingError} If the payload or the headers cannot be encoded as JSON. */
  constructor(
    topic: string,
    payload: unknown,
    headers: MessageHeaders | undefined,
    identity: MessageIdentity,
  ) {
    this.topic = topic
    this.timestamp = identity.timestamp
    this.publisher = identity.publisher
    this.idText = `"${identity.messageId}"`
    this.payloadText = encodeValidated(encodeJson, payload)
    this.headersText =
      headers === undefined ? NO_HEADERS_TEXT : encodeValidated(encodeJson, presentHeaders(headers))
  }
}

export class Publisher {
  readonly #env: Env
  readonly #link: PublisherLink
  /** The name that appears as `publisher` in the messages. */
  readonly #name: string
  readonly #tracer: Tracer | undefined
  #unsent: Publication[] = []
  #unsentCharacters = 0
  readonly #turn = new TurnCounter(() => this.flush())
  /**
   * The number of messages in unacknowledged batches, minus one for each batch, which already
   * counts as a pending request.
   */
  #extraPending = 0

  constructor(env: Env, link: PublisherLink, name: string, tracer: Tracer | undefined) {
    this.#env = env
    this.#link = link
    this.#name = name
    this.#tracer = tracer
  }

  /**
   * The number of pending publications that the client does not already count as requests: the
   * unsent ones, and all but one of each batch.
   */
  get extraPending(): number {
    return this.#extraPending + this.#unsent.length
  }

  publish(
    topic: string,
    payload: unknown,
    headers: MessageHeaders | undefined,
    identity: MessageIdentity = this.#newIdentity(),
  ): Promise<void> {
    try {
      checkName('a topic', topic)
      const span = publishSpan(this.#tracer, topic)
      const all =
        span === undefined ? withKeptTrace(headers) : { ...traceHeaders(span.context), ...headers }
      const publication = new Publication(topic, payload, all, identity)
      this.#add(publication)
      return endedWith(span, publication.outcome.promise)
    } catch (error) {
      return Promise.reject(error)
    }
  }

  /** Sends the collected publications now. */
  flush(): void {
    const publications = this.#unsent
    if (publications.length === 0) return
    this.#unsent = []
    this.#unsentCharacters = 0
    const areSeveral = publications.length > 1
    if (areSeveral && this.#sendBatch(publications)) return
    for (const publication of publications) this.#sendAlone(publication, areSeveral)
  }

  #newIdentity(): MessageIdentity {
    const { clock, random } = this.#env
    return { timestamp: clock.wall(), messageId: random.ulid(), publisher: this.#name }
  }

  #add(publication: Publication): void {
    const { headersText, payloadText, topic } = publication
    /** The approximate length of the message's row in a batch. */
    const characters = payloadText.length + headersText.length + topic.length
    const isLone = this.#turn.add()
    const hasOtherCaller = this.#unsent[0]?.caller !== publication.caller
    if (hasOtherCaller || this.#unsentCharacters + characters > BATCH_CHARACTERS_MAX) this.flush()
    this.#unsent.push(publication)
    this.#unsentCharacters += characters
    const isFull = this.#unsent.length === MESSAGES_MAX
    if (isLone || isFull) this.flush()
    if (isFull) this.#link.writeNow()
  }

  #sendAlone(publication: Publication, offersBatches: boolean): void {
    const { outcome, topic } = publication
    const u = this.#env.random.ulid()
    const frame = encodePublish(u, publication)
    const text = withCaller(offersBatches ? offeringBatches(frame) : frame, publication.caller)
    this.#link.ask(u, text).then((isAccepted) => {
      if (isAccepted) outcome.resolve()
      else
        outcome.reject(
          new OperationRefusedError(`the node did not accept the message on '${topic}'`),
        )
    }, outcome.reject)
  }

  /** Sends the publications as one batch. Returns false if nothing was sent. */
  #sendBatch(publications: readonly Publication[]): boolean {
    if (!this.#link.takesBatch(publications.length)) return false
    const u = this.#env.random.ulid()
    const text = withCaller(encodePublishBatch(u, publications), publications[0]?.caller)
    const answer = this.#link.askBatch(u, text, publications.length)
    if (answer !== undefined) void this.#settle(publications, answer)
    return answer !== undefined
  }

  async #settle(
    publications: readonly Publication[],
    answer: Promise<readonly RefusedRow[]>,
  ): Promise<void> {
    this.#extraPending += publications.length - 1
    try {
      for (const [index, reason] of await answer)
        publications[index]?.outcome.reject(new OperationRefusedError(reason))
      for (const { outcome } of publications) outcome.resolve()
    } catch (error) {
      for (const { outcome } of publications) outcome.reject(error)
    }
    this.#extraPending -= publications.length - 1
  }
}
