/**
 * The client's record of a subscription: what to request again after a reconnect, and which
 * messages were seen already.
 */
import { BoundedQueue, type Clock } from '../../base/index.ts'
import { encodeSubscribe, type Row, type SubscribeEncoder } from '../../wire/browser.ts'
import { type Moment, secondsSince } from '../elapsed-time.ts'
import { SeenIds } from './seen-ids.ts'

export interface Message {
  readonly topic: string
  readonly payload: unknown
  /** Publisher's clock, Unix seconds. */
  readonly timestamp: number
  readonly messageId: string
  readonly publisher: string
  readonly headers: Readonly<Record<string, unknown>>
}

/** One whose payload has a known type. */
export interface MessageOf<T> extends Message {
  readonly payload: T
}

export interface SubscribeOptions {
  /**
   * Also deliver messages of the last so many seconds. After a reconnect, the missed messages are
   * requested too.
   */
  readonly backlogSeconds?: number | undefined
  /**
   * Called once when the subscription ends without `unsubscribe`: the client ended, or the node
   * refused it after a reconnect.
   */
  readonly onLost?: ((cause: Error) => void) | undefined
  /**
   * Makes the subscription a member of its topics, which must have no wildcards. Watchers get this
   * value: any JSON of up to 1,024 bytes.
   */
  readonly presence?: unknown
}

/** A subscription as the parts of a client pass it on. */
export interface SubscriptionRequest extends SubscribeOptions {
  /** Makes its frame, on each connection. Default: a plain subscription. */
  readonly encode?: SubscribeEncoder
}

export interface Subscription {
  /** Its id at the node; each connection has a new one. */
  readonly id: string
  readonly patterns: readonly string[]
  unsubscribe(): Promise<void>
}

/** Message ids that a subscription remembers. */
const SEEN_MAX = 1000
/** After a reconnect, a replay reaches back this much further than the gap, since clocks differ. */
const BACKLOG_MARGIN_SECONDS = 5

export class SubscriptionRecord {
  /** Whether it is active on the present connection. */
  id = ''
  /** The node has accepted it once: from then on it is restored on every new connection. */
  acknowledged = false
  ended = false
  /** From then on messages may have been missed; undefined while none are. */
  missedSince: Moment | undefined
  readonly patterns: readonly string[]
  readonly encode: SubscribeEncoder
  readonly #subscribed: Moment
  /** From before the subscription; 0: no backlog is wanted at all. */
  readonly #backlogSeconds: number
  readonly #receive: (message: Message) => void
  readonly #onEnd: ((cause: Error) => void) | undefined
  readonly #seen = new SeenIds(SEEN_MAX)

  constructor(
    patterns: string | readonly string[],
    clock: Clock,
    backlogSeconds: number,
    receive: (message: Message) => void,
    onEnd?: (cause: Error) => void,
    encode: SubscribeEncoder = encodeSubscribe,
  ) {
    this.encode = encode
    this.patterns = typeof patterns === 'string' ? [patterns] : [...patterns]
    this.#subscribed = { wall: clock.wall(), monotonicMs: clock.monotonic() }
    this.#backlogSeconds = backlogSeconds
    this.#receive = receive
    this.#onEnd = onEnd
  }

  /** How many seconds of backlog to request now to get the missed messages. */
  backlogSeconds(clock: Clock): number {
    if (this.#backlogSeconds <= 0 || this.missedSince === undefined) return 0
    const missed = secondsSince(this.missedSince, clock) + BACKLOG_MARGIN_SECONDS
    return Math.min(missed, secondsSince(this.#subscribed, clock) + this.#backlogSeconds)
  }

  /**
   * Passes on a message as it came, unless it was seen before. Returns what the receiver returns,
   * throws what it throws.
   */
  accept(wire: Readonly<Record<string, unknown>>): unknown {
    const { message_id: messageId } = wire
    if (typeof messageId === 'string' && !this.#seen.add(messageId)) return undefined
    return this.#hand({
      topic: wire.topic as string,
      payload: wire.payload,
      timestamp: wire.timestamp as number,
      messageId: String(messageId),
      publisher: wire.publisher as string,
      headers: (wire.headers ?? {}) as Record<string, unknown>,
    })
  }

  /** The same for a message that the client has parsed already. */
  acceptMessage(message: Message): unknown {
    return this.#seen.add(message.messageId) ? this.#hand(message) : undefined
  }

  #hand(message: Message): unknown {
    return this.ended ? undefined : this.#receive(message)
  }

  /**
   * Ends it.
   * @param cause for the owner's callback, if the owner did not end it. Returns what that callback
   *   returns.
   */
  end(cause?: Error): unknown {
    this.ended = true
    return cause === undefined ? undefined : this.#onEnd?.(cause)
  }
}

/** The messages of a batch. Its first row has all members but the headers. */
export function messagesIn(rows: readonly Row[]): Message[] {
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

/** Messages waiting for one consumer; the oldest go first when there are too many. */
export function createInbox(capacity = 1000, onDrop?: (message: Message) => void) {
  const queue = new BoundedQueue<Message>(capacity, onDrop)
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
    /** The next message; undefined when it has ended. Rejects when it has ended with an error. */
    take(): Promise<Message | undefined> {
      const message = queue.shift()
      if (message !== undefined) return Promise.resolve(message)
      if (ended) return failure === undefined ? Promise.resolve(undefined) : Promise.reject(failure)
      return new Promise((resolve, reject) => {
        waiting = { resolve, reject }
      })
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
