/**
 * The stored messages of a durable queue. A message is written here before its sender gets a reply,
 * and stays until it is acknowledged. Only the first messages are also in memory. The backlog
 * fetches the others.
 */

import { type Outcome, readIntact } from '../../../../../core/storage/index.ts'
import type {
  Added,
  NewJob,
  NewMessage,
  TaggedRow,
  TakenMessage,
} from '../../../../storage/index.ts'
import {
  type DeadLetter,
  type QueueConfig,
  type QueueMessage,
  type Tags,
  TOMBSTONE_PREFIX,
  tagsIn,
  termsOf,
} from '../../../../wire/index.ts'
import { REPEAT_WINDOW_MS } from '../../../front/idempotent-sends.ts'
import { orderKeyIn } from '../../../front/key-options.ts'
import { messageIn, storedText } from '../../../front/message-format.ts'
import type { TaggedMessage } from '../../../front/message-operations.ts'
import type { LocalQueueState } from '../local-queue-state.ts'
import type { MessageLifecycle } from '../message-lifecycle.ts'
import { BLOCKED_MAX, type PendingMessages } from '../pending-messages.ts'
import { Backlog } from './backlog.ts'
import type { QueuePlace } from './journal.ts'
import { PagedPayloads } from './paged-payloads.ts'

/** The keys by which a message is recognised when it is sent again. */
export interface DuplicateKeys {
  /** The fingerprint of the message's content, and how long it is remembered. */
  readonly fingerprint?: { readonly text: string; readonly forMs: number } | undefined
  /** The idempotency key under which the sender may repeat the message. */
  readonly repeatKey?: string | undefined
  /** The message replaces the one with the same key. */
  readonly replaceKey?: string | undefined
  /**
   * Set when the queue is full. The message is then stored only if it replaces one with the same
   * key.
   */
  readonly mustReplace?: boolean
}

/**
 * The maximum number of pending messages that a durable queue keeps in memory. The others are only
 * in its store.
 */
const IN_MEMORY_MAX = 1_000
/** Messages longer than this are subject to the lower limit `LONG_IN_MEMORY_MAX`. */
const LONG_CHARACTERS = 100_000
const LONG_IN_MEMORY_MAX = 30
const PURGED_AT_ONCE = 1_000
/**
 * The prefix of a repeat key, which shares a table with fingerprints. Fingerprints are Base64, so
 * they cannot collide with it.
 */
const KEY_PREFIX = 'id\n'
/** The storage namespace for the repeat keys received from another node's queue, by queue. */
const KEYS = 'queue.sender_keys'
/** The storage namespace for the names of paused queues. */
export const PAUSED = 'queue.paused'
/** The storage namespace for the first configuration of each queue that has been reconfigured. */
export const FIRST_CONFIG = 'queue.first_config'

/**
 * Returns the repeat keys that a queue had when its node ended, however long ago that was. Call it
 * before the queue is opened, which removes those that have expired.
 */
export function lastRepeatKeys(
  queues: QueuePlace['storage']['now']['queues'],
  queue: string,
): Set<string> {
  const keys = queues.fingerprints(queue, 0).filter(({ text }) => text.startsWith(KEY_PREFIX))
  return new Set(keys.map(({ text }) => text.slice(KEY_PREFIX.length)))
}

export class MessageStore {
  readonly #state: LocalQueueState
  readonly #storage: QueuePlace['storage']
  readonly #nowMs: () => number
  readonly #pending: PendingMessages
  readonly #lifecycle: MessageLifecycle
  readonly #startedMs: number
  readonly backlog: Backlog
  readonly payloads: PagedPayloads
  /**
   * How many of the next fetched messages may have been delivered before the node started. That is
   * at most as many as the previous run had in memory.
   */
  #suspectsLeft: number
  /** The previous run may also have had this many blocked messages in memory. */
  #keyedSuspectsLeft: number
  #onFetched: ((message: QueueMessage) => void) | undefined

  constructor(
    state: LocalQueueState,
    place: QueuePlace,
    pending: PendingMessages,
    lifecycle: MessageLifecycle,
  ) {
    this.#state = state
    this.#storage = place.storage
    this.#nowMs = place.nowMs
    this.#pending = pending
    this.#lifecycle = lifecycle
    this.#startedMs = place.nowMs()
    this.#suspectsLeft = pending.fairShare
      ? place.messages
      : Math.min(place.messages, IN_MEMORY_MAX)
    this.#keyedSuspectsLeft = Math.min(place.messages - this.#suspectsLeft, BLOCKED_MAX)
    this.backlog = new Backlog(state, place, (...fetched) => this.#enqueue(...fetched))
    pending.parking = this.backlog
    this.payloads = new PagedPayloads(state, place.storage.queues, pending, this.backlog)
    const { log, name } = state
    const text = place.storage.now.keys.get(FIRST_CONFIG, name, 0)
    const first =
      text && readIntact(log, `the first options of queue ${name}`, () => JSON.parse(text))
    if (first) state.setFirstConfig(first as QueueConfig)
  }

  /**
   * Saves the current configuration as the one that the queue was created with, unless an earlier
   * one is already saved. Stored messages that list no options use its defaults.
   * @throws {StorageError} If the storage fails.
   */
  keepFirstConfig(): void {
    const { config, name } = this.#state
    const { keys } = this.#storage.now
    if (keys.get(FIRST_CONFIG, name, 0) === undefined)
      keys.put(FIRST_CONFIG, name, JSON.stringify(config), null)
  }

  /** Sets the listener for the messages that come from the store into memory. */
  onFetched(listener: (message: QueueMessage) => void): void {
    this.#onFetched = listener
  }

  /** @throws {StorageError} If the change cannot be stored. */
  setPaused(isPaused: boolean): void {
    if (isPaused) this.#storage.now.keys.put(PAUSED, this.#state.name, '', null)
    else this.#storage.now.keys.remove(PAUSED, this.#state.name)
  }

  /**
   * Stores a message, and resolves when it is durable. Rejects with `StorageError` if the write
   * fails.
   * @param job The record of a new job, which is stored in the same transaction.
   */
  async add(message: QueueMessage, keys: DuplicateKeys, job?: NewJob): Promise<Added> {
    const plain = this.#rowOf(message, keys)
    const row = job === undefined ? plain : { ...plain, job }
    return this.#noted(await this.#storage.queues.add(this.#state.name, row), row)
  }

  /** Like {@link add}, for a message that a consumer already has. It stays in memory. */
  async addDelivered(message: QueueMessage, keys: DuplicateKeys): Promise<Added> {
    const row = { ...this.#rowOf(message, keys), keep: true }
    return this.#noted(await this.#storage.queues.add(this.#state.name, row), row)
  }

  /** Like {@link add}, for several messages together. Each succeeds or fails individually. */
  async addAll(
    messages: readonly (readonly [QueueMessage, DuplicateKeys])[],
  ): Promise<readonly Outcome<Added>[]> {
    const rows = messages.map(([message, keys]) => this.#rowOf(message, keys))
    const outcomes = await this.#storage.queues.addAll(this.#state.name, rows)
    for (const [index, outcome] of outcomes.entries())
      if ('value' in outcome) this.#noted(outcome.value, rows[index] as NewMessage)
    return outcomes
  }

  /**
   * Called when a stored message has been loaded into memory. If that exceeds the memory limit,
   * which only a fair queue allows, its payload is paged out.
   */
  limitMemory({ message_id: id, payload }: QueueMessage): void {
    if (this.#pending.fairShare === undefined || this.#hasRoom(payload.text.length)) return
    const stored = this.#state.messages.get(id)
    if (stored !== undefined) this.payloads.pageOut(stored)
  }

  /**
   * Stores a dead letter from another queue. Rejects with `StorageError` if the write fails.
   * @returns The dead letter's number.
   */
  addDeadLetter(dead: DeadLetter): Promise<number> {
    const { message, ...letter } = dead
    const body = storedText(message, this.#state.storedDefaults)
    return this.#storage.queues.addLetter(this.#state.name, {
      body,
      letter: JSON.stringify(letter),
      sentMs: this.#nowMs(),
    })
  }

  /**
   * Turns a dead letter back into a message. Rejects with `StorageError` if the write fails.
   * @returns Undefined if the store no longer has the dead letter.
   */
  async redrive(id: number, message: QueueMessage): Promise<Added | undefined> {
    const place = this.#redrivenPlaceOf(message)
    const added = await this.#storage.queues.revive(this.#state.name, id, place)
    return added && this.#noted(added, place)
  }

  /** Loads the queue's stored state at startup, apart from its messages. */
  restore(): void {
    const { config, deadLetters, deduplication, gate, log, name, sends } = this.#state
    const { keys, queues } = this.#storage.now
    if (keys.get(PAUSED, name, 0) !== undefined) gate.stop('paused')
    sends.onForget(() => void this.#removeOldKeys())
    deadLetters.restore()
    const windowMs = config.deduplication_window_seconds * 1000
    for (const { endsMs, text } of queues.fingerprints(name, this.#nowMs())) {
      if (text.startsWith(KEY_PREFIX)) sends.accepted(text.slice(KEY_PREFIX.length))
      else if (text.startsWith(TOMBSTONE_PREFIX))
        this.#state.tombstones.add(text.slice(TOMBSTONE_PREFIX.length), endsMs - this.#nowMs())
      else deduplication.accepted(text, Math.min(endsMs - this.#nowMs(), windowMs))
    }
    for (const { key, value } of keys.list(KEYS, `${name}\n`, this.#nowMs())) {
      const found = readIntact(log, `entry ${key} of ${KEYS}`, () => JSON.parse(value) as string[])
      for (const each of found ?? []) sends.acceptedElsewhere(each)
    }
  }

  /**
   * Stores the repeat keys of messages that another queue had accepted. Rejects with `StorageError`
   * if the write fails.
   */
  addSenderKeys(keys: readonly string[]): Promise<void> {
    const key = `${this.#state.name}\n${this.#state.env.random.ulid()}`
    const endsMs = Math.ceil(this.#nowMs() + REPEAT_WINDOW_MS)
    return this.#storage.keys.put(KEYS, key, JSON.stringify(keys), endsMs)
  }

  /** Removes expired repeat keys. */
  async #removeOldKeys(): Promise<void> {
    const { queues } = this.#storage
    try {
      while ((await queues.removeFingerprints(this.#state.name, this.#nowMs())) > 0);
    } catch {
      // The next call removes them.
    }
  }

  /**
   * Removes the messages that are only in the store. Rejects with `StorageError` if they cannot be
   * read. The caller checks the journal, because a full file may take only all removals together.
   * @returns The number of removed messages.
   */
  async purge(): Promise<number> {
    const { queues } = this.#storage
    const { journal, name } = this.#state
    let removed = 0
    for (let isMore = true; isMore;) {
      // Take delayed messages too.
      const taken = await queues.take(name, PURGED_AT_ONCE, Number.MAX_SAFE_INTEGER)
      const ids = taken.messages.map(({ id }) => id)
      this.backlog.notePurged(ids.length)
      removed += ids.length
      isMore = ids.length > 0 && (taken.next !== null || taken.dueMs !== null)
      for (const id of ids) journal?.record(['remove', id])
      await journal?.settled()
    }
    return removed
  }

  /** Finds waiting messages by their tags, in memory or not. Rejects with `StorageError`. */
  async tagged(tags: Tags, max: number): Promise<TaggedMessage[]> {
    const found: TaggedMessage[] = []
    // The store does not know which messages are in flight, and its pages end at a size limit.
    for await (const page of this.taggedPages(tags, max)) {
      const wanted = page.filter(({ message }) => {
        const place = this.#state.messages.get(message.message_id)?.place
        return place !== 'in_flight' && place !== 'recording'
      })
      for (const one of wanted) found.push(one)
      if (found.length >= max || (page.length > 0 && wanted.length === page.length)) break
    }
    return found.slice(0, max)
  }

  async *taggedPages(tags: Tags, pageSize = 10_000): AsyncGenerator<TaggedMessage[]> {
    const { journal, name } = this.#state
    await journal?.flushed()
    for (let afterId = 0; ;) {
      const rows = await this.#storage.queues.tagged(name, termsOf(tags), pageSize, afterId)
      if (rows.length === 0) return
      yield this.#taggedIn(rows)
      afterId = (rows.at(-1) as TaggedRow).id
    }
  }

  #taggedIn(rows: readonly TaggedRow[]): TaggedMessage[] {
    const { env, log, messages, name } = this.#state
    return rows.flatMap(({ attempt, body, dueMs, id }) => {
      const message = readIntact(log, `message ${id} of queue ${name}`, () =>
        this.#messageIn(body, true),
      )
      if (message === undefined) return []
      const held = messages.get(message.message_id)
      const delayMs = dueMs === null ? 0 : dueMs - this.#nowMs()
      return {
        message,
        attempts: held?.attempt ?? attempt,
        readyAt: delayMs > 0 ? env.clock.wall() + delayMs / 1000 : null,
        row: id,
      }
    })
  }

  /** Loads a message from the backlog into memory. */
  #enqueue({ attempt, body, dueMs, id, rank, sentMs }: TakenMessage, isPinned: boolean): void {
    const { log, name } = this.#state
    // A corrupt message stays in the storage, and does not block the messages after it.
    const message = readIntact(log, `message ${id} of queue ${name}`, () =>
      this.#messageIn(body, sentMs < this.#startedMs),
    )
    if (message === undefined) return
    const ageSeconds = (this.#nowMs() - sentMs) / 1000
    const delaySeconds = dueMs === undefined ? 0 : Math.max(0, dueMs - this.#nowMs()) / 1000
    const wasInFlight = attempt > 0 && dueMs === undefined
    this.#lifecycle.restore(message, {
      id,
      rank,
      attempt,
      isSuspect: delaySeconds === 0 && this.#countAsSuspect(message),
      isPinned,
      wasInFlight,
      ageSeconds,
      delaySeconds,
    })
    this.#onFetched?.(message)
    this.limitMemory(message)
  }

  /**
   * Returns false if the previous run cannot have got as far as this message. Parked messages do
   * not count, because that run could read past them too.
   */
  #countAsSuspect({ options }: QueueMessage): boolean {
    if (this.#keyedSuspectsLeft > 0 && orderKeyIn(options) !== undefined) this.#keyedSuspectsLeft--
    else if (this.#suspectsLeft + this.backlog.parkedSuspects > 0) this.#suspectsLeft--
    else return false
    return true
  }

  /**
   * @param isOld Whether an earlier run wrote the message. The file may have changed since, so the
   *   payload is validated. Invalid JSON would leave a consumer waiting for a reply that it cannot
   *   parse.
   */
  #messageIn(body: string, isOld: boolean): QueueMessage {
    const message = messageIn(body, this.#state.storedDefaults)
    if (isOld) JSON.parse(message.payload.text)
    return message
  }

  #rowOf(message: QueueMessage, keys: DuplicateKeys): NewMessage {
    const body = storedText(message, this.#state.storedDefaults)
    const { delay_seconds: delay } = message.options
    return { body, ...this.#placeOf(message, delay, body.length, keys) }
  }

  #redrivenPlaceOf(message: QueueMessage): Omit<NewMessage, 'body'> {
    const place = this.#placeOf(message, 0, message.payload.text.length, {})
    const { replace_key: key } = message.options
    if (key === undefined) return place
    return { ...place, replaceable: { key, name: message.message_id, replacesNone: true } }
  }

  #placeOf(
    message: QueueMessage,
    delaySeconds: number,
    characters: number,
    { fingerprint, mustReplace = false, repeatKey, replaceKey }: DuplicateKeys,
  ): Omit<NewMessage, 'body'> {
    const sentMs = this.#nowMs()
    const plain = {
      rank: this.#state.flows?.assign(message) ?? message.options.priority,
      sentMs,
      dueMs: delaySeconds > 0 ? Math.ceil(sentMs + delaySeconds * 1000) : null,
      keep: this.#pending.fairShare !== undefined || this.#hasRoom(characters),
    }
    const tags = tagsIn(message.options.headers)
    const place = tags === undefined ? plain : { ...plain, terms: termsOf(tags) }
    if (fingerprint === undefined && repeatKey === undefined && replaceKey === undefined)
      return place
    const known = (text: string, forMs: number) => ({ text, endsMs: Math.ceil(sentMs + forMs) })
    return {
      ...place,
      fingerprint: fingerprint && known(fingerprint.text, fingerprint.forMs),
      repeatKey:
        repeatKey === undefined ? undefined : known(KEY_PREFIX + repeatKey, REPEAT_WINDOW_MS),
      replaceable:
        replaceKey === undefined
          ? undefined
          : {
              key: replaceKey,
              name: message.message_id,
              mustReplace,
              letters: this.#state.deadLetters.replacedBy(replaceKey).map(({ number }) => number),
            },
    }
  }

  #hasRoom(characters: number): boolean {
    return this.#pending.size < (characters > LONG_CHARACTERS ? LONG_IN_MEMORY_MAX : IN_MEMORY_MAX)
  }

  #noted(added: Added, { dueMs, rank }: Omit<NewMessage, 'body'>): Added {
    this.backlog.noteAdded(added, rank, dueMs)
    return added
  }
}
