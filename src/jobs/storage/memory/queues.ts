import { nothingToReplace, queueEnded } from '../../../core/storage/errors.ts'
import type { KeyValueStore } from '../../../core/storage/key-value-store.ts'
import { JOB_PARTS } from '../job-table.ts'
import { firstIdOf, idAfter, sentMsOf } from '../message-id.ts'
import {
  type Added,
  changesFor,
  type Fingerprint,
  type IndexedLetter,
  LETTERS_AT_ONCE,
  type LetterKeys,
  type LetterQuery,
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
  type UnindexedLetter,
  type Unparked,
} from '../queue-store.ts'
import type { MemoryJobs } from './jobs.ts'

interface Message {
  readonly id: number
  readonly rank: number
  readonly body: string
  readonly terms: readonly string[] | undefined
  attempt: number
  dueMs: number | null
  isTaken: boolean
  /** The order key of a parked message, which also counts as taken. */
  parkedAt?: string | undefined
  /** Set only on the latest message with a given replace key. */
  replaceable: Replaceable | undefined
}
interface QueueState {
  config: string
  readonly messages: Map<number, Message>
  readonly letters: Map<number, UnindexedLetter & { keys?: LetterKeys }>
  /** The number of messages that have become dead letters. */
  deaths: number
  fingerprints: Fingerprint[]
}
export type QueueData = Map<string, QueueState>

export class MemoryQueues implements QueueStore {
  readonly #data: QueueData
  readonly #keys: KeyValueStore
  readonly #jobs: MemoryJobs
  #lastId = 0

  constructor(data: QueueData, keys: KeyValueStore, jobs: MemoryJobs) {
    this.#jobs = jobs
    this.#data = data
    this.#keys = keys
    for (const { letters, messages } of data.values()) {
      for (const message of messages.values())
        Object.assign(message, { isTaken: false, parkedAt: undefined })
      for (const part of [messages, letters])
        for (const id of part.keys()) this.#lastId = Math.max(this.#lastId, id)
    }
  }

  queues(): readonly StoredQueue[] {
    return [...this.#data].map(([name, { config, messages }]) => ({
      name,
      config,
      messages: messages.size,
    }))
  }

  latestMs(): number {
    return sentMsOf(this.#lastId)
  }

  define(queue: string, config: string): void {
    const known = this.#data.get(queue)
    if (known !== undefined) known.config = config
    else
      this.#data.set(queue, {
        config,
        messages: new Map(),
        letters: new Map(),
        deaths: 0,
        fingerprints: [],
      })
  }

  drop(queue: string): void {
    this.#find(queue)
    this.#data.delete(queue)
    this.#jobs.drop(queue)
  }

  add(queue: string, message: NewMessage): Added {
    const added = this.#add(queue, message.body, message)
    const { job } = message
    if (job !== undefined)
      for (const change of changesFor(job, added.id)) this.#jobs.change(queue, change)
    return added
  }

  take(queue: string, max: number, nowMs: number): Taken {
    const of = this.#data.get(queue)
    if (of === undefined) return { messages: [], next: null, dueMs: null }
    const isDue = ({ dueMs }: Message): boolean => dueMs === null || dueMs <= nowMs
    const messages = this.#untaken(of, isDue).slice(0, max).map(handOut)
    const [next] = this.#untaken(of, ({ dueMs }) => dueMs === null)
    const later = this.#untaken(of, ({ dueMs }) => dueMs !== null).map(
      ({ dueMs }) => dueMs as number,
    )
    return {
      messages,
      next: next === undefined ? null : { rank: next.rank, id: next.id },
      dueMs: later.length === 0 ? null : Math.min(...later),
    }
  }

  takeInterrupted(queue: string): readonly TakenMessage[] {
    const of = this.#data.get(queue)
    if (of === undefined) return []
    const hasKey = (body: string) => ORDER_KEY_TEXTS.some((text) => body.includes(text))
    return this.#untaken(
      of,
      ({ attempt, body, dueMs }) => attempt > 0 && (dueMs === null || hasKey(body)),
    ).map(handOut)
  }

  missing(queue: string, ids: readonly number[]): readonly number[] {
    return ids.filter((id) => this.#data.get(queue)?.messages.has(id) !== true)
  }

  park(queue: string, messages: readonly ParkedMessage[]): readonly number[] {
    const missing: number[] = []
    for (const { id, key } of messages) {
      const message = this.#data.get(queue)?.messages.get(id)
      if (message === undefined) missing.push(id)
      else message.parkedAt = key
    }
    return missing
  }

  takeParked(queue: string, keys: readonly string[], perKey: number): Unparked {
    const byKey = Map.groupBy(this.#data.get(queue)?.messages.values() ?? [], (one) => one.parkedAt)
    const messages: TakenMessage[] = []
    const next = keys.map((key) => {
      for (const [at, message] of (byKey.get(key) ?? []).sort(byPosition).entries()) {
        const { body, id, rank } = message
        if (at === perKey) return { id, rank }
        messages.push({ id, rank, body, attempt: 0, sentMs: sentMsOf(id) })
        message.parkedAt = undefined
      }
      return null
    })
    return { messages, next }
  }

  tagged(
    queue: string,
    terms: readonly string[],
    max: number,
    afterId: number,
  ): readonly TaggedRow[] {
    return [...(this.#data.get(queue)?.messages.values() ?? [])]
      .filter((one) => one.id > afterId && terms.every((term) => one.terms?.includes(term)))
      .sort((a, b) => a.id - b.id)
      .slice(0, max)
      .map(({ attempt, body, dueMs, id }) => ({ id, body, attempt, dueMs }))
  }

  countDelayed(queue: string, nowMs: number, max: number): number {
    const of = this.#data.get(queue)
    const isDelayed = ({ dueMs }: Message): boolean => dueMs !== null && dueMs > nowMs
    return of === undefined ? 0 : Math.min(max, this.#untaken(of, isDelayed).length)
  }

  bodies(queue: string, ids: readonly number[]): readonly (string | null)[] {
    return ids.map((id) => this.#data.get(queue)?.messages.get(id)?.body ?? null)
  }

  change(queue: string, changes: readonly QueueChange[]): void {
    const of = this.#data.get(queue)
    if (of === undefined) return
    const { letters, messages } = of
    for (const change of changes) {
      if (change[0] === 'pair') this.#setPair(change[1], change[2], change[3])
      else if (change[0] === 'job' || change[0] === 'jobPart') this.#jobs.change(queue, change)
      else if (change[0] === 'keepForJob') this.#keepForJob(queue, messages.get(change[1]))
      else if (change[0] === 'forget') letters.delete(change[1])
      else if (change[0] === 'addFingerprint') of.fingerprints.push(change[1])
      else if (change[0] === 'dropFingerprints')
        of.fingerprints = of.fingerprints.filter(({ text }) => !change[1].includes(text))
      else changeMessage(of, change)
    }
  }

  #keepForJob(queue: string, message: Message | undefined): void {
    if (message?.body.startsWith('[ ') !== true) return
    const { body } = message
    const [id] = JSON.parse(body.slice(0, body.indexOf('\n'))) as [string]
    this.#jobs.change(queue, ['jobPart', id, JOB_PARTS.message, body])
  }

  removeSentBefore(queue: string, ms: number): number {
    const of = this.#find(queue)
    const parked = of.messages.values().filter(({ parkedAt }) => parkedAt !== undefined)
    const old = [...parked, ...this.#untaken(of, ({ dueMs }) => dueMs === null)]
      .filter(({ id }) => id < firstIdOf(ms))
      .slice(0, 1_000)
    for (const message of old) {
      this.#keepForJob(queue, message)
      of.messages.delete(message.id)
    }
    return old.length
  }

  letters(queue: string, after = 0): readonly StoredLetter[] {
    const later = this.#find(queue)
      .letters.values()
      .filter(({ death }) => death > after)
    return [...later.take(LETTERS_AT_ONCE)].map((one) =>
      one.keys ? indexedOf(one, one.keys) : one,
    )
  }

  indexLetters(queue: string, letters: readonly LetterKeys[]): readonly number[] {
    for (const keys of letters)
      Object.assign(this.#data.get(queue)?.letters.get(keys.id) ?? {}, { keys })
    return this.missingLetters(
      queue,
      letters.map(({ id }) => id),
    )
  }

  findLetters(queue: string, query: LetterQuery): readonly IndexedLetter[] {
    const names = new Set('names' in query ? query.names : [])
    function matches(death: number, { name, replaceKey, terms }: LetterKeys): boolean {
      if ('names' in query) return names.has(name)
      if ('replaceKey' in query) return replaceKey === query.replaceKey
      return death > query.after && query.terms.every((term) => terms.includes(term))
    }
    const found: IndexedLetter[] = []
    for (const one of this.#data.get(queue)?.letters.values() ?? []) {
      if (one.keys && matches(one.death, one.keys)) found.push(indexedOf(one, one.keys))
      if ('terms' in query && found.length === LETTERS_AT_ONCE) break
    }
    return found
  }

  letterBodies(queue: string, ids: readonly number[]): readonly (string | null)[] {
    return ids.map((id) => this.#data.get(queue)?.letters.get(id)?.body ?? null)
  }

  missingLetters(queue: string, ids: readonly number[]): readonly number[] {
    return ids.filter((id) => !this.#data.get(queue)?.letters.has(id))
  }

  addLetter(queue: string, { body, letter, sentMs }: NewLetter): number {
    const id = idAfter(this.#lastId, sentMs)
    const of = this.#find(queue)
    of.letters.set(id, { id, death: ++of.deaths, letter, body })
    this.#lastId = id
    return id
  }

  revive(queue: string, id: number, message: Omit<NewMessage, 'body'>): Added | undefined {
    const { letters } = this.#find(queue)
    const letter = letters.get(id)
    letters.delete(id)
    return letter && this.#add(queue, letter.body, message)
  }

  fingerprints(queue: string, nowMs: number): readonly Fingerprint[] {
    const of = this.#find(queue)
    of.fingerprints = of.fingerprints.filter(({ endsMs }) => endsMs > nowMs)
    return of.fingerprints
  }

  removeFingerprints(queue: string, nowMs: number): number {
    const of = this.#find(queue)
    const left = of.fingerprints.filter(({ endsMs }) => endsMs > nowMs)
    const removed = of.fingerprints.length - left.length
    of.fingerprints = left
    return removed
  }

  #setPair(namespace: string, key: string, value: string | null): void {
    if (value === null) this.#keys.remove(namespace, key)
    else this.#keys.put(namespace, key, value, null)
  }

  #find(queue: string): QueueState {
    const known = this.#data.get(queue)
    if (known === undefined) throw queueEnded(queue)
    return known
  }

  /** Returns the matching messages that the node has not taken, in delivery order. */
  #untaken({ messages }: QueueState, isWanted: (message: Message) => boolean): Message[] {
    return [...messages.values()]
      .filter((message) => !message.isTaken && isWanted(message))
      .sort(byPosition)
  }

  #add(
    queue: string,
    body: string,
    {
      dueMs,
      fingerprint,
      keep,
      rank,
      repeatKey,
      replaceable,
      sentMs,
      terms,
    }: Omit<NewMessage, 'body'>,
  ): Added {
    const of = this.#find(queue)
    const isKept =
      keep &&
      (dueMs !== null ||
        this.#untaken(of, (message) => message.rank === rank && message.dueMs === null).length ===
          0)
    const id = idAfter(this.#lastId, sentMs)
    this.#lastId = id
    const before =
      replaceable && of.messages.values().find((one) => one.replaceable?.key === replaceable.key)
    if (replaceable?.mustReplace === true && before?.attempt !== 0) throw nothingToReplace()
    const takesKey = before === undefined || replaceable?.replacesNone !== true
    const previous = takesKey && before !== undefined ? this.#replace(of, before) : undefined
    for (const letter of replaceable?.letters ?? []) of.letters.delete(letter)
    of.messages.set(id, {
      id,
      rank,
      body,
      terms,
      attempt: 0,
      dueMs,
      isTaken: isKept,
      replaceable: takesKey ? replaceable : undefined,
    })
    for (const one of [fingerprint, repeatKey]) if (one !== undefined) of.fingerprints.push(one)
    return previous === undefined ? { id, isKept } : { id, isKept, previous }
  }

  #replace({ messages }: QueueState, before: Message): PreviousMessage {
    const { id, isTaken, parkedAt } = before
    const { name } = before.replaceable as Replaceable
    messages.delete(id)
    return { id, name, isRemoved: !isTaken || parkedAt !== undefined }
  }
}

function byPosition(a: Message, b: Message): number {
  return b.rank - a.rank || a.id - b.id
}

function indexedOf({ death, letter }: UnindexedLetter, keys: LetterKeys): IndexedLetter {
  return { id: keys.id, death, letter, name: keys.name, replaceKey: keys.replaceKey }
}

function changeMessage(
  of: QueueState,
  change: Extract<QueueChange, { 0: 'bury' | 'note' | 'remove' }>,
): void {
  const { letters, messages } = of
  const message = messages.get(change[1])
  if (message === undefined) return
  if (change[0] === 'note') Object.assign(message, { attempt: change[2], dueMs: change[3] })
  else messages.delete(message.id)
  if (change[0] === 'bury')
    letters.set(message.id, {
      id: message.id,
      death: ++of.deaths,
      letter: change[2],
      body: message.body,
    })
}

function handOut(message: Message): TakenMessage {
  const { attempt, body, dueMs, id, rank } = message
  message.isTaken = true
  return { id, rank, attempt, body, sentMs: sentMsOf(id), ...(dueMs !== null && { dueMs }) }
}
