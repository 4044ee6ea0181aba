/**
 * Remembers which tags this cluster has sent to the queues of other clusters. Only those clusters
 * may erase that work, so an erasure here is incomplete for as long as they have it.
 */
import { type Env, RecentSet } from '../../../core/base/index.ts'
import type { KeyValueStore, Promised } from '../../../core/storage/index.ts'
import { errorLine } from '../../../core/wire/index.ts'
import type { Tags } from '../../wire/index.ts'
import { tagDigests } from '../front/counts/failure-owner.ts'

const NAMESPACE = 'queue.foreign_tags'
/** No job is kept for longer by default. */
const KEPT_MS = 30 * 86_400_000
/** A tag is noted once in this time, however many messages have it. */
const RENOTE_MS = 5_000
const RECENT_MAX = 10_000
const PRUNE_MS = 3_600_000

export interface ForeignQueue {
  readonly cluster: string
  readonly queue: string
}

interface Note extends ForeignQueue {
  readonly notedMs: number
}

export class ForeignWork {
  readonly #env: Env
  readonly #keys: () => Promised<KeyValueStore>
  readonly #recent: RecentSet
  /** The notes that the storage does not have yet, by their keys. */
  readonly #unstored = new Map<string, Note>()
  #prunedMs = Number.NEGATIVE_INFINITY

  constructor(env: Env, keys: () => Promised<KeyValueStore>) {
    this.#env = env
    this.#keys = keys
    this.#recent = new RecentSet(env.clock, { keysMax: RECENT_MAX, windowMs: RENOTE_MS })
  }

  /** The send does not wait for the storage, because that would change the order of messages. */
  note({ cluster, queue }: ForeignQueue, tags: Tags = {}): void {
    for (const key of keysOf({ cluster, queue }, tags)) {
      if (this.#recent.has(key)) continue
      this.#recent.add(key)
      void this.#store(key, { cluster, queue, notedMs: this.#nowMs() })
    }
  }

  /** Returns the queues that have got each of these tags. */
  async queuesWith(tags: Tags): Promise<ForeignQueue[]> {
    const found: Map<string, ForeignQueue>[] = []
    for (const digest of tagDigests(tags)) {
      const unstored = [...this.#unstored].filter(([key]) => key.startsWith(`${digest} `))
      const stored = await this.#keys().list(NAMESPACE, `${digest} `, this.#nowMs())
      const notes: Note[] = [
        ...unstored.map(([, note]) => note),
        ...stored.map(({ value }) => JSON.parse(value)),
      ]
      if (notes.length === 0) return []
      found.push(
        new Map(notes.map(({ cluster, queue }) => [`${cluster} ${queue}`, { cluster, queue }])),
      )
    }
    return [...(found[0] ?? [])].flatMap(([key, one]) =>
      found.every((all) => all.has(key)) ? one : [],
    )
  }

  /**
   * Call it if the queue has no work with any of these tags. A send may have hidden behind a recent
   * note.
   */
  async forget(place: ForeignQueue, tags: Tags, askedMs: number): Promise<void> {
    for (const key of keysOf(place, tags)) {
      const text = await this.#keys().get(NAMESPACE, key, 0)
      if (text !== undefined && (JSON.parse(text) as Note).notedMs + RENOTE_MS < askedMs)
        await this.#keys().remove(NAMESPACE, key)
    }
  }

  async #store(key: string, note: Note): Promise<void> {
    if (this.#unstored.size < RECENT_MAX) this.#unstored.set(key, note)
    try {
      await this.#keys().put(NAMESPACE, key, JSON.stringify(note), note.notedMs + KEPT_MS)
      this.#unstored.delete(key)
      if (note.notedMs - this.#prunedMs < PRUNE_MS) return
      this.#prunedMs = note.notedMs
      // No key has this prefix, but a list deletes the expired pairs.
      await this.#keys().list(NAMESPACE, ' ', note.notedMs)
    } catch (error) {
      // The outage is reported elsewhere, and this process still knows the note.
      this.#env.log.scope('queue').debug(`tags of a foreign queue not stored ${errorLine(error)}`)
    }
  }

  #nowMs(): number {
    return Math.floor(this.#env.clock.wall() * 1000)
  }
}

function keysOf({ cluster, queue }: ForeignQueue, tags: Tags): string[] {
  return tagDigests(tags).map((digest) => `${digest} ${cluster} ${queue}`)
}
