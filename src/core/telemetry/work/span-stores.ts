/** The bounded stores of spans. Only the latest spans are searched often, and have an index. */
import { BoundedQueue, heldBytes, STEPS_MAX, UNLISTED_MAX } from '../../base/index.ts'
import type { KeptSpan } from '../../wire/index.ts'

/** A span takes as much memory as this many steps. A store holds fewer spans if they have many. */
const STEPS_PER_SPAN = 4
/** A span with long texts weighs one step for this many of its bytes. */
const BYTES_PER_STEP = 500
/** A full store drops this share at once, so that it rarely has to compare its groups. */
const FREED_SHARE = 0.1

/** A span can gain steps after it was stored, so its weight is remembered. */
interface Weighed {
  readonly span: KeptSpan
  readonly weight: number
}

/** Finds spans by their ids, and those of HTTP requests also by the steps that have sent them. */
export class SpanIndex {
  readonly #byId = new Map<string, KeptSpan[]>()

  add(span: KeptSpan): void {
    this.#add(span.id, span)
    if (span.step_id !== undefined) this.#add(span.step_id, span)
  }

  /** @param span It must be the oldest span. */
  remove({ id, step_id }: KeptSpan): void {
    this.#remove(id)
    if (step_id !== undefined) this.#remove(step_id)
  }

  named(id: string): readonly KeptSpan[] {
    return this.#byId.get(id) ?? []
  }

  #add(id: string, span: KeptSpan): void {
    const known = this.#byId.get(id)
    if (known === undefined) this.#byId.set(id, [span])
    else known.push(span)
  }

  #remove(id: string): void {
    const known = this.#byId.get(id) as KeptSpan[]
    if (known.length === 1) this.#byId.delete(id)
    else known.shift()
  }
}

/** Keeps the latest spans. */
export class SpanRing {
  /** The number of spans that were ever added. */
  end = 0
  readonly #index: SpanIndex | undefined
  readonly #spans: BoundedQueue<Weighed>
  readonly #weightMax: number
  #weight = 0

  /** @param index The ring keeps it up to date. */
  constructor(spansMax: number, index?: SpanIndex) {
    this.#index = index
    this.#spans = new BoundedQueue(spansMax + 1)
    this.#weightMax = spansMax * STEPS_PER_SPAN
  }

  push(span: KeptSpan): void {
    const weight = weightOf(span)
    this.end++
    this.#spans.push({ span, weight })
    this.#weight += weight
    this.#index?.add(span)
    while (this.#weight > this.#weightMax) {
      const oldest = this.#spans.shift() as Weighed
      this.#weight -= oldest.weight
      this.#index?.remove(oldest.span)
    }
  }

  all(): KeptSpan[] {
    return Array.from(this.#spans, ({ span }) => span)
  }
}

/** Keeps the latest entries of a list, within a number and a size. */
export class SizedList<Entry> {
  readonly #entries: BoundedQueue<{ readonly entry: Entry; readonly bytes: number }>
  readonly #bytesMax: number
  #bytes = 0

  constructor(entriesMax: number, bytesMax: number) {
    this.#bytesMax = bytesMax
    this.#entries = new BoundedQueue(entriesMax, ({ bytes }) => {
      this.#bytes -= bytes
    })
  }

  push(entry: Entry): void {
    const bytes = heldBytes(entry)
    this.#bytes += bytes
    this.#entries.push({ entry, bytes })
    while (this.#bytes > this.#bytesMax) this.#bytes -= this.#entries.shift()?.bytes ?? 0
  }

  *[Symbol.iterator](): IterableIterator<Entry> {
    for (const { entry } of this.#entries) yield entry
  }
}

/**
 * Keeps the latest spans of each group, such as one error of one function. The largest group makes
 * room, so a flood in one group cannot displace the only span of another.
 */
export class FairSpans {
  /** The end of the latest span that was dropped, in Unix seconds. */
  droppedUntil: number | undefined
  /** The group that was used longest ago comes first. */
  readonly #groups = new Map<string, Weighed[]>()
  readonly #weightMax: number
  #weight = 0

  constructor(spansMax: number) {
    this.#weightMax = spansMax * STEPS_PER_SPAN
  }

  push(name: string, span: KeptSpan): void {
    const group = this.#groups.get(name) ?? []
    const weight = weightOf(span)
    this.#groups.delete(name)
    this.#groups.set(name, group)
    group.push({ span, weight })
    this.#weight += weight
    if (this.#weight > this.#weightMax) this.#shrinkTo((1 - FREED_SHARE) * this.#weightMax)
  }

  all(): KeptSpan[] {
    return [...this.#groups.values()].flat().map(({ span }) => span)
  }

  /** Takes one span from each of the longest groups, until the rest fits. */
  #shrinkTo(weight: number): void {
    const groups = [...this.#groups].sort(([, a], [, b]) => b.length - a.length)
    for (let length = groups[0]?.[1].length ?? 0; this.#weight > weight; length--) {
      // Among single spans, the oldest go first.
      for (const [name, group] of length === 1 ? this.#groups : groups) {
        if (group.length < length || this.#weight <= weight) break
        this.#dropOldest(name, group)
      }
    }
  }

  #dropOldest(name: string, group: Weighed[]): void {
    const { span, weight } = group.shift() as Weighed
    this.#weight -= weight
    this.droppedUntil = Math.max(this.droppedUntil ?? 0, span.at + span.ms / 1000)
    if (group.length === 0) this.#groups.delete(name)
  }
}

/** A full list of steps may also have groups of unlisted requests. */
function weightOf(span: KeptSpan): number {
  const { attributes, stack, steps } = span
  const details = (stack?.length ?? 0) + (attributes ? Object.keys(attributes).length : 0)
  const unlisted = steps.length < STEPS_MAX ? 0 : UNLISTED_MAX
  const ofParts = STEPS_PER_SPAN + steps.length + unlisted + details / 2
  return Math.max(ofParts, Math.ceil(heldBytes(span) / BYTES_PER_STEP))
}
