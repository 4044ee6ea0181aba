/**
 * Holds the dead letters of a local queue. A durable queue keeps only the newest in memory, and
 * pages the others out to {@link PagedLetters}. Each letter has a number that identifies it in the
 * store, from which the caller deletes a letter that it removes here.
 */
import {
  type IndexedLetter,
  LETTERS_AT_ONCE,
  type LetterKeys,
  TagIndex,
} from '../../../../storage/index.ts'
import {
  type DeadLetter,
  type DeathRecord,
  type Tags,
  tagsIn,
  termsOf,
} from '../../../../wire/index.ts'
import type { CountedError } from '../../../front/counts/error-counts.ts'
import { errorOf, fittingLetters } from '../../../front/dead-letters.ts'
import type { LetterNote } from '../../../front/message-operations.ts'
import type { QueueState } from '../../../front/queue-state.ts'
import type { Journal, QueuePlace } from '../storage/journal.ts'
import { type CountKeys, LetterCounts } from './letter-counts.ts'
import { PagedLetters } from './paged-letters.ts'

interface NumberedLetter {
  readonly letter: DeadLetter
  readonly number: number
}

interface HeldLetter extends NumberedLetter {
  readonly counted: CountKeys
}

interface Store {
  readonly paged: PagedLetters
  readonly storage: QueuePlace['storage']
  readonly journal: Journal
}

/** Above either limit, a durable queue pages letters out until half of each is left. */
const IN_MEMORY_MAX = 1_000
const IN_MEMORY_CHARACTERS_MAX = 8_000_000
/** The position of the letters in memory, which come last in a list. */
export const END = 'end'

export class DeadLetters {
  /** The ids of the removed letters whose redrive the storage has yet to confirm. */
  readonly redriving = new Set<string>()
  readonly #state: QueueState
  /** Set only if the queue is durable. */
  readonly #store: Store | undefined
  readonly #counts: LetterCounts
  /** The letters in memory by id, oldest first. The next three members concern only these. */
  readonly #letters = new Map<string, HeldLetter>()
  readonly #tags = new TagIndex()
  readonly #byReplaceKey = new Map<string, Set<string>>()
  #characters = 0
  /** The letters that the store is indexing. One that is taken from this set stays in memory. */
  readonly #leaving = new Set<HeldLetter>()
  #isPaging = false
  /** The ids of the dead letters that an operator is moving to another queue. */
  readonly #reserved = new Set<string>()

  constructor(state: QueueState, place: QueuePlace | undefined, journal: Journal | undefined) {
    const storage = place?.storage
    this.#state = state
    this.#counts = new LetterCounts(state.env.log.errors, state.tally)
    this.#store = storage &&
      journal && { storage, journal, paged: new PagedLetters(state, storage) }
  }

  get size(): number {
    return this.#letters.size + (this.#store?.paged.size ?? 0)
  }

  add(letter: DeadLetter, number: number): void {
    this.#add(letter, number)
    this.#pageSoon()
  }

  #add(letter: DeadLetter, number: number): void {
    const { message_id: id } = letter.message
    // A message that was redriven and failed again counts as the newest dead letter.
    this.#remove(id)
    this.#hold({ letter, number, counted: this.#counts.add(id, letter) })
  }

  /** @returns The number of the removed dead letter, or undefined if it did not exist. */
  remove(id: string): number | undefined {
    const number = this.#remove(id)
    if (number !== undefined) this.#pageSoon()
    return number
  }

  #remove(id: string): number | undefined {
    const held = this.#letters.get(id)
    if (held === undefined) {
      const row = this.#store?.paged.find(id)
      return row && this.#removePaged(row)
    }
    this.#reserved.delete(id)
    this.#release(held)
    this.#counts.remove(held.counted)
    return held.number
  }

  #removePaged(row: IndexedLetter): number {
    const { paged } = this.#store as Store
    this.#reserved.delete(row.name)
    if (paged.remove(row)) this.#counts.remove(this.#counts.withdraw(paged.deathOf(row)))
    return row.id
  }

  /** Drops the oldest letters until at most `max` are left, and returns their numbers. */
  trim(max: number): number[] {
    const numbers: number[] = []
    while (this.size > max) {
      const row = this.#store?.paged.oldest()
      const [id] = this.#letters.keys()
      const number = row ? this.#removePaged(row) : this.#remove(id ?? '')
      if (number === undefined) break
      numbers.push(number)
    }
    return numbers
  }

  // --- reading ---

  has(id: string): boolean {
    return this.#letters.has(id) || this.#store?.paged.find(id) !== undefined
  }

  /** Saves a read for each of these letters in the calls that follow during this callback. */
  prefetch(ids: readonly string[]): void {
    this.#store?.paged.prefetch(ids)
  }

  get(id: string): DeadLetter | undefined {
    return this.withIds([id]).next().value?.letter
  }

  /** Yields those of the letters that exist, in the same order. */
  *withIds(ids: readonly string[]): Generator<NumberedLetter, undefined> {
    this.prefetch(ids)
    let rows: IndexedLetter[] = []
    for (const id of ids) {
      const held = this.#letters.get(id)
      const row = held ? undefined : this.#store?.paged.find(id)
      if (row !== undefined) rows.push(row)
      if (held === undefined) continue
      yield* this.#whole(rows)
      rows = []
      yield held
    }
    yield* this.#whole(rows)
  }

  /** Yields the letters that have all these tags, oldest first. Use them within this callback. */
  *all(tags?: Tags): Generator<NumberedLetter> {
    const terms = termsOf(tags)
    for (const rows of this.#store?.paged.pages(terms) ?? []) yield* this.#whole(rows)
    if (terms.length === 0) yield* this.#letters.values()
    else for (const id of this.#tags.find(terms)) yield this.#letters.get(id) as HeldLetter
  }

  /** Like {@link all}, without the letters that are reserved. */
  free(): IteratorObject<NumberedLetter> {
    return this.all().filter(({ letter }) => !this.#reserved.has(letter.message.message_id))
  }

  /** Returns the ids of the oldest letters that have all these tags. */
  tagged(tags: Tags, max: number): string[] {
    const terms = termsOf(tags)
    const paged = this.#store?.paged.pages(terms).flatMap((rows) => rows.map(({ name }) => name))
    return [...Iterator.concat(paged ?? [], this.#tags.find(terms, max)).take(max)]
  }

  /** Lists the oldest dead letters, as {@link fittingLetters} does. */
  list(limit?: number, bytesMax?: number): DeadLetter[] {
    const letters = this.all().map(({ letter }) => letter)
    return fittingLetters(this.#state.name, letters, limit, bytesMax)
  }

  /** Returns one page of `MessageOperations.letters`. */
  notes(after = '0'): LetterNote[] {
    if (after === END) return []
    const paged = this.#store?.paged
    for (const rows of paged?.pages([], Number(after)) ?? []) {
      const notes = rows.flatMap((row) => {
        const death = paged?.deathOf(row)
        return death ? noteOf(row.name, death, String(row.death)) : []
      })
      if (notes.length > 0) return notes
    }
    return Array.from(this.#letters, ([id, { letter }]) => noteOf(id, letter, END))
  }

  oldestDiedAt(): number | null {
    const paged = this.#store?.paged
    const row = paged?.oldest()
    const death = row ? paged?.deathOf(row) : this.#letters.values().next().value?.letter
    return death?.died_at ?? null
  }

  /** Counts the errors that consumers reported, most frequent first. */
  byError(): CountedError[] {
    return this.#counts.list()
  }

  /**
   * Leaves out the letters that an operator is moving to another queue. The others stay in memory,
   * because the store deletes them with the write of their successor, and they are removed later.
   */
  replacedBy(key: string): NumberedLetter[] {
    const paged = this.#store?.paged
    const rows = paged?.withReplaceKey(key).filter(({ name }) => !this.#reserved.has(name)) ?? []
    for (const { letter, number } of [...this.#whole(rows)]) this.#add(letter, number)
    const ids = [...(this.#byReplaceKey.get(key) ?? [])].filter((id) => !this.#reserved.has(id))
    const replaced = ids.map((id) => this.#letters.get(id) as HeldLetter)
    for (const held of replaced) this.#leaving.delete(held)
    return replaced
  }

  *#whole(rows: readonly IndexedLetter[]): Generator<NumberedLetter> {
    for (const [row, letter] of this.#store?.paged.whole(rows) ?? []) {
      if (letter === undefined) this.#removePaged(row)
      else yield { letter, number: row.id }
    }
  }

  // --- moves to other queues ---

  /**
   * Reserves those of the letters that are free, until {@link release} is called or they are
   * removed.
   */
  reserve(ids: readonly string[]): DeadLetter[] {
    const free = [...this.withIds([...new Set(ids).difference(this.#reserved)])]
    for (const { letter } of free) this.#reserved.add(letter.message.message_id)
    return free.map(({ letter }) => letter)
  }

  release(id: string): void {
    this.#reserved.delete(id)
  }

  isReserved(id: string): boolean {
    return this.#reserved.has(id)
  }

  // --- the letters in memory ---

  #hold(held: HeldLetter): void {
    const { name: id, replaceKey: key, terms } = keysOf(held)
    this.#letters.set(id, held)
    this.#tags.set(id, terms)
    this.#characters += held.letter.message.payload.text.length
    if (key !== null) this.#byReplaceKey.getOrInsertComputed(key, () => new Set()).add(id)
  }

  #release(held: HeldLetter): void {
    const { message_id: id, options, payload } = held.letter.message
    this.#letters.delete(id)
    this.#leaving.delete(held)
    this.#tags.delete(id)
    this.#characters -= payload.text.length
    const { replace_key: key } = options
    const sameKey = key === undefined ? undefined : this.#byReplaceKey.get(key)
    if (sameKey?.delete(id) === true && sameKey.size === 0) this.#byReplaceKey.delete(key as string)
  }

  // --- paging ---

  /**
   * Counts the stored letters at the start, and loads those that have never been paged out.
   * @throws {StorageError} If they cannot be read.
   */
  restore(): void {
    const { paged, storage } = this.#store as Store
    const { name } = this.#state
    for (let after = 0; ;) {
      const rows = storage.now.queues.letters(name, after)
      if (rows.length === 0) return
      for (const row of rows) {
        if ('body' in row) {
          const letter = paged.parse(row)
          if (letter !== undefined) this.#add(letter, row.id)
        } else {
          const death = paged.deathOf(row)
          if (death === undefined) paged.hide(row.id)
          else {
            paged.add(row)
            this.#counts.deposit(this.#counts.add(row.name, death))
          }
        }
        after = row.death
      }
      try {
        if (this.#isCrowded) this.#pageOut(storage.now.queues.indexLetters(name, this.#choose()))
      } catch {
        // A node must start on a full disk. The letters stay in memory until the next try.
        this.#leaving.clear()
      }
    }
  }

  get #isCrowded(): boolean {
    return this.#letters.size > IN_MEMORY_MAX || this.#characters > IN_MEMORY_CHARACTERS_MAX
  }

  #pageSoon(): void {
    const store = this.#store
    if (store === undefined || this.#isPaging) return
    if (this.#isCrowded || store.paged.hasManyHidden) void this.#page(store)
  }

  async #page({ journal, paged, storage }: Store): Promise<void> {
    const state = this.#state
    this.#isPaging = true
    try {
      for (let isMore = true; isMore;) {
        await journal.flushed()
        if (state.isClosed) break
        if (paged.hasManyHidden) await paged.forgetDeleted()
        if (!this.#isCrowded) break
        isMore = this.#pageOut(await storage.queues.indexLetters(state.name, this.#choose())) > 0
      }
    } catch {
      // The journal already reports storage failures, and the next dead letter tries again.
    }
    this.#leaving.clear()
    this.#isPaging = false
  }

  /** Chooses the oldest letters in memory to be paged out. */
  #choose(): LetterKeys[] {
    let [count, characters] = [this.#letters.size, this.#characters]
    for (const held of this.#letters.values().take(2 * LETTERS_AT_ONCE)) {
      if (2 * count-- <= IN_MEMORY_MAX && 2 * characters <= IN_MEMORY_CHARACTERS_MAX) break
      characters -= held.letter.message.payload.text.length
      this.#leaving.add(held)
      this.#store?.paged.hide(held.number)
    }
    return Array.from(this.#leaving, keysOf)
  }

  /**
   * @param missing The numbers of the chosen letters that the store does not have.
   * @returns The number of letters that have left the memory.
   */
  #pageOut(missing: readonly number[]): number {
    const unstored = new Set(missing)
    const indexed = [...this.#leaving].filter(({ number }) => !unstored.has(number))
    this.#leaving.clear()
    for (const held of indexed) {
      this.#release(held)
      this.#store?.paged.add(keysOf(held))
      this.#counts.deposit(held.counted)
    }
    return indexed.length
  }
}

/** Returns as many of the first letters as may be in memory at once. */
export function firstBatch(letters: Iterable<DeadLetter>): DeadLetter[] {
  const batch: DeadLetter[] = []
  let characters = 0
  for (const letter of letters) {
    characters += letter.message.payload.text.length
    if (batch.push(letter) === IN_MEMORY_MAX || characters >= IN_MEMORY_CHARACTERS_MAX) break
  }
  return batch
}

function keysOf({ letter: { message }, number }: NumberedLetter): LetterKeys {
  const { headers, replace_key: replaceKey = null } = message.options
  return { id: number, name: message.message_id, replaceKey, terms: termsOf(tagsIn(headers)) }
}

function noteOf(id: string, death: DeathRecord, position: string): LetterNote {
  return { id, error: errorOf(death), diedAt: death.died_at, position }
}
