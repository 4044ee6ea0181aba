/**
 * Stores queues in SQLite. Handing out a message is not written to disk. Instead, each queue
 * remembers, per rank, the range of ids that the store still holds. Most messages are kept by the
 * node as soon as they are sent, and cost only one insert and one delete.
 */

import type { DatabaseSync } from 'node:sqlite'
import { nothingToReplace, queueEnded } from '../../../core/storage/errors.ts'
import { prepared } from '../../../core/storage/sqlite/database.ts'
import { TOMBSTONE_PREFIX } from '../../wire/index.ts'
import { firstIdOf, idAfter, sentMsOf } from '../message-id.ts'
import {
  type Added,
  changesFor,
  type Fingerprint,
  type IndexedLetter,
  type LetterKeys,
  type LetterQuery,
  type MessagePosition,
  type NewLetter,
  type NewMessage,
  ORDER_KEY_TEXTS,
  type ParkedMessage,
  type PreviousMessage,
  type QueueChange,
  type QueueStore,
  type Replaceable,
  type StoredLetter,
  type StoredQueue,
  type TaggedRow,
  type Taken,
  type TakenMessage,
  type Unparked,
} from '../queue-store.ts'
import { SqliteJobTables } from './job-tables.ts'
import { LetterIndex } from './letter-index.ts'
import { MessageTags } from './message-tags.ts'
import { ParkedIndex } from './parked-index.ts'
import { ReplaceKeys } from './replace-keys.ts'
import { storedMs } from './stored-ms.ts'

interface Served {
  readonly number: number
  /** The range of messages that the store still holds, for each rank that has any. */
  readonly unread: Map<number, Unread>
  /** The number of fingerprints added since their size limit was last checked. */
  unchecked: number
  /**
   * The ids of the messages that were in flight or awaited a retry when the file was opened, as
   * JSON.
   */
  readonly interrupted?: string | undefined
}

/**
 * The id range of messages that the node has not taken yet. `afterId` is exclusive and `lastId` is
 * inclusive.
 */
interface Unread {
  readonly afterId: number
  readonly lastId: number
}

type BegunRow = Omit<TakenMessage, 'dueMs' | 'sentMs'> & { readonly due: number | null }

const REMOVED_AT_ONCE = 1_000
/**
 * The number of rows in one multi-row insert. Each row costs a third less than in a statement of
 * its own.
 */
const ROWS_AT_ONCE = 16
/** Separates the keys that share one row. It is the Unicode record separator character. */
const SEPARATOR = '\u001e'
/**
 * The maximum total length of a queue's fingerprints. Above this limit, the oldest ones are removed
 * before they expire.
 */
const FINGERPRINT_CHARACTERS_MAX = 10_000_000
/** Tombstones last for days, so they would crowd out the others. Only their age limits them. */
const IS_NO_TOMBSTONE = `text NOT GLOB '${TOMBSTONE_PREFIX}*'`
const FINGERPRINTS_UNCHECKED_MAX = 50_000
const FINGERPRINTS_REMOVED_AT_ONCE = 10_000
/** The limit on the total length of the message bodies returned by one call. */
const CHARACTERS_MAX = 4 * 2 ** 20

const STATEMENTS = {
  queues:
    'SELECT number, name, config, (SELECT count(*) FROM message WHERE queue = number) AS messages FROM queue WHERE name IS NOT NULL ORDER BY number',
  define:
    'INSERT INTO queue (name, config) VALUES (?, ?) ON CONFLICT (name) DO UPDATE SET config = excluded.config RETURNING number',
  drop: 'UPDATE queue SET name = NULL WHERE number = ?',
  ended: 'SELECT number FROM queue WHERE name IS NULL LIMIT 1',
  forget: 'DELETE FROM queue WHERE number = ?',
  add: 'INSERT INTO message (id, queue, rank, body) VALUES (?, ?, ?, ?)',
  addRows: `INSERT INTO message (id, queue, rank, body) VALUES ${Array(ROWS_AT_ONCE).fill('(?, ?, ?, ?)').join(', ')}`,
  remove: 'DELETE FROM message WHERE id >= ? AND id <= ?',
  removeDeliveries: 'DELETE FROM delivery WHERE id >= ? AND id <= ?',
  body: 'SELECT body FROM message WHERE id = ? AND queue = ?',
  extract: 'DELETE FROM message WHERE id = ? RETURNING body',
  note: 'INSERT INTO delivery (id, queue, attempt, due, is_taken) VALUES (?, ?, ?, ?, ?) ON CONFLICT (id) DO UPDATE SET attempt = excluded.attempt, due = excluded.due, is_taken = excluded.is_taken',
  due: 'SELECT id, rank, attempt, body, due AS dueMs FROM delivery JOIN message USING (id) WHERE delivery.queue = ? AND due <= ? AND is_taken = 0 ORDER BY due LIMIT ?',
  nextDue:
    'SELECT min(due) AS due FROM delivery WHERE queue = ? AND is_taken = 0 AND due IS NOT NULL',
  delayed: `SELECT count(*) AS messages FROM (
    SELECT 1 FROM delivery WHERE queue = ? AND is_taken = 0 AND due > ? LIMIT ?)`,
  hold: 'UPDATE delivery SET is_taken = 1 WHERE id = ?',
  next: `SELECT message.id, rank, ifnull(attempt, 0) AS attempt, body FROM message LEFT JOIN delivery USING (id)
   WHERE message.queue = ? AND rank = ? AND message.id > ? AND message.id <= ? AND ifnull(is_taken = 0 AND due IS NULL, 1)
   ORDER BY message.id`,
  begun: 'SELECT queue, json_group_array(id) AS ids FROM delivery WHERE attempt > 0 GROUP BY queue',
  untaken: `SELECT id, rank, attempt, body, due FROM delivery CROSS JOIN message USING (id)
   WHERE id IN (SELECT value FROM json_each(?)) AND is_taken = 0
   AND (due IS NULL OR ${ORDER_KEY_TEXTS.map((text) => `instr(body, '${text}')`).join(' OR ')})
   ORDER BY rank DESC, id`,
  missing: `SELECT value FROM json_each(?)
   WHERE NOT EXISTS (SELECT 1 FROM message WHERE message.id = value)`,
  old: `SELECT id FROM message WHERE queue = ? AND rank = ? AND id > ? AND id <= ? AND id < ?
   AND NOT EXISTS (SELECT 1 FROM delivery WHERE delivery.id = message.id AND is_taken = 1)
   ORDER BY id LIMIT ?`,
  bury: 'INSERT INTO letter (id, queue, death, letter, body) VALUES (?, ?, ?, ?, ?)',
  exhume: 'DELETE FROM letter WHERE id = ? RETURNING body',
  putPair: 'INSERT OR REPLACE INTO pair (namespace, key, value, expires) VALUES (?, ?, ?, NULL)',
  removePair: 'DELETE FROM pair WHERE namespace = ? AND key = ?',
  addFingerprint: 'INSERT OR IGNORE INTO fingerprint (queue, ends, text) VALUES (?, ?, ?)',
  dropFingerprints:
    'DELETE FROM fingerprint WHERE queue = ? AND text IN (SELECT value FROM json_each(?))',
  pruneFingerprints: 'DELETE FROM fingerprint WHERE queue = ? AND ends <= ?',
  removeFingerprints: `DELETE FROM fingerprint WHERE queue = ?1 AND (ends, text) IN (
     SELECT ends, text FROM fingerprint WHERE queue = ?1 AND ends <= ?2 ORDER BY ends, text LIMIT ${FINGERPRINTS_REMOVED_AT_ONCE})`,
  trimFingerprints: `DELETE FROM fingerprint WHERE queue = ? AND ends <= ? AND ${IS_NO_TOMBSTONE}`,
  lastOfTooMany: `SELECT max(ends) AS ends FROM (SELECT ends, sum(length(text)) OVER (ORDER BY ends DESC) AS characters FROM fingerprint
     WHERE queue = ? AND ${IS_NO_TOMBSTONE})
   WHERE characters > ${FINGERPRINT_CHARACTERS_MAX}`,
  fingerprints: 'SELECT text, ends AS endsMs FROM fingerprint WHERE queue = ? ORDER BY ends',
}

/**
 * The SQLite implementation of the queue store.
 * @param onRollback Registers a step that undoes an in-memory change if the current transaction
 *   fails.
 */
export class SqliteQueueTables implements QueueStore {
  readonly jobs: SqliteJobTables
  readonly #onRollback: (undo: () => void) => void
  readonly #sql
  readonly #leftovers
  readonly #replaceKeys: ReplaceKeys
  readonly #parked: ParkedIndex
  readonly #tags: MessageTags
  readonly #letters: LetterIndex
  readonly #served = new Map<string, Served>()
  #lastId = 0
  #hasEnded

  constructor(db: DatabaseSync, onRollback: (undo: () => void) => void) {
    this.#onRollback = onRollback
    this.#sql = prepared(db, STATEMENTS)
    this.#replaceKeys = new ReplaceKeys(db)
    this.#parked = new ParkedIndex(db)
    this.#tags = new MessageTags(db, onRollback)
    this.#letters = new LetterIndex(db)
    this.jobs = new SqliteJobTables(
      db,
      (queue) => this.#served.get(queue)?.number ?? null,
      onRollback,
    )
    const tables = ['message', 'delivery', 'letter', 'replaceable', 'parked', 'message_tag']
    this.#leftovers = tables.map((table) =>
      db.prepare(
        `DELETE FROM ${table} WHERE id IN (SELECT id FROM ${table} WHERE queue = ? LIMIT ${REMOVED_AT_ONCE})`,
      ),
    )
    this.#hasEnded = this.#sql.ended.get() !== undefined
    db.exec(
      'UPDATE delivery SET is_taken = 0 WHERE is_taken = 1; DELETE FROM delivery WHERE id NOT IN (SELECT id FROM message)',
    )
    for (const used of [
      'max(id) AS id FROM message',
      'max(id) AS id FROM letter',
      'max(death) AS id FROM letter',
    ]) {
      const { id } = db.prepare(`SELECT ${used}`).get() as { id: number | null }
      this.#lastId = Math.max(this.#lastId, id ?? 0)
    }
    // No index finds these rows, so one scan serves all queues.
    const begun = new Map(this.#sql.begun.all().map(({ ids, queue }) => [queue, String(ids)]))
    for (const { name, number } of this.#sql.queues.all() as unknown as (StoredQueue & {
      number: number
    })[]) {
      this.#served.set(name, {
        number,
        unread: allUnreadRanges(db, number),
        unchecked: 0,
        interrupted: begun.get(number),
      })
    }
  }

  queues(): readonly StoredQueue[] {
    return (this.#sql.queues.all() as unknown as StoredQueue[]).map(
      ({ config, messages, name }) => ({
        name,
        config,
        messages,
      }),
    )
  }

  latestMs(): number {
    return sentMsOf(this.#lastId)
  }

  define(queue: string, config: string): void {
    const { number } = this.#sql.define.get(queue, config) as { number: number }
    if (this.#served.has(queue)) return
    this.#served.set(queue, { number, unread: new Map(), unchecked: 0 })
    this.#onRollback(() => this.#served.delete(queue))
  }

  drop(queue: string): void {
    const of = this.#find(queue)
    this.#sql.drop.run(of.number)
    this.#served.delete(queue)
    this.#hasEnded = true
    this.#onRollback(() => this.#served.set(queue, of))
  }

  add(queue: string, message: NewMessage): Added {
    return this.#add(queue, message.body, message)
  }

  /**
   * Has the same effect as calling {@link QueueStore.add} for each message in turn. The messages
   * must not set `mustReplace`.
   */
  addAll(queue: string, messages: readonly NewMessage[]): Added[] {
    const of = this.#find(queue)
    const ids = messages.map(({ sentMs }) => this.#nextId(sentMs))
    const left = messages.length % ROWS_AT_ONCE
    const rows = messages.map(
      ({ body, rank }, index) => [ids[index] as number, of.number, rank, body] as const,
    )
    for (const row of rows.slice(0, left)) this.#sql.add.run(...row)
    for (let at = left; at < rows.length; at += ROWS_AT_ONCE)
      this.#sql.addRows.run(...rows.slice(at, at + ROWS_AT_ONCE).flat())
    this.#addKeys(of, messages)
    return messages.map((message, index) =>
      this.#placeAndReplace(of, ids[index] as number, message),
    )
  }

  take(queue: string, max: number, nowMs: number): Taken {
    const of = this.#served.get(queue)
    if (of === undefined) return { messages: [], next: null, dueMs: null }
    // Delayed messages get at most half of the batch. Otherwise long-overdue messages would hold up
    // more urgent ones.
    const dueMax = of.unread.size > 0 ? Math.ceil(max / 2) : max
    const messages: TakenMessage[] = []
    let charactersLeft = CHARACTERS_MAX
    /**
     * Adds rows to the batch. Returns false if the batch filled up, in which case more rows may
     * remain.
     */
    function takeAll(rows: Iterable<unknown>): boolean {
      for (const row of rows as Iterable<Omit<TakenMessage, 'sentMs'>>) {
        messages.push({ ...row, sentMs: sentMsOf(row.id) })
        charactersLeft -= row.body.length
        if (charactersLeft <= 0 || messages.length === max) return false
      }
      return true
    }
    takeAll(this.#sql.due.iterate(of.number, nowMs, dueMax))
    for (const { id } of messages) this.#sql.hold.run(id)
    let rank = highest(of.unread)
    while (messages.length < max && charactersLeft > 0 && rank !== null) {
      const { afterId, lastId } = of.unread.get(rank) as Unread
      const isAll = takeAll(this.#sql.next.iterate(of.number, rank, afterId, lastId))
      const last = messages.at(-1)?.id ?? 0
      this.#setUnread(of, rank, isAll || last === lastId ? undefined : { afterId: last, lastId })
      rank = highest(of.unread)
    }
    const { due } = this.#sql.nextDue.get(of.number) as { due: number | null }
    const next = rank === null ? null : { rank, id: (of.unread.get(rank)?.afterId ?? 0) + 1 }
    return { messages, next, dueMs: due }
  }

  takeInterrupted(queue: string): readonly TakenMessage[] {
    const of = this.#served.get(queue)
    if (of?.interrupted === undefined) return []
    const rows = this.#sql.untaken.all(of.interrupted) as unknown as BegunRow[]
    const messages = rows.filter((row) => isUnread(of, row))
    for (const { id } of messages) this.#sql.hold.run(id)
    return messages.map(({ due, ...row }) => ({
      ...row,
      sentMs: sentMsOf(row.id),
      ...(due !== null && { dueMs: due }),
    }))
  }

  missing(_queue: string, ids: readonly number[]): readonly number[] {
    return this.#sql.missing.all(JSON.stringify(ids)).map(({ value }) => Number(value))
  }

  park(_queue: string, messages: readonly ParkedMessage[]): readonly number[] {
    return messages.filter(({ id, key }) => !this.#parked.add(id, key)).map(({ id }) => id)
  }

  takeParked(queue: string, keys: readonly string[], perKey: number): Unparked {
    const number = this.#served.get(queue)?.number ?? null
    const messages: TakenMessage[] = []
    let charactersLeft = CHARACTERS_MAX
    const next = keys.map((key) => {
      for (const [at, { id, rank }] of this.#parked.first(number, key, perKey + 1).entries()) {
        if (at === perKey || charactersLeft <= 0) return { id, rank }
        const { body } = this.#sql.body.get(id, number) as { body: string }
        messages.push({ id, rank, body, attempt: 0, sentMs: sentMsOf(id) })
        charactersLeft -= body.length
        this.#parked.remove(id, id)
      }
      return null
    })
    return { messages, next }
  }

  /** Does a part of the work of the first search by tags. Returns true if none is left. */
  indexTags(table: 'jobs' | 'messages', forMs: number): boolean {
    return (table === 'jobs' ? this.jobs.tagBackfill : this.#tags.repair)?.advance(forMs) ?? true
  }

  tagged(
    queue: string,
    terms: readonly string[],
    max: number,
    afterId: number,
  ): readonly TaggedRow[] {
    const of = this.#served.get(queue)
    return of === undefined
      ? []
      : this.#tags.find(of.number, terms, { afterId, max, charactersMax: CHARACTERS_MAX })
  }

  countDelayed(queue: string, nowMs: number, max: number): number {
    const number = this.#served.get(queue)?.number ?? null
    return Number(this.#sql.delayed.get(number, nowMs, max)?.messages)
  }

  bodies(queue: string, ids: readonly number[]): readonly (string | null)[] {
    const number = this.#served.get(queue)?.number ?? null
    return firstBodies(ids, (id) => this.#sql.body.get(id, number)?.body as string | undefined)
  }

  change(queue: string, changes: readonly QueueChange[]): void {
    const number = this.#served.get(queue)?.number
    if (number === undefined) return
    for (let at = 0; at < changes.length;) {
      const change = changes[at] as QueueChange
      if (change[0] === 'remove') {
        at = this.#removeRange(changes, at)
        continue
      }
      if (change[0] === 'note')
        this.#sql.note.run(change[1], number, change[2], storedMs(change[3]), 1)
      else if (change[0] === 'bury') this.#bury(number, change[1], change[2])
      else if (change[0] === 'pair') this.#setPair(change[1], change[2], change[3])
      else if (change[0] === 'forget') this.#sql.exhume.get(change[1])
      else if (change[0] === 'keepForJob') this.jobs.keepMessage(change[1])
      else if (change[0] === 'addFingerprint')
        this.#sql.addFingerprint.run(number, storedMs(change[1].endsMs), change[1].text)
      else if (change[0] === 'dropFingerprints')
        this.#sql.dropFingerprints.run(number, JSON.stringify(change[1]))
      else this.jobs.change(number, change)
      at++
    }
  }

  removeSentBefore(queue: string, ms: number): number {
    const of = this.#find(queue)
    let removed = this.#expire(this.#parked.before(of.number, firstIdOf(ms), REMOVED_AT_ONCE))
    for (const [rank, { afterId, lastId }] of of.unread) {
      const rows = this.#sql.old.all(
        of.number,
        rank,
        afterId,
        lastId,
        firstIdOf(ms),
        REMOVED_AT_ONCE - removed,
      ) as { id: number }[]
      removed += this.#expire(rows)
      if (removed === REMOVED_AT_ONCE) break
    }
    return removed
  }

  #expire(rows: readonly { readonly id: number }[]): number {
    for (const { id } of rows) {
      this.jobs.keepMessage(id)
      this.#remove(id)
    }
    return rows.length
  }

  letters(queue: string, after = 0): readonly StoredLetter[] {
    return this.#letters.page(this.#find(queue).number, after, CHARACTERS_MAX)
  }

  indexLetters(_queue: string, letters: readonly LetterKeys[]): readonly number[] {
    return letters.filter((keys) => !this.#letters.add(keys)).map(({ id }) => id)
  }

  findLetters(queue: string, query: LetterQuery): readonly IndexedLetter[] {
    return this.#letters.find(this.#served.get(queue)?.number ?? null, query)
  }

  letterBodies(queue: string, ids: readonly number[]): readonly (string | null)[] {
    const number = this.#served.get(queue)?.number ?? null
    return firstBodies(ids, (id) => this.#letters.body(number, id))
  }

  missingLetters(_queue: string, ids: readonly number[]): readonly number[] {
    return this.#letters.missing(ids)
  }

  addLetter(queue: string, { body, letter, sentMs }: NewLetter): number {
    const id = this.#nextId(sentMs)
    this.#sql.bury.run(id, this.#find(queue).number, id, letter, body)
    return id
  }

  revive(queue: string, id: number, message: Omit<NewMessage, 'body'>): Added | undefined {
    const letter = this.#sql.exhume.get(id) as { body: string } | undefined
    return letter && this.#add(queue, letter.body, message)
  }

  fingerprints(queue: string, nowMs: number): readonly Fingerprint[] {
    const { number } = this.#find(queue)
    this.#sql.pruneFingerprints.run(number, nowMs)
    return (this.#sql.fingerprints.all(number) as unknown as Fingerprint[]).flatMap(
      ({ endsMs, text }) => text.split(SEPARATOR).map((one) => ({ text: one, endsMs })),
    )
  }

  removeFingerprints(queue: string, nowMs: number): number {
    const { number } = this.#find(queue)
    return Number(this.#sql.removeFingerprints.run(number, nowMs).changes)
  }

  /** Whether deleted queues may have left rows to clean up. */
  get hasEnded(): boolean {
    return this.#hasEnded
  }

  /** Removes one batch of rows left by deleted queues. Returns true if there may be more. */
  tidy(): boolean {
    const queue = this.#sql.ended.get() as { number: number } | undefined
    this.#hasEnded = queue !== undefined
    if (queue === undefined) return false
    let removed = this.jobs.removeSome(queue.number)
    for (const leftover of this.#leftovers) removed += Number(leftover.run(queue.number).changes)
    if (removed === 0) {
      this.#sql.pruneFingerprints.run(queue.number, Number.MAX_SAFE_INTEGER)
      this.#sql.forget.run(queue.number)
    }
    return true
  }

  #find(queue: string): Served {
    const known = this.#served.get(queue)
    if (known === undefined) throw queueEnded(queue)
    return known
  }

  #nextId(sentMs: number): number {
    this.#lastId = idAfter(this.#lastId, sentMs)
    return this.#lastId
  }

  #setUnread({ unread }: Served, rank: number, next: Unread | undefined): void {
    const before = unread.get(rank)
    this.#onRollback(() => (before === undefined ? unread.delete(rank) : unread.set(rank, before)))
    if (next === undefined) unread.delete(rank)
    else unread.set(rank, next)
  }

  #add(queue: string, body: string, message: Omit<NewMessage, 'body'>): Added {
    const of = this.#find(queue)
    const { replaceable } = message
    // Check this before writing anything, so that the transaction can continue after the error.
    if (replaceable?.mustReplace && !this.#replaceKeys.hasUndelivered(of.number, replaceable.key))
      throw nothingToReplace()
    const id = this.#nextId(message.sentMs)
    this.#sql.add.run(id, of.number, message.rank, body)
    this.#addKeys(of, [message])
    return this.#placeAndReplace(of, id, message)
  }

  /**
   * Stores the messages' idempotency keys. Keys that are added together share one row, which is
   * much cheaper than one row each.
   */
  #addKeys(of: Served, messages: readonly Omit<NewMessage, 'body'>[]): void {
    let texts = ''
    let latestMs = 0
    let endsMs = 0
    for (const { repeatKey, sentMs } of messages) {
      if (repeatKey === undefined) continue
      texts += texts === '' ? repeatKey.text : SEPARATOR + repeatKey.text
      latestMs = sentMs
      endsMs = Math.max(endsMs, repeatKey.endsMs)
      of.unchecked++
    }
    if (texts === '') return
    this.#sql.pruneFingerprints.run(of.number, latestMs)
    this.#sql.addFingerprint.run(of.number, endsMs, texts)
    this.#limitFingerprints(of)
  }

  #limitFingerprints(of: Served): void {
    if (of.unchecked < FINGERPRINTS_UNCHECKED_MAX) return
    of.unchecked = 0
    const last = this.#sql.lastOfTooMany.get(of.number) as { ends: number | null }
    if (last.ends !== null) this.#sql.trimFingerprints.run(of.number, last.ends)
  }

  #placeAndReplace(of: Served, id: number, message: Omit<NewMessage, 'body'>): Added {
    const { job, terms } = message
    if (terms !== undefined) this.#tags.add(of.number, id, terms)
    if (job !== undefined)
      for (const change of changesFor(job, id)) this.jobs.change(of.number, change)
    const added = this.#place(of, id, message)
    const previous = message.replaceable && this.#replace(of, id, message.replaceable)
    return previous === undefined ? added : { ...added, previous }
  }

  #replace(of: Served, newId: number, replaceable: Replaceable): PreviousMessage | undefined {
    for (const letter of replaceable.letters ?? []) this.#sql.exhume.get(letter)
    const before = this.#replaceKeys.exchange(of.number, newId, replaceable)
    if (before === undefined) return undefined
    const { due, id, isHeld, name } = before
    const isRemoved =
      (isHeld === 0 && (due !== null || isUnread(of, before))) || this.#parked.has(id)
    this.#remove(id)
    return { id, name, isRemoved }
  }

  /**
   * Decides whether the node or the store holds a newly added message, and records its fingerprint
   * and delay.
   */
  #place(
    of: Served,
    id: number,
    { dueMs, fingerprint, keep, rank, sentMs }: Omit<NewMessage, 'body'>,
  ): Added {
    if (fingerprint !== undefined) {
      this.#sql.pruneFingerprints.run(of.number, sentMs)
      this.#sql.addFingerprint.run(of.number, fingerprint.endsMs, fingerprint.text)
      of.unchecked++
      this.#limitFingerprints(of)
    }
    if (dueMs !== null) {
      this.#sql.note.run(id, of.number, 0, dueMs, Number(keep))
      return { id, isKept: keep }
    }
    const unread = of.unread.get(rank)
    if (keep && unread === undefined) return { id, isKept: true }
    this.#setUnread(of, rank, { afterId: unread?.afterId ?? id - 1, lastId: id })
    return { id, isKept: false }
  }

  #remove(firstId: number, lastId = firstId): void {
    this.#sql.remove.run(firstId, lastId)
    this.#sql.removeDeliveries.run(firstId, lastId)
    this.#replaceKeys.remove(firstId, lastId)
    this.#parked.remove(firstId, lastId)
    this.#tags.remove(firstId, lastId)
  }

  /**
   * Removes a run of consecutive ids with a single range delete. Messages that were sent together
   * have consecutive ids.
   * @returns The index of the first change after the run.
   */
  #removeRange(changes: readonly QueueChange[], from: number): number {
    const firstId = changes[from]?.[1] as number
    let end = from + 1
    while (changes[end]?.[0] === 'remove' && changes[end]?.[1] === firstId + end - from) end++
    this.#remove(firstId, firstId + end - from - 1)
    return end
  }

  #setPair(namespace: string, key: string, value: string | null): void {
    if (value === null) this.#sql.removePair.run(namespace, key)
    else this.#sql.putPair.run(namespace, key, value)
  }

  #bury(queue: number, id: number, letter: string): void {
    // Delete the message first, so that in a full file the dead letter can reuse its pages.
    const message = this.#sql.extract.get(id) as { body: string } | undefined
    if (message === undefined) return
    this.#sql.removeDeliveries.run(id, id)
    this.#replaceKeys.remove(id, id)
    this.#tags.remove(id, id)
    this.#sql.bury.run(id, queue, this.#nextId(0), letter, message.body)
  }
}

/** Reads bodies up to the one that reaches the size limit. */
function firstBodies(
  ids: readonly number[],
  bodyOf: (id: number) => string | undefined,
): (string | null)[] {
  const bodies: (string | null)[] = []
  let charactersLeft = CHARACTERS_MAX
  for (const id of ids) {
    const body = bodyOf(id)
    bodies.push(body ?? null)
    charactersLeft -= body?.length ?? 0
    if (charactersLeft <= 0) break
  }
  return bodies
}

function isUnread(of: Served, { id, rank }: MessagePosition): boolean {
  const unread = of.unread.get(rank)
  return unread !== undefined && id > unread.afterId && id <= unread.lastId
}

function highest(unread: ReadonlyMap<number, Unread>): number | null {
  let found: number | null = null
  for (const rank of unread.keys()) if (found === null || rank > found) found = rank
  return found
}

/**
 * Returns unread ranges that cover all of a queue's messages, which is the state after a restart.
 */
function allUnreadRanges(db: DatabaseSync, queue: number): Map<number, Unread> {
  const nextRank = db.prepare('SELECT min(rank) AS rank FROM message WHERE queue = ? AND rank > ?')
  const lastOf = db.prepare('SELECT max(id) AS id FROM message WHERE queue = ? AND rank = ?')
  const unread = new Map<number, Unread>()
  for (let after = Number.MIN_SAFE_INTEGER - 1; ;) {
    const { rank } = nextRank.get(queue, after) as { rank: number | null }
    if (rank === null) return unread
    const { id } = lastOf.get(queue, rank) as { id: number }
    unread.set(rank, { afterId: 0, lastId: id })
    after = rank
  }
}
