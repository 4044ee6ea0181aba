/**
 * The subscriptions that a client has on its node. They are restored on each new connection under
 * new ids, because the node may not have noticed yet that the old connection is closed.
 */
import { isThenable, type LiteEnv, type LogScope } from '../../base/index.ts'
import type { Connection } from '../../transport/browser.ts'
import {
  type BacklogNotice,
  type BatchRow,
  encodeUnsubscribe,
  offeringBatches,
  withCursor,
} from '../../wire/browser.ts'
import type { Moment } from '../elapsed-time.ts'
import {
  isPassing,
  isTemporaryRefusal,
  OperationRefusedError,
  RequestTimeoutError,
} from '../errors.ts'
import type { OwnerCallbacks } from '../owner-callbacks.ts'
import {
  type Message,
  messagesIn,
  type Subscription,
  SubscriptionRecord,
  type SubscriptionRequest,
  warnOfGap,
} from './subscription.ts'

/** The connection of the client to its node. */
export interface SubscriptionLink {
  /** Returns the current connection, if there is one. */
  connection(): Connection | undefined
  /**
   * Sends a frame and resolves with its acknowledgement. See `Kind` for the difference between the
   * two kinds.
   */
  ask(u: string, text: string, kind: 'ack' | 'upkeep'): Promise<boolean>
  /** Sends a frame without waiting for its answer. */
  send(text: string): void
  readonly callbacks: OwnerCallbacks
}

/** A parsed notification frame that has not been validated yet. */
interface NotificationFrame {
  readonly role?: unknown
  readonly subscription_id?: unknown
  readonly message?: unknown
  readonly rows?: unknown
  readonly error?: unknown
  readonly temporary?: unknown
}

export class NodeSubscriptions {
  readonly #env: LiteEnv
  readonly #log: LogScope
  readonly #link: SubscriptionLink
  /** The name under which the node knows this subscriber. */
  readonly #subscriber: string
  /** The subscriptions, keyed by their ids on the current connection. */
  readonly #records = new Map<string, SubscriptionRecord>()
  #messagesReceived = 0

  constructor(env: LiteEnv, link: SubscriptionLink, subscriber: string) {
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
   * Passes the messages of a notification or a notification batch to their subscriber. Returns
   * false if the frame is invalid or its subscription no longer exists.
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
    for (const one of messagesIn(rows as unknown as BatchRow[]))
      if (!record.ended) this.#deliver(record, record.acceptMessage, one)
    return true
  }

  /** @param accept The method of `record` that takes the message. */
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

  /** Returns the active subscriptions. */
  list(): Subscription[] {
    return [...this.#records.values()]
      .filter(({ acknowledged }) => acknowledged)
      .map((record) => this.#handleOf(record))
  }

  async subscribe(
    patterns: string | readonly string[],
    receive: (message: Message) => void,
    options: SubscriptionRequest,
  ): Promise<Subscription> {
    const record = new SubscriptionRecord(patterns, this.#env.clock, receive, options)
    await this.#sendSubscribe(record, 'ack', options.backlogSeconds ?? 0)
    return this.#handleOf(record)
  }

  /** Restores the subscriptions on a new connection. */
  connected(): void {
    for (const record of [...this.#records.values()])
      if (record.acknowledged) void this.#resubscribe(record)
  }

  /** @param lastHeard The time up to which no message was missed. */
  disconnected(lastHeard: Moment, wasRefused: boolean): void {
    for (const record of this.#records.values()) record.interrupted(lastHeard, wasRefused)
  }

  /** Handles the node's notice that it has ended a subscription. */
  ended({ error, subscription_id: id, temporary }: NotificationFrame): void {
    const record = this.#records.get(id as string)
    if (record === undefined) return
    // The notice may directly follow the acknowledgement, whose promise has not continued yet.
    record.acknowledged = true
    if (temporary === true) return this.#retryLater(record, this.#link.connection())
    this.#records.delete(record.id)
    const patterns = record.patterns.join(', ')
    this.#end(record, new OperationRefusedError(`the subscription to ${patterns} ended: ${error}`))
  }

  /** Handles the node's notice about the backlog of a subscription. */
  noticed(frame: NotificationFrame): void {
    const record = this.#records.get(frame.subscription_id as string)
    if (record === undefined) return
    this.#link.callbacks.run('onGap', () => {
      const gap = record.position?.noticed(frame as BacklogNotice)
      return gap && (record.onGap ? record.onGap(gap) : warnOfGap(this.#log, record.patterns, gap))
    })
  }

  /** Ends all subscriptions. */
  close(cause: Error): void {
    for (const record of this.#records.values()) this.#end(record, cause)
    this.#records.clear()
  }

  /**
   * Sends a subscription to the node. It is registered under a new id before the frame is sent,
   * because a node may replay messages before it acknowledges.
   */
  async #sendSubscribe(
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
      if (
        !(await this.#link.ask(u, offeringBatches(withCursor(text, record.position?.cursor)), kind))
      )
        throw new OperationRefusedError(
          `the node refused the subscription to ${record.patterns.join(', ')}`,
        )
      record.restored()
      if (this.#log.debugOn)
        this.#log.debug(
          `subscribed id=${subscriptionId} patterns=${record.patterns.join(',')} backlog_seconds=${backlogSeconds}`,
        )
    } catch (error) {
      this.#records.delete(subscriptionId)
      // The node may have accepted the subscription despite the timeout, so remove it there.
      if (error instanceof RequestTimeoutError)
        this.#link.send(encodeUnsubscribe(random.ulid(), subscriptionId))
      throw error
    }
  }

  /**
   * Restores a subscription. Retries until the node accepts or refuses it. If the connection is
   * lost first, the next connection starts its own attempt.
   */
  async #resubscribe(record: SubscriptionRecord, current = this.#link.connection()): Promise<void> {
    while (!record.ended && this.#link.connection() === current) {
      this.#records.delete(record.id)
      try {
        await this.#sendSubscribe(record, 'upkeep', record.backlogSeconds(this.#env.clock))
        return
      } catch (error) {
        if (record.ended) return
        if (isTemporaryRefusal(error)) return this.#retryLater(record, current)
        if (isPassing(error)) this.#records.set(record.id, record)
        else {
          this.#log.error(`subscription to ${record.patterns.join(', ')} ended`, error)
          this.#end(record, error as Error)
        }
      }
    }
  }

  /** The record stays listed, so that a new connection restores it without waiting for this. */
  #retryLater(record: SubscriptionRecord, current: Connection | undefined): void {
    this.#records.set(record.id, record)
    record.refusedForNow(this.#env, () => current && void this.#resubscribe(record, current))
  }

  /**
   * Ends a subscription that the application did not unsubscribe from, and calls `onLost`. If the
   * node never accepted the subscription, the promise of `subscribe` rejects instead.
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
      // Connection errors are ignored, because the node drops subscriptions along with their
      // connection.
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
