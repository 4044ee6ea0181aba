/**
 * The publications of a client. Those of one turn travel as a batch if the node takes batches, and
 * each is still accepted or refused by itself.
 *
 * A single publication does not wait. The client calls {@link Publisher.flush} before it sends
 * anything else, so its frames keep their order.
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
import { endedWith, publishSpan, traceHeaders } from '../traced-call.ts'

/** What identifies a message, wherever and however often it is published. */
export interface MessageIdentity {
  /** A ULID, which needs no escapes. */
  readonly messageId: string
  readonly publisher: string
  readonly timestamp: number
}

/** The connection of the client to its node. */
export interface PublisherLink {
  /** Sends a frame as soon as there is a connection, and resolves with its acknowledgement. */
  ask(u: string, text: string): Promise<boolean>
  /** Whether the present connection takes a batch of this many messages now. */
  takesBatch(messages: number): boolean
  /**
   * Undefined: nothing was sent. A batch never waits for the next connection, whose node may not
   * know batches.
   */
  askBatch(u: string, text: string, messages: number): Promise<readonly RefusedRow[]> | undefined
  /** Writes what was sent, before the turn ends. */
  writeNow(): void
}

/**
 * A batch of this many messages is written at once. The node then works on it while the client
 * encodes the next; otherwise they take turns.
 */
const MESSAGES_MAX = 32

/** A message that waits for its acknowledgement. */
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

  /** @throws EncodingError */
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

  /** About as many as its row has. */
  get characters(): number {
    return this.payloadText.length + this.headersText.length + this.topic.length
  }
}

export class Publisher {
  readonly #env: Env
  readonly #link: PublisherLink
  /** The publisher's name in its messages. */
  readonly #name: string
  readonly #tracer: Tracer | undefined
  #unsent: Publication[] = []
  #unsentCharacters = 0
  readonly #turn = new TurnCounter(() => this.flush())
  /** Of the batches that wait for their acknowledgement: all messages but one each. */
  #extraPending = 0

  constructor(env: Env, link: PublisherLink, name: string, tracer: Tracer | undefined) {
    this.#env = env
    this.#link = link
    this.#name = name
    this.#tracer = tracer
  }

  /**
   * Waiting publications that are no request of their own: the unsent ones, and all but one of each
   * batch.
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
      const all = span === undefined ? headers : { ...traceHeaders(span.context), ...headers }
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
    const { characters } = publication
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

  /** False: nothing was sent. */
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
