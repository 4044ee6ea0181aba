/**
 * Keeps the backlog of topics over restarts, in a log of the node's storage.
 *
 * What is published within a moment is written together, so a publication costs one comparison. The
 * log still has what the backlog has dropped. When that is more than half of it, the backlog is
 * written again at its end, a part at a time, and what was before is given up. If the node ends
 * meanwhile, some messages are in the log twice; they are recognised by their order.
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
/** After a failure. */
const RETRY_MS = 5_000
/** Of an entry: small enough that nobody else waits long for the storage. */
const CHARACTERS_MAX = 256 * 1024
const READ_AT_ONCE = 16
/** Below this length the log is never compacted. */
const COMPACTED_CHARACTERS_MIN = 4 * 1024 * 1024

/** A message without its text, which stands behind all heads of an entry. */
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
  /** Order of the message after it. */
  readonly next: number
  readonly isFull: boolean
}

export class BacklogStore {
  readonly #clock: Clock
  readonly #timers: Timers
  readonly #backlog: Exchange['backlog']
  readonly #logs: StateStorage['logs']
  readonly #log: LogScope
  /** Order of the first message that is not in the log. */
  #next = 0
  /** Characters in the log. */
  #length = 0
  #isFailing = false
  #isClosed = false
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

  /** Fills the backlog with what earlier runs kept. From then on, keeps what is added. */
  async restore(): Promise<void> {
    try {
      await this.#read()
    } catch (error) {
      this.#log.warn(`stored publications can not be read and are given up: ${String(error)}`)
      await this.#logs.trim(LOG, Number.MAX_SAFE_INTEGER)
      this.#length = 0
      this.#next = 0
    }
    this.#backlog.whenAdded(() => this.#schedule())
  }

  /** Writes what is missing, and nothing after that. */
  async close(): Promise<void> {
    this.#isClosed = true
    this.#cancel()
    await this.#flushing
    await this.#flush()
  }

  /** What to add to monotonic time for Unix ms. */
  #unixOffsetMs(): number {
    return this.#clock.wall() * 1000 - this.#clock.monotonic()
  }

  /** Messages from one position to another, as many as an entry may have. */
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
    // What is added from now on is for the next time.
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
          `publications can not be stored for later subscribers, which is tried again: ${String(error)}`,
        )
      this.#isFailing = true
      if (this.#isClosed) return
      // Also when nothing more is published.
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

/** Their times of arrival are Unix ms. */
function* messagesIn(entry: string): Iterable<KeptMessage> {
  let at = entry.indexOf('\n') + 1
  for (const head of JSON.parse(entry.slice(0, at)) as Head[]) {
    const [order, arrivedMs, characters, topic, timestamp, messageId, publisher, trace] = head
    // A copy, or it would keep the whole entry in memory.
    const text = copiedText(entry.slice(at, at + characters))
    yield {
      order,
      arrivedMs,
      message: { topic, timestamp, messageId, publisher, text, ...(trace && { trace }) },
    }
    at += characters
  }
}
