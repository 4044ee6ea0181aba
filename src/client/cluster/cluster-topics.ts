/**
 * Subscriptions of a cluster client. One endpoint, their home, holds them all: the best one at the
 * time of the first subscription. They stay there as long as its connection lives, since moving
 * loses messages, and move together when it is lost.
 */
import type { Env, LogScope } from '../../base/index.ts'
import type { NodeClient } from '../client.ts'
import { type ClientClosedError, isPassing } from '../errors.ts'
import {
  type Message,
  type Subscription,
  SubscriptionRecord,
  type SubscriptionRequest,
} from '../topics/subscription.ts'

interface Home {
  readonly url: string
  readonly client: NodeClient
}

interface Held {
  readonly record: SubscriptionRecord
  /** The subscription at the home; undefined while the home does not have it. */
  subscription: Subscription | undefined
  /** End the subscriptions at earlier homes, which still deliver for a while. */
  readonly former: Set<() => void>
}

/** Pauses between attempts while no node can be reached, each between half and all of it. */
const RETRY_INITIAL_MS = 1_000
const RETRY_MAX_MS = 30_000
/**
 * How long a home that is left still delivers. By then every node sends to the new one, and what
 * was under way has arrived.
 */
const OVERLAP_MS = 5_000

export class ClusterTopics {
  readonly #env: Env
  readonly #log: LogScope
  /**
   * Connects to the best endpoint there is.
   * @throws NotConnectedError
   */
  readonly #connect: () => Promise<Home>
  readonly #subscriptions = new Set<Held>()
  #home: Home | undefined
  #finding: Promise<Home> | undefined
  #cancelRetry: (() => void) | undefined
  #retryMs = RETRY_INITIAL_MS
  #closed: ClientClosedError | undefined
  /** How many homes there were. */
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

  /** URL of the home, which is chosen first if there is none. */
  async home(): Promise<string> {
    const { url } = await this.#findHome()
    return url
  }

  async subscribe(
    patterns: string | readonly string[],
    receive: (message: Message) => void,
    { backlogSeconds = 0, encode, onLost }: SubscriptionRequest,
  ): Promise<Subscription> {
    const { clock } = this.#env
    const held: Held = {
      record: new SubscriptionRecord(patterns, clock, backlogSeconds, receive, onLost, encode),
      subscription: undefined,
      former: new Set(),
    }
    this.#subscriptions.add(held)
    try {
      await this.#subscribeAtHome(held, backlogSeconds)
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

  /** The connection of this client is gone. If it was the home's, the subscriptions move. */
  lost(client: NodeClient): void {
    if (this.#home?.client !== client) return
    this.#home = undefined
    for (const { record } of this.#subscriptions) record.missedSince ??= client.lastHeard
    if (this.#subscriptions.size > 0 && this.#closed === undefined)
      this.#findHome().catch(() => this.#retryLater())
  }

  /** Moves all subscriptions to a better endpoint, while the old one still delivers. */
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
      // If the connection was closing when it was chosen, its end was reported before this.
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

  /** If the home is lost meanwhile, the next one will do: no message has come through this one. */
  async #subscribeAtHome(held: Held, backlogSeconds: number): Promise<void> {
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
   * Subscribes at a new home. Repeats until the node accepts or refuses, or that home is lost too.
   */
  async #resubscribe(held: Held, { client }: Home): Promise<void> {
    const { record } = held
    while (!record.ended && this.#home?.client === client) {
      try {
        await this.#attach(held, client, record.backlogSeconds(this.#env.clock))
        return
      } catch (error) {
        if (record.ended || isPassing(error)) continue
        this.#log.error(`subscription to ${record.patterns.join(', ')} ended`, error)
        void this.#end(held, error as Error)
      }
    }
  }

  async #attach(held: Held, client: NodeClient, backlogSeconds: number): Promise<void> {
    const { record } = held
    const subscription = await client.addSubscription(
      record.patterns,
      (message) => record.acceptMessage(message) as undefined,
      { backlogSeconds, encode: record.encode },
    )
    if (record.ended) return subscription.unsubscribe()
    if (held.subscription !== undefined) this.#endLater(held, held.subscription)
    held.subscription = subscription
    record.acknowledged = true
    record.missedSince = undefined
  }

  /** Its connection may still live. What comes over both is given once. */
  #endLater({ former }: Held, subscription: Subscription): void {
    function end(): void {
      cancel()
      former.delete(end)
      subscription.unsubscribe().catch(() => {})
    }
    const cancel = this.#env.timers.after(OVERLAP_MS, end)
    former.add(end)
  }

  /** Ends a subscription that its owner wanted to keep. */
  async #end(held: Held, cause: Error): Promise<void> {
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
    const { random, timers } = this.#env
    const delayMs = this.#retryMs * (0.5 + 0.5 * random.next())
    this.#retryMs = Math.min(RETRY_MAX_MS, this.#retryMs * 2)
    this.#cancelRetry = timers.after(delayMs, () => {
      this.#cancelRetry = undefined
      this.#findHome().catch(() => this.#retryLater())
    })
  }
}
