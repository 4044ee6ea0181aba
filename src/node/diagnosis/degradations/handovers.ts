/**
 * Keeps baselines alive while nodes come and go. An owner sends a copy of each baseline to its
 * successor now and then. When the judges change, every holder passes what it has to the new owner.
 */

import { heldBytes } from '../../../core/base/index.ts'
import type { ErasedErrors } from '../../../core/telemetry/index.ts'
import type { WorkSubject } from '../../../core/wire/index.ts'
import type { SavedWatch } from '../../../observe/diagnosis/index.ts'
import { seriesKey, type WorkJudge } from '../../../observe/diagnosis/index.ts'
import type { Judges } from './judges.ts'
import { type BaselineHandover, changesAt } from './messages.ts'

const COPIES_MAX = 4_000
const COPIES_BYTES_MAX = 32_000_000
/** Until the next interval, the copies may also hold all series that a judge hands over. */
const TRANSIT_BYTES_MAX = 100_000_000
/** A handover is split, so that each message stays well below the size limit. */
const HANDOVER_CHARACTERS_MAX = 200_000
const CHANGES_MAX = 100

export type Parcel = readonly [receiver: string, handover: BaselineHandover]

export class Handovers {
  readonly #nodeId: string
  readonly #judge: WorkJudge
  /**
   * Copies of baselines, which record the usual behaviour of a function, queue or other subject.
   * Another node judges these subjects, and the copies let their baselines outlive that node.
   */
  readonly #copies = new Map<string, SavedWatch>()
  #bytes = 0

  constructor(nodeId: string, judge: WorkJudge) {
    this.#nodeId = nodeId
    this.#judge = judge
  }

  get isEmpty(): boolean {
    return this.#copies.size === 0
  }

  receive(handover: BaselineHandover, now: number): void {
    this.#judge.succeed(handover.watched_since + now - handover.sent_at)
    for (const change of changesAt(now, handover)) this.#judge.changed(change)
    for (const saved of handover.watches) this.#keep(saved)
  }

  /** Gives the judge the copies of the subjects that this node now owns. */
  adoptOwn(judges: Judges, now: number): void {
    for (const [key, saved] of this.#copies) {
      if (!this.owns(judges, saved.series)) continue
      this.#drop(key)
      this.#judge.adopt(saved, now)
    }
    this.#trim(COPIES_BYTES_MAX)
  }

  /**
   * Stops judging the subjects that other nodes now own, and returns all copies for their owners.
   */
  release(judges: Judges, now: number): Parcel[] {
    for (const saved of this.#judge.save((series) => !this.owns(judges, series))) {
      this.#judge.forget(saved.series)
      this.#keep(saved)
    }
    return this.#parcels([...this.#copies.values()], (series) => judges.of(series)[0], now)
  }

  /** Returns, for their successors, the baselines that have learned since a time. */
  backUp(judges: Judges, since: number, now: number): Parcel[] {
    if (judges.size < 2) return []
    const watches = this.#judge.save((_, lastAt) => lastAt >= since)
    return this.#parcels(
      watches,
      (series) => judges.of(series).find((id) => id !== this.#nodeId),
      now,
    )
  }

  /** Returns everything that this node holds, for its own next run. */
  all(now: number): BaselineHandover[] {
    const watches = [...this.#judge.save(() => true), ...this.#copies.values()]
    return this.#packed(watches, now)
  }

  owns(judges: Judges, subject: WorkSubject): boolean {
    return isJudgedLocally(subject) || judges.of(subject)[0] === this.#nodeId
  }

  eraseErrors(erased: ErasedErrors): void {
    erased.eraseIn(this.#copies)
  }

  #keep(saved: SavedWatch): void {
    const key = seriesKey(saved.series)
    if ((this.#copies.get(key)?.intervals ?? 0) > saved.intervals) return
    this.#drop(key)
    this.#copies.set(key, saved)
    this.#bytes += heldBytes(saved)
    this.#trim(COPIES_BYTES_MAX + TRANSIT_BYTES_MAX)
  }

  #trim(bytesMax: number): void {
    for (const oldest of this.#copies.keys()) {
      if (this.#copies.size <= COPIES_MAX && this.#bytes <= bytesMax) return
      this.#drop(oldest)
    }
  }

  #drop(key: string): void {
    this.#bytes -= heldBytes(this.#copies.get(key))
    this.#copies.delete(key)
  }

  #parcels(
    watches: readonly SavedWatch[],
    receiverOf: (subject: WorkSubject) => string | undefined,
    now: number,
  ): Parcel[] {
    const shared = watches.filter(({ series }) => !isJudgedLocally(series))
    return [...Map.groupBy(shared, ({ series }) => receiverOf(series))].flatMap(
      ([receiver, own]) =>
        receiver === undefined || receiver === this.#nodeId
          ? []
          : this.#packed(own, now).map((handover): Parcel => [receiver, handover]),
    )
  }

  #packed(watches: readonly SavedWatch[], now: number): BaselineHandover[] {
    const parts: SavedWatch[][] = []
    let characters = Number.POSITIVE_INFINITY
    for (const saved of watches) {
      if (characters > HANDOVER_CHARACTERS_MAX) {
        parts.push([])
        characters = 0
      }
      parts.at(-1)?.push(saved)
      characters += JSON.stringify(saved).length
    }
    return parts.map((part, index) => ({
      sent_at: now,
      watched_since: this.#judge.watchedSince,
      watches: part,
      changes: index === 0 ? this.#judge.changes.slice(-CHANGES_MAX) : [],
    }))
  }
}

/** Each node has its own disk, and uses it even when it has no work, so it judges that itself. */
export function isJudgedLocally({ kind }: WorkSubject): boolean {
  return kind === 'storage'
}
