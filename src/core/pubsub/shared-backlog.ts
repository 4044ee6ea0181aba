/**
 * Fetches the backlog for a new subscription from other nodes. A message is kept on the node where
 * it was published and on the nodes where it had a subscriber, so a node asks the other nodes of
 * its cluster for their backlogs. Each node also says what its answer may lack.
 */
import type { Cancel, Env, LogScope } from '../base/index.ts'
import {
  BACKLOG_SECONDS_MAX,
  type BacklogAnswer,
  type BacklogRequest,
  backlogFrame,
  errorLine,
  FrameError,
  type Message,
  RawJson,
  readBacklogFrame,
  type Subscription,
} from '../wire/index.ts'
import { reportedId } from './dropped-topics.ts'
import type { TopicExchange } from './exchange.ts'
import { readMessage } from './forwarding.ts'
import { LinkChecks, type LinkChecksDeps } from './link-checks.ts'

export interface SharedBacklogDeps extends LinkChecksDeps {
  readonly env: Pick<Env, 'clock' | 'log' | 'random' | 'timers'>
  readonly exchange: Pick<TopicExchange, 'keptFor' | 'lacks'>
  readonly retentionSeconds: number
  /** Returns the linked nodes of this cluster that can be asked for their backlog. */
  nodes(): readonly string[]
  /** Returns all other nodes of this cluster, whether they can be asked or not. */
  members(): readonly string[]
  /**
   * Returns whether a linked node belongs to this cluster. Nodes of other clusters get no backlog,
   * only the messages that they subscribe to.
   */
  isOfCluster(nodeId: string): boolean
  /**
   * The size limit of all messages being collected at the same time. Defaults to
   * {@link FOUND_CHARACTERS_MAX}.
   */
  readonly foundCharactersMax?: number
}

export type Losses = NonNullable<BacklogAnswer['losses']>

export interface OthersBacklog {
  readonly messages: readonly Message[]
  /** The losses of each other node, or undefined where they are unknown. */
  readonly losses: readonly (Losses | undefined)[]
}

/** A pending backlog request for one subscription. */
interface PendingRequest {
  /** The nodes that have not answered yet. */
  readonly waiting: Set<string>
  readonly found: Map<string, Message>
  readonly losses: Map<string, Losses | undefined>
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
  /** Identifies this run of the node. */
  readonly instance: string
  readonly links: LinkChecks
  readonly #deps: SharedBacklogDeps
  readonly #log: LogScope
  readonly #pending = new Map<string, PendingRequest>()
  #foundCharacters = 0
  /** When a link within the cluster was last missing, in monotonic milliseconds. */
  #lostLinkMs = Number.NEGATIVE_INFINITY
  /** Once a link has broken, any new link may be the end of a partition. */
  #hasLinkBroken = false

  constructor(deps: SharedBacklogDeps) {
    this.#deps = deps
    this.links = new LinkChecks(deps)
    this.#log = deps.env.log.scope('pubsub')
    this.instance = deps.env.random.ulid()
  }

  /**
   * Notes a change of a link within the cluster. Publications do not cross a link before it is made
   * or after it has broken. A node that says goodbye has sent them all, and only its backlog is
   * lost.
   */
  linkChanged(change: 'made' | 'broken' | 'goodbye'): void {
    this.#hasLinkBroken ||= change === 'broken'
    if (change !== 'made' || this.#hasLinkBroken)
      this.#lostLinkMs = this.#deps.env.clock.monotonic()
    if (change !== 'goodbye') this.links.report('node_changed')
  }

  /** Returns what this node's own backlog may lack. */
  losses(patterns: Subscription['patterns'], askedSeconds: number): Losses {
    const { env, exchange, retentionSeconds } = this.#deps
    // A subscriber that asks for the whole backlog does not miss what would have expired anyway.
    const seconds = askedSeconds === BACKLOG_SECONDS_MAX ? retentionSeconds : askedSeconds
    const { dropped, hasRestarted } = exchange.lacks(patterns, seconds)
    const hasLostLink = env.clock.monotonic() - this.#lostLinkMs <= seconds * 1000
    return { instance: this.instance, dropped, lost_node: hasRestarted || hasLostLink }
  }

  /** Returns the outcome for a subscription for which no node is asked. */
  unasked(): OthersBacklog {
    return { messages: [], losses: this.#deps.members().map(() => undefined) }
  }

  /**
   * Fetches the messages that other nodes have for a subscription. Each appears once, but may also
   * be in this node's backlog. Call this only once the other nodes know about the subscription, or
   * messages published in between are missed. Returns undefined if no node is asked.
   */
  ask({ backlogSeconds, getBacklog, patterns }: Subscription): Promise<OthersBacklog> | undefined {
    if (!getBacklog || backlogSeconds <= 0 || this.#pending.size >= PENDING_MAX) return undefined
    const { env, members, nodes, send } = this.#deps
    const id = env.random.ulid()
    const frame = backlogFrame({
      id,
      patterns: patterns.map(({ exact, pattern }) => ({ pattern, exact })),
      seconds: backlogSeconds,
    })
    const waiting = new Set(nodes().filter((node) => send(node, frame)))
    if (waiting.size === 0) return undefined
    const { promise, resolve } = Promise.withResolvers<OthersBacklog>()
    let cancel: Cancel = () => {}
    const question: PendingRequest = {
      waiting,
      found: new Map(),
      losses: new Map([...members(), ...waiting].map((node) => [node, undefined])),
      characters: 0,
      finish: () => {
        cancel()
        this.#pending.delete(id)
        this.#foundCharacters -= question.characters
        resolve({ messages: [...question.found.values()], losses: [...question.losses.values()] })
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
      else if (!this.#deps.isOfCluster(from))
        throw new FrameError('', 'is from another cluster, which gets no backlog')
      else if ('check' in frame) this.links.receive(from, frame)
      else this.#deps.send(from, backlogFrame(this.#answerTo(frame)))
    } catch (error) {
      this.#log.warn(`backlog frame skipped from=${from} reason=${errorLine(error)}`)
    }
  }

  #answerTo({ id, patterns, seconds }: BacklogRequest): BacklogAnswer {
    const texts: string[] = []
    let characters = 0
    const kept = this.#deps.exchange.keptFor(patterns, seconds).reverse()
    for (const { text } of kept) {
      characters += text.length
      if (characters > ANSWER_CHARACTERS_MAX || texts.length === ANSWER_MESSAGES_MAX) break
      texts.push(text)
    }
    const messages = texts.reverse()
    const losses = this.losses(patterns, seconds)
    const omitted = kept[messages.length]
    if (omitted !== undefined) losses.dropped.push(reportedId(omitted.messageId))
    return { id, messages, losses }
  }

  #answered(from: string, { id, losses, messages }: BacklogAnswer): void {
    const question = this.#pending.get(id)
    if (question?.waiting.delete(from) !== true) return
    try {
      if (messages.every((text) => this.#keep(question, text))) question.losses.set(from, losses)
    } finally {
      if (question.waiting.size === 0) question.finish()
    }
  }

  /** Returns false if there is no room for the message. */
  #keep(question: PendingRequest, text: string): boolean {
    const { foundCharactersMax = FOUND_CHARACTERS_MAX } = this.#deps
    if (this.#foundCharacters + text.length > foundCharactersMax) return false
    const { message } = readMessage(new RawJson(text))
    if (question.found.has(message.messageId)) return true
    question.found.set(message.messageId, message)
    question.characters += text.length
    this.#foundCharacters += text.length
    return true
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
