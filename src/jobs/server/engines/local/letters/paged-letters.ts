/**
 * The dead letters that are only in the store of a durable queue. Reading them blocks the process,
 * so their ids and replace keys are also in a {@link HashBag}, and a send reads nothing unless it
 * concerns one of them. All reads throw `StorageError` if the storage fails.
 */
import { readIntact } from '../../../../../core/storage/index.ts'
import {
  type IndexedLetter,
  LETTERS_AT_ONCE,
  type LetterKeys,
  type LetterQuery,
} from '../../../../storage/index.ts'
import type { DeadLetter, DeathRecord } from '../../../../wire/index.ts'
import { messageIn } from '../../../front/message-format.ts'
import type { QueueState } from '../../../front/queue-state.ts'
import type { QueuePlace } from '../storage/journal.ts'
import { HashBag } from './hash-bag.ts'

type Keys = Omit<LetterKeys, 'terms'>

export class PagedLetters {
  readonly #state: QueueState
  readonly #storage: QueuePlace['storage']
  readonly #names = new HashBag()
  readonly #replaceKeys = new HashBag()
  /** The numbers of the letters that the index may list, but that are in memory or removed. */
  readonly #hidden = new Set<number>()
  #hiddenMax = LETTERS_AT_ONCE
  /** The letters that the current callback has read, by their ids. */
  readonly #recent = new Map<string, IndexedLetter>()
  /** The oldest letters, last first. A queue at a written limit drops one for each new one. */
  #oldest: IndexedLetter[] = []
  #size = 0

  constructor(state: QueueState, storage: QueuePlace['storage']) {
    this.#state = state
    this.#storage = storage
  }

  get size(): number {
    return this.#size
  }

  /** Takes over a letter that the store has indexed. */
  add({ id, name, replaceKey }: Keys): void {
    this.#hidden.delete(id)
    this.#names.add(name)
    if (replaceKey !== null) this.#replaceKeys.add(replaceKey)
    this.#size++
  }

  /** Returns false if the letter has already been removed. */
  remove({ id, name, replaceKey }: Keys): boolean {
    if (this.#hidden.has(id)) return false
    this.#hidden.add(id)
    this.#recent.delete(name)
    this.#names.delete(name)
    if (replaceKey !== null) this.#replaceKeys.delete(replaceKey)
    this.#size--
    return true
  }

  /** Keeps a letter that is about to be indexed from being found before {@link add}. */
  hide(number: number): void {
    this.#hidden.add(number)
  }

  get hasManyHidden(): boolean {
    return this.#hidden.size >= this.#hiddenMax
  }

  /** Forgets the hidden letters that the store has deleted. No letter may be indexed meanwhile. */
  async forgetDeleted(): Promise<void> {
    const missing = await this.#storage.queues.missingLetters(this.#state.name, [...this.#hidden])
    this.#oldest = []
    for (const number of missing) this.#hidden.delete(number)
    this.#hiddenMax = this.#hidden.size + LETTERS_AT_ONCE
  }

  find(id: string): IndexedLetter | undefined {
    if (!this.#names.mayHave(id)) return undefined
    this.prefetch([id])
    return this.#recent.get(id)
  }

  /** Reads letters together, so that {@link find} need not read them during this callback. */
  prefetch(ids: readonly string[]): void {
    const names = ids.filter((id) => this.#names.mayHave(id) && !this.#recent.has(id))
    if (names.length > 0) this.#visible(this.#read({ names }))
  }

  withReplaceKey(replaceKey: string): IndexedLetter[] {
    return this.#replaceKeys.mayHave(replaceKey) ? this.#visible(this.#read({ replaceKey })) : []
  }

  /** Yields the letters that have all these terms, oldest first, and never an empty page. */
  *pages(terms: readonly string[] = [], after = 0): Generator<IndexedLetter[]> {
    for (let last = after; this.#size > 0;) {
      const rows = this.#read({ terms, after: last })
      this.#recent.clear()
      const visible = this.#visible(rows)
      if (visible.length > 0) yield visible
      if (rows.length < LETTERS_AT_ONCE) return
      last = (rows.at(-1) as IndexedLetter).death
    }
  }

  oldest(): IndexedLetter | undefined {
    while (this.#hidden.has(this.#oldest.at(-1)?.id ?? -1)) this.#oldest.pop()
    if (this.#oldest.length === 0) this.#oldest = this.pages().next().value?.toReversed() ?? []
    return this.#oldest.at(-1)
  }

  /** Yields each letter with its message, or with undefined if it is corrupt. */
  *whole(rows: readonly IndexedLetter[]): Generator<[IndexedLetter, DeadLetter | undefined]> {
    const { name } = this.#state
    for (let at = 0; at < rows.length;) {
      const numbers = rows.slice(at, at + LETTERS_AT_ONCE).map(({ id }) => id)
      for (const body of this.#storage.now.queues.letterBodies(name, numbers)) {
        const row = rows[at++] as IndexedLetter
        const letter = body === null ? undefined : this.parse({ ...row, body })
        // A message gets another id in memory if its own is taken.
        yield [row, letter && { ...letter, message: { ...letter.message, message_id: row.name } }]
      }
    }
  }

  /** Returns undefined for a corrupt letter, which stays in the file for a repair. */
  parse({
    body,
    id,
    letter,
  }: {
    body: string
    id: number
    letter: string
  }): DeadLetter | undefined {
    return this.#readIntact(id, () => {
      const message = messageIn(body, this.#state.storedDefaults)
      // Invalid JSON would leave a consumer waiting for a reply that it cannot parse.
      JSON.parse(message.payload.text)
      return { message, ...(JSON.parse(letter) as DeathRecord) }
    })
  }

  deathOf({ id, letter }: IndexedLetter): DeathRecord | undefined {
    return this.#readIntact(id, () => JSON.parse(letter) as DeathRecord)
  }

  #readIntact<T>(number: number, read: () => T): T | undefined {
    const { log, name } = this.#state
    return readIntact(log, `dead letter ${number} of queue ${name}`, read)
  }

  #read(query: LetterQuery): readonly IndexedLetter[] {
    return this.#storage.now.queues.findLetters(this.#state.name, query)
  }

  #visible(rows: readonly IndexedLetter[]): IndexedLetter[] {
    const visible = rows.filter(({ id }) => !this.#hidden.has(id))
    if (this.#recent.size === 0) queueMicrotask(() => this.#recent.clear())
    for (const row of visible) this.#recent.getOrInsert(row.name, row)
    return visible
  }
}
