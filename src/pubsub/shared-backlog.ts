/**
 * Fetches the backlog for a new subscription from other nodes. A message is kept on the node where
 * it was published and on the nodes where it had a subscriber, so a node asks the other nodes of
 * its cluster for their backlogs. A client that moves here from a node that has stopped therefore
 * misses nothing.
 */
import type { Cancel, Env, LogScope } from '../base/index.ts'
import {
  type BacklogAnswer,
  type BacklogRequest,
  backlogFrame,
  errorLine,
  FrameError,
  type Message,
  type OutboundFrame,
  RawJson,
  readBacklogFrame,
  type Subscription,
} from '../wire/index.ts'
import type { Exchange } from './exchange.ts'
import { readMessage } from './forwarding.ts'

export interface SharedBacklogDeps {
  readonly env: Pick<Env, 'log' | 'random' | 'timers'>
  readonly exchange: Pick<Exchange, 'keptFor'>
  /** Returns the linked nodes of this cluster that can be asked for their backlog. */
  nodes(): readonly string[]
  /**
   * Returns whether a linked node belongs to this cluster. Nodes of other clusters get no backlog,
   * only the messages that they subscribe to.
   */
  isOfCluster(nodeId: string): boolean
  /** Returns false if the frame was not sent. */
  send(nodeId: string, frame: OutboundFrame): boolean
  /**
   * The size limit of all messages being collected at the same time. Defaults to
   * {@link FOUND_CHARACTERS_MAX}.
   */
  readonly foundCharactersMax?: number
}

/** A pending backlog request for one subscription. */
interface PendingRequest {
  /** The nodes that have not answered yet. */
  readonly waiting: Set<string>
  readonly found: Map<string, Message>
  characters: number
  finish(): void
}

/**
 * How long to wait for answers. Linked nodes answer within milliseconds, and live messages are held
 * back in the meantime.
 */
const ANSWER_MS = 1_000
/**
 * The maximum number of subscriptions waiting for answers at once. Beyond that, a subscription gets
 * only this node's backlog.
 */
const PENDING_MAX = 1_000
/** The limits of one answer. If they are reached, the newest messages are kept. */
const ANSWER_MESSAGES_MAX = 10_000
const ANSWER_CHARACTERS_MAX = 2 * 1024 * 1024
/** The total is limited because many clients may resubscribe at the same moment. */
const FOUND_CHARACTERS_MAX = 64 * 1024 * 1024

export class SharedBacklog {
  readonly #deps: SharedBacklogDeps
  readonly #log: LogScope
  readonly #pending = new Map<string, PendingRequest>()
  #foundCharacters = 0

  constructor(deps: SharedBacklogDeps) {
    this.#deps = deps
    this.#log = deps.env.log.scope('pubsub')
  }

  /**
   * Fetches the messages that other nodes have for a subscription. Each appears once, but may also
   * be in this node's backlog. Call this only once the other nodes know about the subscription, or
   * messages published in between are missed. Returns undefined if no node is asked.
   */
  ask({
    backlogSeconds,
    getBacklog,
    patterns,
  }: Subscription): Promise<readonly Message[]> | undefined {
    if (!getBacklog || backlogSeconds <= 0 || this.#pending.size >= PENDING_MAX) return undefined
    const { env, nodes, send } = this.#deps
    const id = env.random.ulid()
    const frame = backlogFrame({
      id,
      patterns: patterns.map(({ exact, pattern }) => ({ pattern, exact })),
      seconds: backlogSeconds,
    })
    const waiting = new Set(nodes().filter((node) => send(node, frame)))
    if (waiting.size === 0) return undefined
    const { promise, resolve } = Promise.withResolvers<readonly Message[]>()
    let cancel: Cancel = () => {}
    const question: PendingRequest = {
      waiting,
      found: new Map(),
      characters: 0,
      finish: () => {
        cancel()
        this.#pending.delete(id)
        this.#foundCharacters -= question.characters
        resolve([...question.found.values()])
      },
    }
    cancel = env.timers.after(ANSWER_MS, question.finish)
    this.#pending.set(id, question)
    return promise
  }

  receive(from: string, payload: unknown): void {
    try {
      const frame = readBacklogFrame(payload)
      if ('messages' in frame) this.#answered(from, frame)
      else if (this.#deps.isOfCluster(from))
        this.#deps.send(from, backlogFrame(this.#answerTo(frame)))
      else throw new FrameError('', 'is from another cluster, which gets no backlog')
    } catch (error) {
      this.#log.warn(`backlog frame skipped from=${from} reason=${errorLine(error)}`)
    }
  }

  #answerTo({ id, patterns, seconds }: BacklogRequest): BacklogAnswer {
    const texts: string[] = []
    let characters = 0
    for (const { text } of this.#deps.exchange.keptFor(patterns, seconds).reverse()) {
      characters += text.length
      if (characters > ANSWER_CHARACTERS_MAX || texts.length === ANSWER_MESSAGES_MAX) break
      texts.push(text)
    }
    return { id, messages: texts.reverse() }
  }

  #answered(from: string, { id, messages }: BacklogAnswer): void {
    const question = this.#pending.get(id)
    if (question?.waiting.delete(from) !== true) return
    try {
      for (const text of messages) this.#keep(question, text)
    } finally {
      if (question.waiting.size === 0) question.finish()
    }
  }

  #keep(question: PendingRequest, text: string): void {
    const { foundCharactersMax = FOUND_CHARACTERS_MAX } = this.#deps
    if (this.#foundCharacters + text.length > foundCharactersMax) return
    const { message } = readMessage(new RawJson(text))
    if (question.found.has(message.messageId)) return
    question.found.set(message.messageId, message)
    question.characters += text.length
    this.#foundCharacters += text.length
  }
}

/**
 * Merges the messages from other nodes into those known here, without duplicates. The messages of
 * one publisher stay in order.
 */
export function withMissed(
  known: readonly Message[],
  late: readonly Message[],
  others: readonly Message[],
): readonly Message[] {
  const ids = new Set([...known, ...late].map(({ messageId }) => messageId))
  const news = others.filter(({ messageId }) => !ids.has(messageId))
  return news.length === 0 ? known : [...known, ...news].sort((a, b) => a.timestamp - b.timestamp)
}
