/**
 * The client's record of a subscription: what to request again after a reconnect, and which
 * messages it has already seen.
 */
import {
  BoundedQueue,
  type Cancel,
  type Clock,
  type LiteEnv,
  type LogScope,
} from '../../base/index.ts'
import { backoffMs } from '../../transport/browser.ts'
import {
  type BatchRow,
  encodeSubscribe,
  type Gap,
  type SubscribeEncoder,
} from '../../wire/browser.ts'
import { type Moment, secondsSince } from '../elapsed-time.ts'
import { BacklogPosition, POSITION, type Position } from './backlog-position.ts'

export interface Message {
  readonly topic: string
  readonly payload: unknown
  /** When the message was published, in Unix seconds by the publisher's clock. */
  readonly timestamp: number
  readonly messageId: string
  readonly publisher: string
  readonly headers: Readonly<Record<string, unknown>>
}

/** A message whose payload has a known type. */
export interface MessageOf<T> extends Message {
  readonly payload: T
}

export interface SubscribeOptions {
  /**
   * Also delivers the messages published within this many seconds before subscribing. With this
   * option, the messages missed during a reconnect are requested too.
   */
  readonly backlogSeconds?: number | undefined
  /**
   * Called whenever a subscription with `backlogSeconds` may have missed messages. The subscription
   * goes on. Without this option, the client logs a warning.
   */
  readonly onGap?: ((gap: Gap) => void) | undefined
  /**
   * Called once if the subscription ends without `unsubscribe`, either because the client was
   * closed or because the node ended the subscription or refused it after a reconnect. After a
   * temporary refusal, the client keeps trying instead.
   */
  readonly onLost?: ((cause: Error) => void) | undefined
  /**
   * Makes the subscription a presence member of its topics, which must not contain wildcards.
   * Watchers receive this value, which can be any JSON of up to 1,024 bytes.
   */
  readonly presence?: unknown
}

/** The options of a subscription as they are passed around inside the client. */
export interface SubscriptionRequest extends SubscribeOptions {
  /**
   * Builds the subscribe frame for each connection. Defaults to the frame of a plain subscription.
   */
  readonly encode?: SubscribeEncoder
  readonly [POSITION]?: Position
}

export interface Subscription {
  /** The id of the subscription on the node. It changes with each new connection. */
  readonly id: string
  readonly patterns: readonly string[]
  unsubscribe(): Promise<void>
}

/**
 * After a reconnect, the replay reaches this much further back than the gap, to allow for clock
 * skew.
 */
const BACKLOG_MARGIN_SECONDS = 5

export class SubscriptionRecord {
  /** The id of the subscription on the current connection. */
  id = ''
  /**
   * Whether a node has ever accepted the subscription. From then on it is restored on every new
   * connection.
   */
  acknowledged = false
  ended = false
  /** The time from which messages may have been missed, or undefined while there is no gap. */
  #missedSince: Moment | undefined
  /**
   * Whether a node's refusal has caused the gap. It is then filled even without a backlog option.
   */
  #isGapOfLogin = false
  /** The number of temporary refusals since a node last accepted the subscription. */
  #refusals = 0
  #cancelRetry: Cancel | undefined
  readonly patterns: readonly string[]
  readonly encode: SubscribeEncoder
  /** Undefined if the subscriber wants no backlog. */
  readonly position: Position | undefined
  readonly onGap: SubscribeOptions['onGap']
  readonly #subscribed: Moment
  /**
   * How much backlog from before the subscription was requested. With 0, no backlog is requested
   * after reconnects either.
   */
  readonly #backlogSeconds: number
  readonly #receive: (message: Message) => void
  readonly #onEnd: ((cause: Error) => void) | undefined
  readonly #seen: BacklogPosition['seen']

  constructor(
    patterns: string | readonly string[],
    clock: Clock,
    receive: (message: Message) => void,
    {
      backlogSeconds = 0,
      encode = encodeSubscribe,
      onGap,
      onLost,
      [POSITION]: position,
    }: SubscriptionRequest,
  ) {
    const own = new BacklogPosition()
    this.#seen = own.seen
    this.position = backlogSeconds > 0 ? (position ?? own) : undefined
    this.onGap = onGap
    this.encode = encode
    this.patterns = typeof patterns === 'string' ? [patterns] : [...patterns]
    this.#subscribed = { wall: clock.wall(), monotonicMs: clock.monotonic() }
    this.#backlogSeconds = backlogSeconds
    this.#receive = receive
    this.#onEnd = onLost
  }

  /** @param lastHeard The time up to which no message was missed. */
  interrupted(lastHeard: Moment, wasRefused: boolean): void {
    this.#missedSince ??= lastHeard
    this.#isGapOfLogin ||= wasRefused
  }

  /** Notes a temporary refusal, and calls `retry` after a back-off unless the subscription ends. */
  refusedForNow({ clock, random, timers }: LiteEnv, retry: () => void): void {
    this.interrupted({ wall: clock.wall(), monotonicMs: clock.monotonic() }, true)
    this.#cancelRetry?.()
    this.#cancelRetry = timers.after(backoffMs(++this.#refusals, random.next()), retry)
  }

  /** Called whenever a node has accepted the subscription. */
  restored(): void {
    this.acknowledged = true
    this.#missedSince = undefined
    this.#isGapOfLogin = false
    this.#refusals = 0
  }

  /**
   * Returns how many seconds of backlog to request now in order to get the missed messages. The
   * replay never begins before the subscription. The node counts back from the arrival of the
   * request, so it may leave out the subscription's first moments, for as long as the request took.
   */
  backlogSeconds(clock: Clock): number {
    if (this.#missedSince === undefined || (this.#backlogSeconds <= 0 && !this.#isGapOfLogin))
      return 0
    const missed = secondsSince(this.#missedSince, clock) + BACKLOG_MARGIN_SECONDS
    return Math.min(missed, secondsSince(this.#subscribed, clock) + this.#backlogSeconds)
  }

  /**
   * Passes a message in wire format to the subscriber's callback, unless it is a duplicate. Returns
   * the callback's result and lets its errors propagate.
   */
  accept(wire: Readonly<Record<string, unknown>>): unknown {
    const { message_id: messageId } = wire
    if (typeof messageId === 'string' && !this.#seen.add(messageId)) return undefined
    return this.#deliver({
      topic: wire.topic as string,
      payload: wire.payload,
      timestamp: wire.timestamp as number,
      messageId: String(messageId),
      publisher: wire.publisher as string,
      headers: (wire.headers ?? {}) as Record<string, unknown>,
    })
  }

  /** Like `accept`, for a message that the client has already parsed. */
  acceptMessage(message: Message): unknown {
    return this.#seen.add(message.messageId) ? this.#deliver(message) : undefined
  }

  #deliver(message: Message): unknown {
    return this.ended ? undefined : this.#receive(message)
  }

  /**
   * Ends the subscription.
   * @param cause The error for the application's `onLost` callback. Omit it if the application
   *   ended the subscription itself.
   * @returns The result of that callback.
   */
  end(cause?: Error): unknown {
    this.ended = true
    this.#cancelRetry?.()
    return cause === undefined ? undefined : this.#onEnd?.(cause)
  }
}

/** Logs a gap for a subscriber that has no `onGap`. */
export function warnOfGap(
  log: LogScope,
  patterns: string | readonly string[],
  { message }: Gap,
): void {
  log.warn(
    `the subscription to ${patterns} may have missed messages: ${message}; handle this with onGap`,
  )
}

/**
 * Decodes the messages of a batch. The first row has every field except possibly the headers. Later
 * rows inherit an omitted timestamp, topic or publisher from the previous row.
 */
export function messagesIn(rows: readonly BatchRow[]): Message[] {
  const messages: Message[] = []
  let timestamp = 0
  let topic = ''
  let publisher = ''
  for (const row of rows) {
    timestamp = row[2] ?? timestamp
    topic = row[3] ?? topic
    publisher = row[4] ?? publisher
    const headers = row[5] ?? {}
    messages.push({ topic, payload: row[1], timestamp, messageId: row[0], publisher, headers })
  }
  return messages
}

export type Inbox = ReturnType<typeof createInbox>

/**
 * Creates a buffer of messages for one reader. When it is full, the oldest messages are dropped.
 */
export function createInbox(capacity = 1000, onDrop?: (message: Message) => void) {
  let hasOverflowed = false
  const queue = new BoundedQueue<Message>(capacity, (message) => {
    hasOverflowed = true
    onDrop?.(message)
  })
  let waiting:
    | { resolve(message: Message | undefined): void; reject(error: Error): void }
    | undefined
  let ended = false
  let failure: Error | undefined
  return {
    put(message: Message): void {
      if (waiting === undefined) queue.push(message)
      else waiting.resolve(message)
      waiting = undefined
    },
    /**
     * Resolves with the next message, or with undefined once the inbox has ended. Rejects if it
     * ended with an error.
     */
    take(): Promise<Message | undefined> {
      const message = queue.shift()
      if (message !== undefined) return Promise.resolve(message)
      if (ended) return failure === undefined ? Promise.resolve(undefined) : Promise.reject(failure)
      return new Promise((resolve, reject) => {
        waiting = { resolve, reject }
      })
    },
    /** Returns whether messages were dropped since the previous call. */
    takeOverflow(): boolean {
      const had = hasOverflowed
      hasOverflowed = false
      return had
    },
    end(error?: Error): void {
      if (ended) return
      ended = true
      failure = error
      if (error === undefined) waiting?.resolve(undefined)
      else waiting?.reject(error)
      waiting = undefined
    },
  }
}
