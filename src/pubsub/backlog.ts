/**
 * Recent messages, kept for subscribers that come later.
 *
 * It has three limits: messages per topic, age, and bytes over all topics. At each limit the oldest
 * message is dropped first; messages dropped for their number or bytes are counted. Age is measured
 * from arrival, since the clocks of publishers may be wrong.
 *
 * Every entry is in two doubly linked lists, one of all entries and one of its topic, both in order
 * of arrival. So an entry is removed in O(1) wherever it stands, and nothing refers to it
 * afterwards.
 */
import { type Clock, TopicTrie } from '../base/index.ts'
import type { Message, TopicPattern } from '../wire/index.ts'

export interface BacklogOptions {
  readonly messagesPerTopicMax: number
  readonly retentionSeconds: number
  /** Bytes of message text over all topics; 0 keeps nothing. */
  readonly bytesMax: number
}

export interface BacklogSnapshot {
  readonly total_messages: number
  readonly total_size_bytes: number
  readonly total_size_mb: number
  readonly active_topics: number
  /** Messages dropped because of a limit, not because of age. */
  readonly dropped_total: number
}

export interface KeptMessage {
  readonly message: Message
  /** Monotonic ms. */
  readonly arrivedMs: number
  /** Position in the order of arrival. */
  readonly order: number
}

interface Entry extends KeptMessage {
  readonly bytes: number
  readonly topic: Topic
  older: Entry | undefined
  newer: Entry | undefined
  olderInTopic: Entry | undefined
  newerInTopic: Entry | undefined
}

interface Topic {
  oldest: Entry | undefined
  newest: Entry | undefined
  count: number
}

/** What a kept message costs besides its text. */
const ENTRY_BYTES = 160
/** Expired messages are removed once in this many additions. */
const PURGE_EVERY = 64
/**
 * Length of the sample that shows whether the engine stores a long text with one byte for each
 * character or two.
 */
const SAMPLES = 1024

/**
 * The memory that a message occupies. The weight of a long one includes the texts that were read
 * from it. Its width is judged by a sample, since a look at all of its text would cost as much as
 * publishing it. The sample is cheap only because the text of a message is one piece (see
 * `encodeMessage`).
 */
function heldBytes({ messageId, publisher, text }: Message): number {
  const units = text.length
  if (units <= SAMPLES) return units + ENTRY_BYTES
  return (isWide(text) ? 2 * units : units) + messageId.length + publisher.length + ENTRY_BYTES
}

function isWide(text: string): boolean {
  const step = Math.ceil(text.length / SAMPLES)
  for (let i = 0; i < text.length; i += step) if (text.charCodeAt(i) > 255) return true
  return false
}

export class Backlog {
  readonly #clock: Clock
  readonly #options: BacklogOptions
  readonly #topics = new Map<string, Topic>()
  #oldest: Entry | undefined
  #newest: Entry | undefined
  #bytes = 0
  #count = 0
  #dropped = 0
  #additions = 0
  #onAdded: (() => void) | undefined

  constructor(clock: Clock, options: BacklogOptions) {
    this.#clock = clock
    this.#options = options
  }

  add(message: Message): void {
    this.#add(message, this.#clock.monotonic())
    if (this.#onAdded === undefined) return
    const call = this.#onAdded
    this.#onAdded = undefined
    call()
  }

  /**
   * Messages not older than `windowSeconds` on topics that any pattern matches: each once, in order
   * of arrival.
   */
  replay(patterns: readonly TopicPattern[], windowSeconds: number): Message[] {
    if (windowSeconds <= 0) return []
    const expiredMs =
      this.#clock.monotonic() - Math.min(windowSeconds, this.#options.retentionSeconds) * 1000
    const wildcards = new TopicTrie<true>()
    const exact = new Set<string>()
    for (const { pattern, exact: isExact } of patterns) {
      if (isExact) exact.add(pattern)
      else wildcards.add(pattern, true)
    }
    const found: Entry[] = []
    for (const [name, topic] of this.#topics) {
      if (!exact.has(name) && wildcards.match(name).length === 0) continue
      for (
        let entry = topic.newest;
        entry !== undefined && entry.arrivedMs >= expiredMs;
        entry = entry.olderInTopic
      )
        found.push(entry)
    }
    return found.sort((a, b) => a.order - b.order).map(({ message }) => message)
  }

  /**
   * Kept messages from a position on, in order of arrival, including expired ones that were not
   * removed yet.
   */
  *from(order: number): Iterable<KeptMessage> {
    let first = this.#newest
    while (first?.older !== undefined && first.older.order >= order) first = first.older
    for (let entry = first; entry !== undefined; entry = entry.newer)
      if (entry.order >= order) yield entry
  }

  /** Adds what an earlier run of the node kept, before anything else is added. */
  restore({ arrivedMs, message, order }: KeptMessage): void {
    this.#additions = order
    this.#add(message, arrivedMs)
  }

  /** Calls `call` when the next message is added, and not again. */
  whenAdded(call: () => void): void {
    this.#onAdded = call
  }

  snapshot(): BacklogSnapshot {
    return {
      total_messages: this.#count,
      total_size_bytes: this.#bytes,
      total_size_mb: this.#bytes / 1048576,
      active_topics: this.#topics.size,
      dropped_total: this.#dropped,
    }
  }

  #link(entry: Entry): void {
    const { topic } = entry
    if (this.#newest === undefined) this.#oldest = entry
    else this.#newest.newer = entry
    this.#newest = entry
    if (topic.newest === undefined) topic.oldest = entry
    else topic.newest.newerInTopic = entry
    topic.newest = entry
    topic.count++
    this.#bytes += entry.bytes
    this.#count++
  }

  #unlink(entry: Entry): void {
    const { topic, older, newer, olderInTopic, newerInTopic } = entry
    if (older === undefined) this.#oldest = newer
    else older.newer = newer
    if (newer === undefined) this.#newest = older
    else newer.older = older
    if (olderInTopic === undefined) topic.oldest = newerInTopic
    else olderInTopic.newerInTopic = newerInTopic
    if (newerInTopic === undefined) topic.newest = olderInTopic
    else newerInTopic.olderInTopic = olderInTopic
    // Until garbage collection reaches a removed entry, its references would keep its younger
    // neighbours alive.
    entry.newer = undefined
    entry.newerInTopic = undefined
    topic.count--
    if (topic.count === 0) this.#topics.delete(entry.message.topic)
    this.#bytes -= entry.bytes
    this.#count--
  }

  #purge(): void {
    const expiredMs = this.#clock.monotonic() - this.#options.retentionSeconds * 1000
    while (this.#oldest !== undefined && this.#oldest.arrivedMs < expiredMs)
      this.#unlink(this.#oldest)
  }

  #add(message: Message, arrivedMs: number): void {
    const size = heldBytes(message)
    if (size > this.#options.bytesMax) return
    let topic = this.#topics.get(message.topic)
    if (topic === undefined) {
      topic = { oldest: undefined, newest: undefined, count: 0 }
      this.#topics.set(message.topic, topic)
    }
    this.#link({
      message,
      bytes: size,
      arrivedMs,
      order: this.#additions++,
      topic,
      older: this.#newest,
      newer: undefined,
      olderInTopic: topic.newest,
      newerInTopic: undefined,
    })
    if (topic.count > this.#options.messagesPerTopicMax && topic.oldest !== undefined) {
      this.#dropped++
      this.#unlink(topic.oldest)
    }
    while (this.#bytes > this.#options.bytesMax && this.#oldest !== undefined) {
      this.#dropped++
      this.#unlink(this.#oldest)
    }
    if (this.#additions % PURGE_EVERY === 0) this.#purge()
  }
}
