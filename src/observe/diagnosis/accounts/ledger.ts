/**
 * Keeps the sheets of one subject for its judge. A fault is compared with the time just before its
 * own onset, so that whatever had changed earlier without harm is no part of its account.
 */
import { WORK_INTERVAL_SECONDS } from '../../../core/telemetry/index.ts'
import { linesOfEntries } from './edge-ends.ts'
import type { Entry } from './entries.ts'
import { type Books, type SavedSheet, Sheet } from './sheet.ts'

export interface SavedLedger {
  /** When two copies meet, the node keeps the one that has more intervals. */
  readonly intervals: number
  readonly usual: SavedSheet
  readonly latest: readonly { readonly at: number; readonly sheet: SavedSheet }[]
  readonly onsets: readonly {
    readonly since: number
    readonly before: SavedSheet
    readonly lately: SavedSheet
  }[]
}

interface Dated {
  /** The start of the interval, in Unix seconds. */
  readonly at: number
  readonly sheet: Sheet
}

/** A fault is found within this many intervals of its onset. */
const LATEST_MAX = 14
const NOW_INTERVALS = 5
/** A callee may end a call this many intervals after its caller has given up. */
const ENDS_APART_MAX = 4
/** Rare work needs more than the latest intervals to have this many operations. */
const NOW_COUNT_MIN = 20
/** The usual sheet fades with a half-life of five minutes. */
const FADE_FACTOR = 2 ** (-WORK_INTERVAL_SECONDS / 300)
/** The first ten minutes of a fault do not become usual. */
const FAULT_SECONDS = 600

export class Ledger {
  #intervals: number
  readonly #usual: Sheet
  readonly #latest: Dated[]
  /** The sheets before each present fault, by its onset. */
  readonly #onsets: Map<number, { readonly before: Sheet; readonly lately: Sheet }>
  /** The onsets that were asked for since the latest interval. */
  readonly #asked = new Set<number>()

  constructor(saved?: SavedLedger) {
    this.#intervals = saved?.intervals ?? 0
    this.#usual = new Sheet(saved?.usual ?? { seconds: 0, lines: [] })
    this.#latest = saved?.latest.map(({ at, sheet }) => ({ at, sheet: new Sheet(sheet) })) ?? []
    this.#onsets = new Map(
      saved?.onsets.map(({ before, lately, since }) => [
        since,
        { before: new Sheet(before), lately: new Sheet(lately) },
      ]),
    )
    for (const since of this.#onsets.keys()) this.#asked.add(since)
  }

  get intervals(): number {
    return this.#intervals
  }

  /** Estimates the memory of the ledger. */
  get bytes(): number {
    let bytes = this.#usual.bytes
    for (const { sheet } of this.#latest) bytes += sheet.bytes
    for (const { before, lately } of this.#onsets.values()) bytes += before.bytes + lately.bytes
    return bytes
  }

  /** Takes the next interval, which may be empty. */
  observe(at: number, entries: readonly Entry[]): void {
    for (const since of this.#onsets.keys()) if (!this.#asked.has(since)) this.#onsets.delete(since)
    this.#asked.clear()
    // The first interval is usually incomplete.
    if (this.#intervals++ === 0) return
    const earlier = () => this.#latest.slice(-ENDS_APART_MAX).flatMap(({ sheet }) => sheet.lines)
    const lines = linesOfEntries(entries, earlier)
    this.#latest.push({ at, sheet: new Sheet({ seconds: WORK_INTERVAL_SECONDS, lines }) })
    const oldest = this.#latest.length > LATEST_MAX ? this.#latest.shift() : undefined
    if (oldest !== undefined && !this.#isInFault(oldest.at))
      this.#usual.absorb(oldest.sheet, FADE_FACTOR)
  }

  /** Keeps and returns the past of a fault. Call it in each interval while that may last. */
  keepOnset(since: number): Omit<Books, 'now'> {
    const earlier = this.#latest.filter(({ at }) => at < since - WORK_INTERVAL_SECONDS)
    const past = this.#onsets.get(since) ?? {
      before: Sheet.sum([this.#usual, ...sheetsOf(earlier)]),
      lately: Sheet.sum(sheetsOf(this.#latest.filter(({ at }) => at < since).slice(-1))),
    }
    this.#onsets.set(since, past)
    this.#asked.add(since)
    return past
  }

  /** Call it in each interval for as long as the fault lasts. */
  booksSince(since: number, operation: string | undefined): Books {
    const past = this.keepOnset(since)
    // The first interval of a fault is affected only in part.
    const during = this.#latest.filter(({ at }) => at > since)
    const now = Sheet.sum(sheetsOf(during.slice(-NOW_INTERVALS)))
    const isEnough = now.own(operation).count >= NOW_COUNT_MIN || now.own(operation).count === 0
    return { ...past, now: isEnough ? now : Sheet.sum(sheetsOf(during)) }
  }

  whole(): Sheet {
    return Sheet.sum([this.#usual, ...sheetsOf(this.#latest)])
  }

  /** Adds up the latest two intervals, or as many more as it takes to have this many units. */
  latestWith(units: number): Sheet {
    const sum = Sheet.sum(sheetsOf(this.#latest.slice(-2)))
    for (const { sheet } of this.#latest.slice(0, -2).reverse())
      if (sum.own(undefined).count < units) sum.absorb(sheet, 1)
    return sum
  }

  /** @param isSuspicious Whether a fault may have begun, whose onset must stay visible. */
  save(isSuspicious: boolean): SavedLedger {
    const latest = isSuspicious ? this.#latest : this.#latest.slice(-1)
    const folded = this.#latest.slice(0, this.#latest.length - latest.length)
    const usual = Sheet.sum([this.#usual, ...sheetsOf(folded)])
    return {
      intervals: this.#intervals,
      usual: usual.save(),
      latest: latest.map(({ at, sheet }) => ({ at, sheet: sheet.save() })),
      onsets: [...this.#onsets].map(([since, { before, lately }]) => ({
        since,
        before: before.save(),
        lately: lately.save(),
      })),
    }
  }

  #isInFault(at: number): boolean {
    return this.#onsets.keys().some((since) => at >= since && at - since < FAULT_SECONDS)
  }
}

function sheetsOf(dated: readonly Dated[]): Sheet[] {
  return dated.map(({ sheet }) => sheet)
}
