/**
 * Routes topics to queues, so that their publications are enqueued. A route is an ordinary
 * subscription of this node. It is announced, so publications from other nodes arrive too. A queue
 * gets one copy of a message, however many of its routes match. Queues may share a pattern (see
 * route-sharing.ts).
 */
import {
  type Env,
  isThenable,
  type LogScope,
  TopicTrie,
  validatePattern,
} from '../../../core/base/index.ts'
import type { Exchange, Subscriber } from '../../../core/pubsub/index.ts'
import { logOncePer } from '../../../core/telemetry/index.ts'
import {
  errorLine,
  type Message,
  memberStarts,
  RawJson,
  type Subscription,
  valueText,
} from '../../../core/wire/index.ts'
import type { PostgresQueueStore } from '../../storage/index.ts'
import {
  type QueueMessageGuarantee,
  type QueueSendResult,
  type RouteShare,
  TAGS_HEADER,
} from '../../wire/index.ts'
import { andThen } from '../front/and-then.ts'
import type { MaybePromise, OutgoingMessage } from '../front/intake.ts'
import type { QueueObserver } from '../front/queue-state.ts'
import { sendResult } from '../front/send-result.ts'
import { publicationKey } from './publication-key.ts'
import { checkShare, QueueRouteError, RouteSharing, type SharingQueues } from './route-sharing.ts'

/** Lets nodes that share queues enqueue each publication only once. */
export interface PublicationSharing {
  /** Returns the id of the message that a publication becomes. It is the same on all nodes. */
  publicationId(publication: Message): string
  readonly choose: PostgresQueueStore['choose']
}

export interface TopicRoutesDeps extends SharingQueues {
  readonly env: Env
  readonly exchange: Pick<Exchange, 'subscribe' | 'unsubscribe'>
  /** Sends to a queue of this node. */
  send(queue: string, message: OutgoingMessage): MaybePromise<QueueSendResult>
  readonly observer?: Pick<QueueObserver, 'routed'> | undefined
  /** Called when the patterns of a queue have changed. */
  changed(queue: string): void
  /** Set only if several nodes serve the queues. */
  readonly sharing?: PublicationSharing | undefined
}

export interface TopicRoute {
  readonly pattern: string
  readonly guarantee: QueueMessageGuarantee
  /**
   * How the queue shares the pattern with other queues. If undefined, it gets every matching
   * publication.
   */
  readonly share: RouteShare | undefined
}

/** What one queue has made of a publication. */
export interface RouteOutcome {
  readonly queue: string
  /** It is undefined if a strategy has chosen another queue. It never rejects. */
  readonly result: MaybePromise<QueueSendResult | undefined>
}

const WARNING_INTERVAL_MS = 10_000

/** The routes to one queue. */
interface Routed {
  readonly subscriptionId: string
  /** The routes by pattern. */
  readonly routes: Map<string, TopicRoute>
  /** Finds the patterns that match a message's topic. */
  readonly trie: TopicTrie<string>
}

export class TopicRoutes {
  readonly #deps: TopicRoutesDeps
  readonly #log: LogScope
  readonly #byQueue = new Map<string, Routed>()
  /** Maps subscription ids to queue names. */
  readonly #queueOf = new Map<string, string>()
  readonly #sharing: RouteSharing
  readonly #outcomes = new WeakMap<Message, RouteOutcome[]>()
  readonly #warnings: ReturnType<typeof logOncePer>
  /** The one subscriber of the topic exchange that represents all queues of the node. */
  readonly #subscriber: Subscriber = {
    label: 'topic routes of queues',
    deliver: (message, subscription) => this.#deliver(message, subscription),
  }

  constructor(deps: TopicRoutesDeps) {
    const { env, sharing } = deps
    this.#deps = deps
    this.#log = env.log.scope('queue.manager')
    this.#warnings = logOncePer({ clock: env.clock, intervalMs: WARNING_INTERVAL_MS })
    this.#sharing = new RouteSharing(env.random, deps, sharing?.choose)
  }

  /**
   * @throws {QueueRouteError} If the route is invalid, or the exchange refuses the subscription.
   */
  add(queue: string, { guarantee, pattern, share }: TopicRoute): void {
    const verdict = validatePattern(pattern)
    if (!verdict.ok) throw new QueueRouteError(`Invalid topic pattern: ${verdict.message}`)
    if (share !== undefined) checkShare(share)
    const routed: Routed = this.#byQueue.get(queue) ?? {
      subscriptionId: this.#deps.env.random.ulid(),
      routes: new Map(),
      trie: new TopicTrie(),
    }
    const { routes, subscriptionId } = routed
    const known = routes.get(pattern)
    const isShared = share !== undefined && share.strategy !== 'fanout_all'
    routes.set(pattern, { pattern, guarantee, share: isShared ? share : undefined })
    try {
      this.#subscribe(queue, routed)
    } catch (error) {
      if (known === undefined) routes.delete(pattern)
      else routes.set(pattern, known)
      throw error
    }
    if (known === undefined) routed.trie.add(pattern, pattern)
    else this.#unshare(queue, known)
    if (isShared) this.#sharing.add(pattern, queue, share)
    this.#byQueue.set(queue, routed)
    this.#queueOf.set(subscriptionId, queue)
    if (known === undefined) this.#deps.changed(queue)
    this.#log.info(`topic routed pattern=${pattern} queue=${queue} guarantee=${guarantee}`)
  }

  remove(pattern: string, queue: string): boolean {
    const routed = this.#byQueue.get(queue)
    const route = routed?.routes.get(pattern)
    if (routed === undefined || route === undefined) return false
    routed.routes.delete(pattern)
    routed.trie.remove(pattern, pattern)
    this.#unshare(queue, route)
    if (routed.routes.size === 0) this.removeAll(queue)
    else {
      this.#subscribe(queue, routed)
      this.#deps.changed(queue)
    }
    return true
  }

  /** Removes all routes to a queue. */
  removeAll(queue: string): void {
    const routed = this.#byQueue.get(queue)
    if (routed === undefined) return
    for (const route of routed.routes.values()) this.#unshare(queue, route)
    this.#deps.exchange.unsubscribe(this.#subscriber, routed.subscriptionId)
    this.#queueOf.delete(routed.subscriptionId)
    this.#byQueue.delete(queue)
    this.#deps.changed(queue)
  }

  /** The routes to a queue. */
  of(queue: string): TopicRoute[] {
    return [...(this.#byQueue.get(queue)?.routes.values() ?? [])]
  }

  /** Returns undefined unless the exchange has delivered this publication to a route. */
  outcomesOf(message: Message): readonly RouteOutcome[] | undefined {
    return this.#byQueue.size === 0 ? undefined : this.#outcomes.get(message)
  }

  /** Offers a publication to the queues of its topic. One that has it already accepts it again. */
  enqueue(message: Message): RouteOutcome[] {
    return [...this.#byQueue]
      .filter(([, { trie }]) => trie.match(message.topic).length > 0)
      .map(([queue, routed]) => ({ queue, result: this.#offer(queue, routed, message) }))
  }

  /** The routes stay listed, because a stored queue has them again when its node is back. */
  close(): void {
    for (const { subscriptionId } of this.#byQueue.values())
      this.#deps.exchange.unsubscribe(this.#subscriber, subscriptionId)
  }

  /** Handles a publication on a topic that is routed to a queue. */
  #deliver(message: Message, { subscriptionId }: Subscription): void {
    const queue = this.#queueOf.get(subscriptionId)
    const routed = queue === undefined ? undefined : this.#byQueue.get(queue)
    if (queue === undefined || routed === undefined) return
    const result = this.#offer(queue, routed, message)
    this.#outcomes.getOrInsert(message, []).push({ queue, result })
  }

  #offer(queue: string, routed: Routed, message: Message): RouteOutcome['result'] {
    const id = this.#deps.sharing?.publicationId(message)
    const key = id ?? publicationKey(message)
    const failed = (error: unknown): QueueSendResult => {
      const result = sendResult(this.#deps.env.clock, id ?? message.messageId, errorLine(error))
      return this.#report(queue, message, result)
    }
    const send = (pattern: string | undefined): RouteOutcome['result'] => {
      if (pattern === undefined) return undefined
      const { headers, payload } = contentOf(message)
      const guarantee = routed.routes.get(pattern)?.guarantee
      const sent = { topic: message.topic, payload, guarantee, options: { headers } }
      const result = this.#deps.send(queue, { ...sent, id, repeatKey: key })
      return andThen(result, (stored) => this.#report(queue, message, stored))
    }
    try {
      const result = andThen(this.#patternFor(queue, routed, message.topic, key), send)
      return isThenable(result) ? Promise.resolve(result).catch(failed) : result
    } catch (error) {
      return failed(error)
    }
  }

  /**
   * @returns The pattern through which the queue gets the message, or undefined if another queue
   *   gets it.
   */
  #patternFor(
    queue: string,
    { routes, trie }: Routed,
    topic: string,
    id: string,
  ): string | undefined | Promise<string | undefined> {
    const patterns = trie.match(topic)
    const [first] = patterns
    if (first === undefined || routes.get(first)?.share === undefined) return first
    for (const [index, pattern] of patterns.entries()) {
      const share = routes.get(pattern)?.share
      const isChosen = share === undefined || this.#sharing.isChosen(pattern, queue, share, id)
      if (isThenable(isChosen)) return this.#firstAgreed(queue, routes, patterns.slice(index), id)
      if (isChosen) return pattern
    }
    return undefined
  }

  /** Like {@link #patternFor}, for the case in which several nodes choose together. */
  async #firstAgreed(
    queue: string,
    routes: Routed['routes'],
    patterns: readonly string[],
    id: string,
  ): Promise<string | undefined> {
    for (const pattern of patterns) {
      const share = routes.get(pattern)?.share
      if (share === undefined || (await this.#sharing.isChosen(pattern, queue, share, id)))
        return pattern
    }
    return undefined
  }

  #report(queue: string, message: Message, result: QueueSendResult): QueueSendResult {
    this.#deps.observer?.routed(queue, message, result)
    // A publisher that does not wait learns nothing. A queue logs its own lack of room.
    if (result.error_code === 'storage_failed' || result.error_code === 'send_failed')
      this.#warnings.log(queue, (more) =>
        this.#log.warn(
          `queue ${queue} could not store a publication of a routed topic: ${result.error_message}${more}`,
        ),
      )
    else if (!result.success && this.#log.debugOn)
      this.#log.debug(
        `publication not enqueued queue=${queue} topic=${message.topic} id=${message.messageId} reason=${result.error_message}`,
      )
    return result
  }

  #subscribe(queue: string, { routes, subscriptionId }: Routed): void {
    const outcome = this.#deps.exchange.subscribe(this.#subscriber, {
      subscriptionId,
      patterns: [...routes.keys()].map((pattern) => ({ pattern, exact: false })),
      subscriber: `queue ${queue}`,
      createdAt: this.#deps.env.clock.wall(),
      getBacklog: false,
      backlogSeconds: 0,
    })
    if (!outcome.ok) throw new QueueRouteError(`queue ${queue}: ${outcome.error}`)
  }

  #unshare(queue: string, { pattern, share }: TopicRoute): void {
    if (share !== undefined) this.#sharing.remove(pattern, queue, share)
  }
}

/**
 * Returns the payload as it was published, and the headers whose values are strings, since queue
 * headers must be strings. It drops tags, because the publisher may be one of the application's
 * users.
 */
function contentOf({ text }: Message): { payload: RawJson; headers: Record<string, string> } {
  // The message was validated when it entered the node.
  const fields = JSON.parse(text) as { readonly headers?: object }
  const at = memberStarts(text, 0).get('payload')
  const headers = Object.entries(fields.headers ?? {}).filter(
    (entry): entry is [string, string] => typeof entry[1] === 'string' && entry[0] !== TAGS_HEADER,
  )
  return {
    payload: new RawJson(at === undefined ? 'null' : valueText(text, at)),
    headers: Object.fromEntries(headers),
  }
}
