/**
 * The subscriptions of a client at its node. They move to each new connection under new ids, since
 * the node may not have noticed yet that the old connection is gone.
 */
import { type Env, isThenable, type LogScope } from '../../base/index.ts'
import type { Connection } from '../../transport/browser.ts'
import { encodeUnsubscribe, offeringBatches, type Row } from '../../wire/browser.ts'
import type { Moment } from '../elapsed-time.ts'
import { isPassing, OperationRefusedError, RequestTimeoutError } from '../errors.ts'
import type { OwnerCallbacks } from '../owner-callbacks.ts'
import {
  type Message,
  messagesIn,
  type Subscription,
  SubscriptionRecord,
  type SubscriptionRequest,
} from './subscription.ts'

/** The connection of the client to its node. */
export interface SubscriptionLink {
  /** The present connection. */
  connection(): Connection | undefined
  /** Sends a frame and resolves with its acknowledgement; see `Kind` for the two kinds. */
  ask(u: string, text: string, kind: 'ack' | 'upkeep'): Promise<boolean>
  /** Sends a frame whose answer does not matter. */
  send(text: string): void
  readonly callbacks: OwnerCallbacks
}

/** As it was parsed: nothing of it is checked yet. */
interface NotificationFrame {
  readonly role?: unknown
  readonly subscription_id?: unknown
  readonly message?: unknown
  readonly rows?: unknown
}

export class NodeSubscriptions {
  readonly #env: Env
  readonly #log: LogScope
  readonly #link: SubscriptionLink
  /** The subscriber's name at the node. */
  readonly #subscriber: string
  /** By their ids on the present connection. */
  readonly #records = new Map<string, SubscriptionRecord>()
  #messagesReceived = 0

  constructor(env: Env, link: SubscriptionLink, subscriber: string) {
    this.#env = env
    this.#log = env.log.scope('client.pubsub')
    this.#link = link
    this.#subscriber = subscriber
  }

  get size(): number {
    return this.#records.size
  }

  get messagesReceived(): number {
    return this.#messagesReceived
  }

  /**
   * Passes the messages of a notification, or of a batch of them, to their subscriber. False: the
   * frame is invalid, or its subscription is gone.
   */
  notified({ message, role, rows, subscription_id: id }: NotificationFrame): boolean {
    const record = typeof id === 'string' ? this.#records.get(id) : undefined
    if (record === undefined) return false
    if (role === 'pubsub-notification') {
      if (typeof message !== 'object' || message === null) return false
      this.#deliver(record, record.accept, message as Record<string, unknown>)
      return true
    }
    if (!Array.isArray(rows) || !rows.every(Array.isArray)) return false
    for (const one of messagesIn(rows as unknown as Row[]))
      if (!record.ended) this.#deliver(record, record.acceptMessage, one)
    return true
  }

  /** @param accept a method of the record */
  #deliver<M>(record: SubscriptionRecord, accept: (message: M) => unknown, message: M): void {
    this.#messagesReceived++
    try {
      const outcome = accept.call(record, message)
      if (isThenable(outcome))
        outcome.then(undefined, (error: unknown) => this.#failed(record, error))
    } catch (error) {
      this.#failed(record, error)
    }
  }

  #failed({ patterns }: SubscriptionRecord, error: unknown): void {
    this.#link.callbacks.failed(`subscriber of ${patterns.join(', ')}`, error)
  }

  /** The active subscriptions. */
  list(): Subscription[] {
    return [...this.#records.values()]
      .filter(({ acknowledged }) => acknowledged)
      .map((record) => this.#handleOf(record))
  }

  async subscribe(
    patterns: string | readonly string[],
    receive: (message: Message) => void,
    { backlogSeconds = 0, encode, onLost }: SubscriptionRequest,
  ): Promise<Subscription> {
    const { clock } = this.#env
    const record = new SubscriptionRecord(patterns, clock, backlogSeconds, receive, onLost, encode)
    await this.#announce(record, 'ack', backlogSeconds)
    return this.#handleOf(record)
  }

  /** There is a new connection: subscribes again. */
  connected(): void {
    for (const record of [...this.#records.values()])
      if (record.acknowledged) void this.#resubscribe(record)
  }

  /** @param lastHeard up to then nothing was missed */
  disconnected(lastHeard: Moment): void {
    for (const record of this.#records.values()) record.missedSince ??= lastHeard
  }

  /** Ends all of them. */
  close(cause: Error): void {
    for (const record of this.#records.values()) this.#end(record, cause)
    this.#records.clear()
  }

  /**
   * Registers under a fresh id before the frame is sent: a node may replay messages before it
   * acknowledges.
   */
  async #announce(
    record: SubscriptionRecord,
    kind: 'ack' | 'upkeep',
    backlogSeconds: number,
  ): Promise<void> {
    const { clock, random } = this.#env
    const u = random.ulid()
    const subscriptionId = random.ulid()
    record.id = subscriptionId
    this.#records.set(subscriptionId, record)
    try {
      const text = record.encode(u, {
        subscriptionId,
        patterns: record.patterns,
        subscriber: this.#subscriber,
        createdAt: clock.wall(),
        getBacklog: backlogSeconds > 0,
        backlogSeconds: Math.ceil(backlogSeconds),
      })
      if (!(await this.#link.ask(u, offeringBatches(text), kind)))
        throw new OperationRefusedError(
          `the node refused the subscription to ${record.patterns.join(', ')}`,
        )
      record.acknowledged = true
      record.missedSince = undefined
      if (this.#log.debugOn)
        this.#log.debug(
          `subscribed id=${subscriptionId} patterns=${record.patterns.join(',')} backlog_seconds=${backlogSeconds}`,
        )
    } catch (error) {
      this.#records.delete(subscriptionId)
      // The node may have accepted the subscription all the same: remove it there.
      if (error instanceof RequestTimeoutError)
        this.#link.send(encodeUnsubscribe(random.ulid(), subscriptionId))
      throw error
    }
  }

  /**
   * Repeats until the node accepts or refuses, or the connection is lost; then the next connection
   * takes over.
   */
  async #resubscribe(record: SubscriptionRecord): Promise<void> {
    const current = this.#link.connection()
    while (!record.ended && this.#link.connection() === current) {
      this.#records.delete(record.id)
      try {
        await this.#announce(record, 'upkeep', record.backlogSeconds(this.#env.clock))
        return
      } catch (error) {
        if (record.ended) return
        if (isPassing(error)) this.#records.set(record.id, record)
        else {
          this.#log.error(`subscription to ${record.patterns.join(', ')} ended`, error)
          this.#end(record, error as Error)
        }
      }
    }
  }

  /**
   * Ends a subscription that its owner wanted to keep. If the node never accepted it, its promise
   * rejects instead.
   */
  #end(record: SubscriptionRecord, cause: Error): void {
    this.#link.callbacks.run('onLost', () => record.end(record.acknowledged ? cause : undefined))
  }

  async #unsubscribe(record: SubscriptionRecord): Promise<void> {
    record.end()
    if (!this.#records.delete(record.id) || this.#link.connection() === undefined) return
    if (this.#log.debugOn)
      this.#log.debug(`unsubscribed id=${record.id} patterns=${record.patterns.join(',')}`)
    const u = this.#env.random.ulid()
    try {
      await this.#link.ask(u, encodeUnsubscribe(u, record.id), 'upkeep')
    } catch (error) {
      // The node forgets subscriptions with their connection.
      if (error instanceof RequestTimeoutError || error instanceof OperationRefusedError)
        throw error
    }
  }

  #handleOf(record: SubscriptionRecord): Subscription {
    return {
      get id() {
        return record.id
      },
      patterns: record.patterns,
      unsubscribe: () => this.#unsubscribe(record),
    }
  }
}
