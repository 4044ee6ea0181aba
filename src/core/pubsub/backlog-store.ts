/**
 * Persists the topic backlog across restarts, in a log in the node's storage.
 *
 * Messages published within a short interval are written together, so a publication itself costs
 * only one comparison. The log still holds messages that the backlog has dropped. When those make
 * up more than half of the log, it is compacted: the backlog is appended again, one part at a time,
 * and the older entries are trimmed. If the node stops during compaction, some messages are in the
 * log twice. Such duplicates are recognized by their `order` number.
 */
import {
  type Cancel,
  type Clock,
  copiedText,
  type Env,
  type LogScope,
  type Timers,
} from '../base/index.ts'
import type { StateStorage } from '../storage/index.ts'
import type { Message } from '../wire/index.ts'
import type { KeptMessage } from './backlog.ts'
import type { Exchange } from './exchange.ts'

const LOG = 'pubsub.backlog'
const WRITE_MS = 100
/** The delay before writing again after a failure. */
const RETRY_MS = 5_000
/**
 * The size limit of a log entry. It is small enough that other users of the storage do not wait
 * long.
 */
const CHARACTERS_MAX = 256 * 1024
const READ_AT_ONCE = 16
/** Below this length the log is never compacted. */
const COMPACTED_CHARACTERS_MIN = 4 * 1024 * 1024

/**
 * The metadata of a message. A log entry holds the heads of all its messages first, followed by
 * their texts.
 */
type Head = [
  order: number,
  arrivedUnixMs: number,
  characters: number,
  topic: string,
  timestamp: number,
  messageId: string,
  publisher: string,
  trace?: Message['trace'],
]

interface Batch {
  readonly text: string
  /** The `order` of the first message after this batch. */
  readonly next: number
  readonly isFull: boolean
}

export class BacklogStore {
  readonly #clock: Clock
  readonly #timers: Timers
  readonly #backlog: Exchange['backlog']
  readonly #logs: StateStorage['logs']
  readonly #log: LogScope
  /** The `order` of the first message that has not been written to the log. */
  #next = 0
  /** The size of the log, in characters. */
  #length = 0
  #isFailing = false
  #isClosed = false
  #isDiscarded = false
  #cancel: Cancel = () => {}
  #flushing: Promise<void> = Promise.resolve()

  constructor(
    { clock, log, timers }: Env,
    backlog: Exchange['backlog'],
    logs: StateStorage['logs'],
  ) {
    this.#clock = clock
    this.#timers = timers
    this.#backlog = backlog
    this.#logs = logs
    this.#log = log.scope('pubsub')
  }

  /** Fills the backlog with the messages stored by earlier runs, and starts storing new ones. */
  async restore(): Promise<void> {
    try {
      await this.#read()
    } catch (error) {
      this.#log.warn(`stored publications cannot be read, and are discarded: ${String(error)}`)
      await this.#logs.trim(LOG, Number.MAX_SAFE_INTEGER)
      this.#length = 0
      this.#next = 0
    }
    this.#backlog.whenAdded(() => this.#schedule())
  }

  /** Deletes the stored messages, and stores no more. The backlog in memory stays. */
  async discard(): Promise<void> {
    this.#isDiscarded = true
    this.#backlog.whenAdded(() => {})
    if (this.#length > 0) await this.#logs.trim(LOG, Number.MAX_SAFE_INTEGER)
  }

  /** Writes the remaining messages, and stops writing after that. */
  async close(): Promise<void> {
    this.#isClosed = true
    this.#cancel()
    await this.#flushing
    await this.#flush()
  }

  /** Returns the offset that converts monotonic time to Unix milliseconds. */
  #unixOffsetMs(): number {
    return this.#clock.wall() * 1000 - this.#clock.monotonic()
  }

  /**
   * Builds a log entry from the messages whose `order` is at least `start` and less than `end`, up
   * to the size limit of an entry.
   */
  #batchFrom(start: number, end = Number.POSITIVE_INFINITY): Batch | undefined {
    const offsetMs = this.#unixOffsetMs()
    const heads: Head[] = []
    let texts = ''
    for (const { arrivedMs, message, order } of this.#backlog.from(start)) {
      if (order >= end || texts.length >= CHARACTERS_MAX) break
      const { messageId, publisher, text, timestamp, topic, trace } = message
      const head: Head = [
        order,
        arrivedMs + offsetMs,
        text.length,
        topic,
        timestamp,
        messageId,
        publisher,
      ]
      if (trace !== undefined) head.push(trace)
      heads.push(head)
      texts += text
    }
    const last = heads.at(-1)
    return (
      last && {
        text: `${JSON.stringify(heads)}\n${texts}`,
        next: last[0] + 1,
        isFull: texts.length >= CHARACTERS_MAX,
      }
    )
  }

  async #append({ text }: Batch): Promise<void> {
    await this.#logs.write(LOG, { entries: [text] })
    this.#length += text.length
  }

  async #appendNew(): Promise<void> {
    for (
      let batch = this.#batchFrom(this.#next);
      batch !== undefined;
      batch = batch.isFull ? this.#batchFrom(this.#next) : undefined
    ) {
      await this.#append(batch)
      this.#next = batch.next
    }
  }

  async #compact(): Promise<void> {
    const end = this.#next
    const before = this.#length
    const { next: position } = await this.#logs.bounds(LOG)
    for (
      let batch = this.#batchFrom(0, end);
      batch !== undefined;
      batch = this.#batchFrom(batch.next, end)
    )
      await this.#append(batch)
    await this.#logs.trim(LOG, position)
    this.#length -= before
  }

  async #flush(): Promise<void> {
    if (this.#isDiscarded) return
    // Messages added from now on schedule the next flush.
    if (!this.#isClosed) this.#backlog.whenAdded(() => this.#schedule())
    try {
      await this.#appendNew()
      if (
        this.#length > COMPACTED_CHARACTERS_MIN &&
        this.#length > 2 * this.#backlog.snapshot().total_size_bytes
      )
        await this.#compact()
      this.#isFailing = false
    } catch (error) {
      if (!this.#isFailing)
        this.#log.warn(
          `publications cannot be stored for later subscribers; the node will retry: ${String(error)}`,
        )
      this.#isFailing = true
      if (this.#isClosed) return
      // Schedule the retry now, so that it happens even if nothing more is published.
      this.#cancel()
      this.#backlog.whenAdded(() => {})
      this.#schedule()
    }
  }

  #schedule(): void {
    this.#cancel = this.#timers.after(this.#isFailing ? RETRY_MS : WRITE_MS, () => {
      this.#flushing = this.#flushing.then(() => this.#flush())
    })
  }

  async #read(): Promise<void> {
    const offsetMs = this.#unixOffsetMs()
    const nowMs = this.#clock.monotonic()
    const bounds = await this.#logs.bounds(LOG)
    for (let position = bounds.first; position < bounds.next; position += READ_AT_ONCE) {
      for (const text of await this.#logs.read(LOG, position, READ_AT_ONCE)) {
        this.#length += text.length
        for (const { arrivedMs, message, order } of messagesIn(text)) {
          if (order < this.#next) continue
          this.#backlog.restore({
            message,
            order,
            arrivedMs: Math.min(nowMs, arrivedMs - offsetMs),
          })
          this.#next = order + 1
        }
      }
    }
  }
}

/** Decodes the messages of a log entry. Their arrival times are in Unix milliseconds. */
function* messagesIn(entry: string): Iterable<KeptMessage> {
  let at = entry.indexOf('\n') + 1
  for (const head of JSON.parse(entry.slice(0, at)) as Head[]) {
    const [order, arrivedMs, characters, topic, timestamp, messageId, publisher, trace] = head
    // Copy the text, because a slice would keep the whole entry in memory.
    const text = copiedText(entry.slice(at, at + characters))
    yield {
      order,
      arrivedMs,
      message: { topic, timestamp, messageId, publisher, text, ...(trace && { trace }) },
    }
    at += characters
  }
}
