/**
 * Keeps recent messages for subscribers that arrive later.
 *
 * The backlog has three limits: messages per topic, age, and total bytes across all topics. At each
 * limit the oldest message is dropped first. Messages dropped because of the count or byte limit
 * are counted. Age is measured from arrival, because the clocks of publishers may be wrong.
 *
 * Every entry is in two doubly linked lists, one of all entries and one for its topic, both in
 * order of arrival. So any entry can be removed in O(1), and nothing refers to it afterwards.
 */
import { type Clock, TopicTrie } from '../base/index.ts'
import type { Message, TopicPattern } from '../wire/index.ts'
import { DroppedTopics, type LastDrop, reportedId, UNKNOWN_ID } from './dropped-topics.ts'

export interface BacklogOptions {
  readonly messagesPerTopicMax: number
  readonly retentionSeconds: number
  /** The maximum bytes of message text across all topics. With 0, nothing is kept. */
  readonly bytesMax: number
}

export interface BacklogSnapshot {
  readonly total_messages: number
  readonly total_size_bytes: number
  readonly total_size_mb: number
  readonly active_topics: number
  /**
   * The number of messages dropped because of the count or byte limit. Expired messages are not
   * included.
   */
  readonly dropped_total: number
}

export interface KeptMessage {
  readonly message: Message
  /** When the message arrived, in monotonic milliseconds. */
  readonly arrivedMs: number
  /** The message's sequence number, in order of arrival. */
  readonly order: number
}

export interface Lacks {
  /** The id of the newest dropped message of each topic. */
  readonly dropped: string[]
  readonly hasRestarted: boolean
}

interface Entry extends KeptMessage {
  readonly bytes: number
  readonly topic: Topic
  older: Entry | undefined
  newer: Entry | undefined
  olderInTopic: Entry | undefined
  newerInTopic: Entry | undefined
}

interface Topic extends LastDrop {
  oldest: Entry | undefined
  newest: Entry | undefined
  count: number
}

/** The memory overhead of a kept message, in addition to its text. */
const ENTRY_BYTES = 160
/** Expired messages are removed once every this many additions. */
const PURGE_EVERY = 64
const DROPPED_IDS_MAX = 100
/**
 * The number of characters sampled to estimate whether the JavaScript engine stores a long text
 * with one or two bytes per character.
 */
const SAMPLES = 1024

/**
 * Estimates the memory that a message occupies. For a long message this includes the strings that
 * were read from it. The bytes per character are estimated from a sample, because scanning the
 * whole text would cost as much as publishing it. Sampling is cheap only because the text of a
 * message is one flat string (see `encodeMessage`).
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

/** Returns the topics that match any of the patterns. */
function matching<T>(
  topics: ReadonlyMap<string, T>,
  patterns: readonly TopicPattern[],
): [string, T][] {
  const wildcards = new TopicTrie<true>()
  const exact = new Set<string>()
  for (const { pattern, exact: isExact } of patterns) {
    if (isExact) exact.add(pattern)
    else wildcards.add(pattern, true)
  }
  const found: [string, T][] = []
  for (const name of exact.size === patterns.length ? exact : topics.keys()) {
    const topic = exact.has(name) || wildcards.match(name).length > 0 ? topics.get(name) : undefined
    if (topic !== undefined) found.push([name, topic])
  }
  return found
}

export class Backlog {
  readonly #clock: Clock
  readonly #options: BacklogOptions
  readonly #topics = new Map<string, Topic>()
  readonly #droppedTopics = new DroppedTopics()
  /** When the messages of an earlier run were restored. What that run has lost is not known. */
  #restoredMs = Number.NEGATIVE_INFINITY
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
   * Returns the messages from the last `windowSeconds` whose topics match any of the patterns. Each
   * is returned once, in order of arrival.
   */
  replay(patterns: readonly TopicPattern[], windowSeconds: number): Message[] {
    if (windowSeconds <= 0) return []
    const expiredMs =
      this.#clock.monotonic() - Math.min(windowSeconds, this.#options.retentionSeconds) * 1000
    const found: Entry[] = []
    for (const [, topic] of matching(this.#topics, patterns)) {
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
   * Returns what a replay with the same arguments lacks.
   * @param isHidden Says which topics to leave out.
   */
  lacks(
    patterns: readonly TopicPattern[],
    windowSeconds: number,
    isHidden: (topic: string) => boolean,
  ): Lacks {
    this.#purge()
    const fromMs = this.#clock.monotonic() - windowSeconds * 1000
    const { forgottenMs, topics } = this.#droppedTopics
    const ids = [...matching(this.#topics, patterns), ...matching(topics, patterns)]
      .filter(([name, { droppedMs }]) => droppedMs >= fromMs && !isHidden(name))
      .map(([, { droppedId }]) => droppedId)
    return {
      dropped: forgottenMs >= fromMs || ids.length > DROPPED_IDS_MAX ? [UNKNOWN_ID] : ids,
      hasRestarted: this.#restoredMs >= fromMs,
    }
  }

  /**
   * Yields the kept messages from sequence number `order` onwards, in order of arrival. Expired
   * messages that have not been removed yet are included.
   */
  *from(order: number): Iterable<KeptMessage> {
    let first = this.#newest
    while (first?.older !== undefined && first.older.order >= order) first = first.older
    for (let entry = first; entry !== undefined; entry = entry.newer)
      if (entry.order >= order) yield entry
  }

  /**
   * Adds a message that an earlier run of the node kept. This must be called before any new message
   * is added.
   */
  restore({ arrivedMs, message, order }: KeptMessage): void {
    this.#additions = order
    this.#restoredMs = this.#clock.monotonic()
    this.#add(message, arrivedMs)
  }

  /** Registers a callback that runs once, when the next message is added. */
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
    // Clear the links, or the removed entry would keep its newer neighbours alive until it is
    // garbage collected.
    entry.newer = undefined
    entry.newerInTopic = undefined
    topic.count--
    topic.droppedId = reportedId(entry.message.messageId)
    topic.droppedMs = entry.arrivedMs
    if (topic.count === 0) {
      this.#topics.delete(entry.message.topic)
      this.#droppedTopics.add(entry.message.topic, topic)
    }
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
    if (size > this.#options.bytesMax) {
      this.#droppedTopics.add(message.topic, {
        droppedId: reportedId(message.messageId),
        droppedMs: arrivedMs,
      })
      return
    }
    let topic = this.#topics.get(message.topic)
    if (topic === undefined) {
      topic = {
        oldest: undefined,
        newest: undefined,
        count: 0,
        droppedId: UNKNOWN_ID,
        droppedMs: Number.NEGATIVE_INFINITY,
      }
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
