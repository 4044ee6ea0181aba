/** Looks at the events that a node dispatches, and gives the doctor its facts about them. */
import type { Clock } from '../../../core/base/index.ts'
import type { KeyValueStore, Promised } from '../../../core/storage/index.ts'
import type { EventChain, EventOrigin } from '../../wire/index.ts'
import type { EventFacts } from '../diagnosis/event-doctor.ts'
import { type EventPayload, LACKS_KEY } from './event-jobs.ts'
import type { UnreceivedEvents } from './unreceived-events.ts'

interface Sighting {
  readonly event: string
  readonly count: number
  /** Unix seconds. */
  readonly since: number
  readonly lastAt: number
}

/** A pair in this namespace says that a workflow has taken a name. It outlasts a deploy. */
const TAKEN = 'queue.events_taken'
const TAKEN_KEPT_SECONDS = 7 * 86_400
const TAKEN_RENEWAL_SECONDS = 3_600
/** A problem ends this long after its last event. */
const RECENT_SECONDS = 600
/** A loop that branches reaches this many events long before it reaches such a length. */
const LOOP = { events: 100, length: 6 }
const ENTRIES_MAX = 1_000
const LISTED_MAX = 20

export class EventWatch {
  readonly #clock: Clock
  readonly #keys: () => Promised<KeyValueStore>
  readonly #unreceived: UnreceivedEvents
  readonly #renewedAt = new Map<string, number>()
  readonly #untaken = new Map<string, Sighting & { readonly keyless?: string }>()
  /** The chains that pass a workflow twice, by their first run. */
  readonly #circles = new Map<string, Sighting & { readonly workflows: string[] }>()

  constructor(clock: Clock, keys: () => Promised<KeyValueStore>, unreceived: UnreceivedEvents) {
    this.#clock = clock
    this.#keys = keys
    this.#unreceived = unreceived
  }

  /** Call it with the first job of each event. Rejects with `StorageError`. */
  async note(
    { chain, name }: EventOrigin,
    { delivery, others = [], skipped = [] }: EventPayload,
  ): Promise<void> {
    const now = this.#clock.wall()
    const nowMs = Math.floor(now * 1000)
    const keyless = skipped.find(({ reason }) => reason?.startsWith(LACKS_KEY))?.workflow
    const isTaken = delivery !== undefined || others.length + skipped.length > 0
    if (!isTaken) this.#unreceived.note(name).catch(() => {})
    if (chain !== undefined) this.#noteChain(name, chain)
    if (keyless !== undefined || (!isTaken && (await this.#keys().get(TAKEN, name, nowMs))))
      return keep(this.#untaken, name, {
        ...this.#next(name, this.#untaken.get(name)),
        ...(keyless && { keyless }),
      })
    if (this.#untaken.get(name)?.keyless === undefined) this.#untaken.delete(name)
    if (!isTaken || now - (this.#renewedAt.get(name) ?? 0) < TAKEN_RENEWAL_SECONDS) return
    keep(this.#renewedAt, name, now)
    await this.#keys().put(TAKEN, name, 'true', nowMs + 1000 * TAKEN_KEPT_SECONDS)
  }

  facts(): EventFacts {
    const recent = <T extends Sighting>(all: readonly T[]) =>
      all
        .filter((one) => this.#isRecent(one))
        .slice(-LISTED_MAX)
        .map(({ lastAt: _, ...fact }) => fact)
    const untaken = recent([...this.#untaken.values()])
    const loops = recent([...this.#circles.values()].filter(({ count }) => count >= LOOP.events))
    return {
      ...(untaken.length > 0 && { untaken_events: untaken }),
      ...(loops.length > 0 && { event_loops: loops }),
    }
  }

  #noteChain(event: string, { length, root, workflows: passed }: EventChain): void {
    const start = passed.indexOf(passed.at(-1) as string)
    if (length < LOOP.length || start === passed.length - 1) return
    const next = this.#next(event, this.#circles.get(root))
    const workflows = [...new Set(passed.slice(start))].sort()
    keep(this.#circles, root, { ...next, count: Math.max(next.count, length), workflows })
  }

  #next(event: string, earlier: Sighting | undefined): Sighting {
    const now = this.#clock.wall()
    const { count = 0, since = now } = earlier && this.#isRecent(earlier) ? earlier : {}
    return { event, count: count + 1, since, lastAt: now }
  }

  #isRecent({ lastAt }: Sighting): boolean {
    return this.#clock.wall() - lastAt < RECENT_SECONDS
  }
}

/** Beyond the limit, the entry that was changed longest ago is forgotten. */
function keep<T>(entries: Map<string, T>, key: string, value: T): void {
  entries.delete(key)
  entries.set(key, value)
  if (entries.size > ENTRIES_MAX) entries.delete(entries.keys().next().value as string)
}
