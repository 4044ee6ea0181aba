/**
 * Stores the *lines* of failed-lanes.ts, in which each job has a numbered place. They are in the
 * key-value store, because a dead letter outlives the record of its job.
 */
import type { Clock } from '../../../core/base/index.ts'
import type { KeyValue, KeyValueStore, Promised } from '../../../core/storage/index.ts'
import { shortDigest } from './event-jobs.ts'

export interface LineMember {
  readonly id: string
  /** The digest of its lane. */
  readonly lane: string
  readonly place: number
  /** The values by which matches find the run that it starts. */
  readonly values: readonly string[]
}

/** The places of a line, some of which may be empty. Its lane's holder and merges change it. */
export interface Line {
  readonly lane: string
  readonly first: number
  readonly last: number
}

const NAMESPACE = 'queue.failed-lanes'
/** The members sort before their line, so one sweep removes both. */
const KEYS = {
  any: 'any',
  at: (lane: string, place: number) => `at/${lane}/${place}`,
  job: (lane: string, id: string) => `job/${lane}/${shortDigest(id)}`,
  line: (lane: string) => `line/${lane}`,
  match: (value: string, id?: string) => `match/${value}/${id ? shortDigest(id) : ''}`,
  swept: 'swept',
}
const DAY_MS = 86_400_000
/** This limit applies if no process sweeps the lines. */
const KEPT_MS = 365 * DAY_MS
const READ_AT_ONCE = 6
const PAGE_SIZE = 1_000

/** Promises reject with `StorageError`. */
export class LaneLines {
  readonly #clock: Clock
  readonly #keys: Promised<KeyValueStore>
  #any: Promise<boolean | undefined> | undefined

  constructor(clock: Clock, keys: Promised<KeyValueStore>) {
    this.#clock = clock
    this.#keys = keys
  }

  /** As long as no lane has failed, all calls on this object share a single read. */
  async line(lane: string): Promise<Line | undefined> {
    this.#any ??= this.#get<boolean>(KEYS.any)
    return (await this.#any) ? this.#get<Line>(KEYS.line(lane)) : undefined
  }

  async *members({ first, lane, last }: Line): AsyncGenerator<LineMember> {
    for (let place = first; place <= last; place += READ_AT_ONCE) {
      const length = Math.min(READ_AT_ONCE, last - place + 1)
      const keys = Array.from({ length }, (_, offset) => KEYS.at(lane, place + offset))
      const found = await Promise.all(keys.map((key) => this.#get<LineMember>(key)))
      yield* found.filter((member) => member !== undefined)
    }
  }

  async membersWith(value: string): Promise<LineMember[]> {
    const found = await this.#keys.list(NAMESPACE, KEYS.match(value), this.#nowMs)
    return found.map((entry) => JSON.parse(entry.value) as LineMember)
  }

  /** Yields the members of all lines, each line in its order. */
  async *all(): AsyncGenerator<LineMember> {
    for await (const { value } of this.#entries(KEYS.line('')))
      yield* this.members(JSON.parse(value) as Line)
  }

  /** Gives a job the last place, unless it has one. A repetition completes an interrupted call. */
  async add(job: Omit<LineMember, 'place'>): Promise<void> {
    const { id, lane } = job
    const [line, known] = await Promise.all([
      this.#get<Line>(KEYS.line(lane)),
      this.#get<LineMember>(KEYS.job(lane, id)),
    ])
    const isInLine = line && known && known.place >= line.first && known.place <= line.last
    if (isInLine && (await this.#get<LineMember>(KEYS.at(lane, known.place)))?.id === id) return
    // A new line has new numbers, so that a late removal from the old one cannot hit it.
    const place = line ? line.last + 1 : 1000 * this.#nowMs
    const member = { ...job, place }
    await Promise.all([
      line === undefined && this.#put(KEYS.any, true),
      // A sweep would remove a line that has no member yet.
      line === undefined && this.#put(KEYS.at(lane, place), member),
      ...job.values.map((one) => this.#put(KEYS.match(one, id), member)),
    ])
    // A repetition notices if any of these is missing, so they need no order.
    await Promise.all([
      this.#put(KEYS.at(lane, place), member),
      this.#put(KEYS.job(lane, id), member),
      this.setEnds({ lane, first: line?.first ?? place, last: place }),
    ])
  }

  async remove(member: LineMember): Promise<void> {
    await Promise.all(keysOf(member).map((key) => this.#keys.remove(NAMESPACE, key)))
  }

  /** A line without places is removed. */
  async setEnds(line: Line): Promise<void> {
    if (line.first > line.last) await this.#keys.remove(NAMESPACE, KEYS.line(line.lane))
    else await this.#put(KEYS.line(line.lane), line)
  }

  /** Removes former members and empty lines, unless a process has done so within a day. */
  async sweep(hasLeft: (member: LineMember) => Promise<boolean>): Promise<void> {
    if (!(await this.#get<boolean>(KEYS.any)) || (await this.#get<boolean>(KEYS.swept))) return
    for await (const { key, value } of this.#entries('')) {
      if (!value.startsWith('{')) continue
      const entry = JSON.parse(value) as Line | LineMember
      const isOver = 'id' in entry ? await hasLeft(entry) : (await this.members(entry).next()).done
      // The holder of the lane may have written the entry since the page was read.
      if (isOver && (await this.#keys.get(NAMESPACE, key, this.#nowMs)) === value)
        await this.#keys.remove(NAMESPACE, key)
    }
    await this.#put(KEYS.swept, true, DAY_MS)
  }

  /** Removes all lines. Call it when another node has taken them over. */
  async clear(): Promise<void> {
    for (;;) {
      const page = await this.#keys.page(NAMESPACE, '', PAGE_SIZE, this.#nowMs)
      if (page.length === 0) return
      await Promise.all(page.map(({ key }) => this.#keys.remove(NAMESPACE, key)))
    }
  }

  async *#entries(prefix: string): AsyncGenerator<KeyValue> {
    for (let after: string | undefined = prefix; after?.startsWith(prefix);) {
      const page: readonly KeyValue[] = await this.#keys.page(
        NAMESPACE,
        after,
        PAGE_SIZE,
        this.#nowMs,
      )
      yield* page.filter(({ key }) => key.startsWith(prefix))
      after = page[PAGE_SIZE - 1]?.key
    }
  }

  get #nowMs(): number {
    return Math.floor(1000 * this.#clock.wall())
  }

  async #get<T>(key: string): Promise<T | undefined> {
    const text = await this.#keys.get(NAMESPACE, key, this.#nowMs)
    return text === undefined ? undefined : (JSON.parse(text) as T)
  }

  #put(key: string, value: Line | LineMember | true, keptMs: number = KEPT_MS): Promise<void> {
    return this.#keys.put(NAMESPACE, key, JSON.stringify(value), this.#nowMs + keptMs)
  }
}

function keysOf({ id, lane, place, values }: LineMember): string[] {
  return [KEYS.at(lane, place), KEYS.job(lane, id), ...values.map((one) => KEYS.match(one, id))]
}
