/**
 * What a new subscription has missed is on other nodes, too: a message is kept where it was
 * published, and where it had a subscriber. So a node asks the others of its cluster for theirs. A
 * client that moves here from a node that has ended misses nothing.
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
  /** Linked nodes of this cluster that can be asked. */
  nodes(): readonly string[]
  /** Whether a linked node belongs to this cluster: others get only what they subscribe to. */
  isOfCluster(nodeId: string): boolean
  /** False: it was not sent. */
  send(nodeId: string, frame: OutboundFrame): boolean
  /** Of the messages that are collected at once; default {@link FOUND_CHARACTERS_MAX}. */
  readonly foundCharactersMax?: number
}

/** What was asked for one subscription. */
interface Question {
  /** Nodes that have not answered yet. */
  readonly waiting: Set<string>
  readonly found: Map<string, Message>
  characters: number
  finish(): void
}

/** Linked nodes answer within milliseconds. Live messages wait meanwhile. */
const ANSWER_MS = 1_000
/**
 * Subscriptions that wait for answers at once. Beyond it, a subscription gets what this node has.
 */
const QUESTIONS_MAX = 1_000
/** Of an answer; the newest messages count. */
const ANSWER_MESSAGES_MAX = 10_000
const ANSWER_CHARACTERS_MAX = 2 * 1024 * 1024
/** Many clients may subscribe again at the same moment. */
const FOUND_CHARACTERS_MAX = 64 * 1024 * 1024

export class SharedBacklog {
  readonly #deps: SharedBacklogDeps
  readonly #log: LogScope
  readonly #questions = new Map<string, Question>()
  #foundCharacters = 0

  constructor(deps: SharedBacklogDeps) {
    this.#deps = deps
    this.#log = deps.env.log.scope('pubsub')
  }

  /**
   * Messages that other nodes have for a subscription: each once, but perhaps also here. To be
   * called when they know of the subscription, or what is published in between is missed.
   * Undefined: there is nobody to ask.
   */
  ask({
    backlogSeconds,
    getBacklog,
    patterns,
  }: Subscription): Promise<readonly Message[]> | undefined {
    if (!getBacklog || backlogSeconds <= 0 || this.#questions.size >= QUESTIONS_MAX)
      return undefined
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
    const question: Question = {
      waiting,
      found: new Map(),
      characters: 0,
      finish: () => {
        cancel()
        this.#questions.delete(id)
        this.#foundCharacters -= question.characters
        resolve([...question.found.values()])
      },
    }
    cancel = env.timers.after(ANSWER_MS, question.finish)
    this.#questions.set(id, question)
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
    const question = this.#questions.get(id)
    if (question?.waiting.delete(from) !== true) return
    try {
      for (const text of messages) this.#keep(question, text)
    } finally {
      if (question.waiting.size === 0) question.finish()
    }
  }

  #keep(question: Question, text: string): void {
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
 * Adds messages of other nodes to what is known here, each once. Those of one publisher stay in
 * their order.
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
