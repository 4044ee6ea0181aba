/**
 * The subscriptions of a cluster client. They all use one endpoint, called their home, which is the
 * best endpoint at the time of the first subscription. They stay there as long as its connection
 * lasts, because moving loses messages. When the connection is lost, they move together.
 */
import type { Env, LogScope } from '../../../core/base/index.ts'
import {
  type ClientClosedError,
  isPassing,
  isTemporaryRefusal,
  OperationRefusedError,
} from '../../../core/client/errors.ts'
import { lendPosition, POSITION } from '../../../core/client/topics/backlog-position.ts'
import {
  type Message,
  type Subscription,
  SubscriptionRecord,
  type SubscriptionRequest,
} from '../../../core/client/topics/subscription.ts'
import type { NodeClient } from '../client.ts'

interface Home {
  readonly url: string
  readonly client: NodeClient
}

interface TrackedSubscription {
  readonly record: SubscriptionRecord
  /** The subscription on the home endpoint, or undefined until it has been established there. */
  subscription: Subscription | undefined
  /**
   * Callbacks that end the subscriptions on previous home endpoints, which keep delivering for a
   * while.
   */
  readonly former: Set<() => void>
}

/**
 * The delay between attempts while no node is reachable. Jitter makes each delay 50% to 100% of its
 * nominal value.
 */
const RETRY_INITIAL_MS = 1_000
const RETRY_MAX_MS = 30_000
/**
 * How long the previous home endpoint keeps delivering after a move. By then every node sends to
 * the new one, and the messages that were in flight have arrived.
 */
const OVERLAP_MS = 5_000

export class ClusterTopics {
  readonly #env: Env
  readonly #log: LogScope
  /**
   * Connects to the best available endpoint. Rejects with `NotConnectedError` if none is reachable.
   */
  readonly #connect: () => Promise<Home>
  readonly #subscriptions = new Set<TrackedSubscription>()
  #home: Home | undefined
  #finding: Promise<Home> | undefined
  #cancelRetry: (() => void) | undefined
  #retryMs = RETRY_INITIAL_MS
  #closed: ClientClosedError | undefined
  /** The number of times that a home endpoint has been chosen. */
  #homes = 0

  constructor(env: Env, connect: () => Promise<Home>) {
    this.#env = env
    this.#log = env.log.scope('client.pubsub')
    this.#connect = connect
  }

  get homeUrl(): string | undefined {
    return this.#home?.url
  }

  get size(): number {
    return this.#subscriptions.size
  }

  get moves(): number {
    return Math.max(0, this.#homes - 1)
  }

  /** Returns the URL of the home endpoint, choosing one first if necessary. */
  async home(): Promise<string> {
    const { url } = await this.#findHome()
    return url
  }

  async subscribe(
    patterns: string | readonly string[],
    receive: (message: Message) => void,
    options: SubscriptionRequest,
  ): Promise<Subscription> {
    const { clock } = this.#env
    const held: TrackedSubscription = {
      record: new SubscriptionRecord(patterns, clock, receive, options),
      subscription: undefined,
      former: new Set(),
    }
    this.#subscriptions.add(held)
    try {
      await this.#subscribeAtHome(held, options.backlogSeconds ?? 0)
    } catch (error) {
      this.#subscriptions.delete(held)
      throw error
    }
    return {
      get id() {
        return held.subscription?.id ?? ''
      },
      patterns: held.record.patterns,
      unsubscribe: async () => {
        held.record.end()
        this.#subscriptions.delete(held)
        for (const end of held.former) end()
        await held.subscription?.unsubscribe()
      },
    }
  }

  /**
   * Handles the loss of a connection. If it was the connection to the home endpoint, the
   * subscriptions move.
   */
  lost(client: NodeClient): void {
    if (this.#home?.client !== client) return
    this.#home = undefined
    for (const { record } of this.#subscriptions)
      record.interrupted(client.lastHeard, client.wasRefused)
    if (this.#subscriptions.size > 0 && this.#closed === undefined)
      this.#findHome().catch(() => this.#retryLater())
  }

  /** Moves all subscriptions to a better endpoint while the old one is still delivering. */
  leave(): void {
    if (this.#home !== undefined) this.lost(this.#home.client)
  }

  close(cause: ClientClosedError): void {
    this.#closed = cause
    this.#cancelRetry?.()
    this.#home = undefined
    for (const held of [...this.#subscriptions]) void this.#end(held, cause)
  }

  #findHome(): Promise<Home> {
    if (this.#closed !== undefined) return Promise.reject(this.#closed)
    if (this.#home !== undefined) return Promise.resolve(this.#home)
    this.#finding ??= this.#chooseHome()
    return this.#finding
  }

  async #chooseHome(): Promise<Home> {
    try {
      let found = await this.#connect()
      // A connection that was closing when it was chosen has already reported its loss, so `lost`
      // will not be called for it again. Choose another.
      while (found.client.state === 'closed' && this.#closed === undefined)
        found = await this.#connect()
      if (this.#closed !== undefined) throw this.#closed
      this.#home = found
      this.#homes++
      this.#retryMs = RETRY_INITIAL_MS
      this.#cancelRetry?.()
      this.#cancelRetry = undefined
      for (const held of this.#subscriptions)
        if (held.record.acknowledged) void this.#resubscribe(held, found)
      return found
    } finally {
      this.#finding = undefined
    }
  }

  /**
   * Subscribes on the home endpoint. If that is lost in the meantime, retrying on the next one is
   * safe, because no message has been delivered yet.
   */
  async #subscribeAtHome(held: TrackedSubscription, backlogSeconds: number): Promise<void> {
    for (;;) {
      const { client } = await this.#findHome()
      try {
        return await this.#attach(held, client, backlogSeconds)
      } catch (error) {
        if (this.#closed !== undefined || this.#home?.client === client) throw error
      }
    }
  }

  /**
   * Restores a subscription on a new home endpoint. Retries until the node accepts or refuses it,
   * or until that endpoint is lost too.
   */
  async #resubscribe(held: TrackedSubscription, home: Home): Promise<void> {
    const { client } = home
    const { record } = held
    while (!record.ended && this.#home?.client === client) {
      try {
        await this.#attach(held, client, record.backlogSeconds(this.#env.clock))
        return
      } catch (error) {
        if (record.ended || isPassing(error)) continue
        if (isTemporaryRefusal(error))
          return record.refusedForNow(this.#env, () => void this.#resubscribe(held, home))
        this.#log.error(`subscription to ${record.patterns.join(', ')} ended`, error)
        void this.#end(held, error as Error)
      }
    }
  }

  async #attach(
    held: TrackedSubscription,
    client: NodeClient,
    backlogSeconds: number,
  ): Promise<void> {
    const { record } = held
    const subscription = await client.addSubscription(
      record.patterns,
      (message) => record.acceptMessage(message) as undefined,
      {
        backlogSeconds,
        encode: record.encode,
        onGap: record.onGap,
        [POSITION]: lendPosition(record.position, () => this.#home?.client === client),
        // A lost connection is handled by moving. Only a node's decision ends the subscription.
        onLost: (cause) => {
          if (cause instanceof OperationRefusedError && !record.ended) void this.#end(held, cause)
        },
      },
    )
    if (record.ended) return subscription.unsubscribe()
    if (held.subscription !== undefined) this.#endLater(held, held.subscription)
    held.subscription = subscription
    record.restored()
  }

  /**
   * Ends the subscription on the previous home endpoint after the overlap period, since its
   * connection may still be open. A message that arrives over both connections is delivered once.
   */
  #endLater({ former }: TrackedSubscription, subscription: Subscription): void {
    function end(): void {
      cancel()
      former.delete(end)
      subscription.unsubscribe().catch(() => {})
    }
    const cancel = this.#env.timers.after(OVERLAP_MS, end)
    former.add(end)
  }

  /** Ends a subscription that the application did not unsubscribe from. */
  async #end(held: TrackedSubscription, cause: Error): Promise<void> {
    this.#subscriptions.delete(held)
    for (const end of held.former) end()
    try {
      await held.record.end(held.record.acknowledged ? cause : undefined)
    } catch (error) {
      this.#log.error('onLost failed', error)
    }
  }

  #retryLater(): void {
    if (this.#closed !== undefined || this.#cancelRetry !== undefined) return
    if (this.#subscriptions.size === 0) return
    const { onOnline, random, timers } = this.#env
    const delayMs = this.#retryMs * (0.5 + 0.5 * random.next())
    this.#retryMs = Math.min(RETRY_MAX_MS, this.#retryMs * 2)
    const retry = (): void => {
      this.#cancelRetry?.()
      this.#cancelRetry = undefined
      this.#findHome().catch(() => this.#retryLater())
    }
    const cancels = [timers.after(delayMs, retry), onOnline?.(retry)]
    const cancelBoth = (): void => {
      for (const cancel of cancels) cancel?.()
    }
    this.#cancelRetry = cancelBoth
  }
}
