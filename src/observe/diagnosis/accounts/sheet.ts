/** What one subject and its children have done during some time. */
import { callerLabel, heldBytes } from '../../../core/base/index.ts'
import { isCallerEnd, OPEN_WORK, type WorkRow, type WorkSubject } from '../../../core/wire/index.ts'
import { isEdgeEnd, linesOfEntries } from './edge-ends.ts'
import {
  added,
  childEntries,
  type Line,
  lineKey,
  NOTHING,
  ownEntry,
  type SheetLine,
  type Sums,
} from './entries.ts'

/** An account compares two sheets of one subject. */
export interface Books {
  readonly before: Sheet
  readonly now: Sheet
  /** The last moments of `before`. */
  readonly lately?: Sheet
}

export interface SavedSheet {
  readonly seconds: number
  readonly lines: readonly SheetLine[]
}

/** Further children count as time that is not measured. */
const LINES_MAX = 100
/** The ends of edges have this much room beside them. */
const EDGE_ENDS_MAX = 100
/** A sheet travels to the next judge with only its largest children. */
const SAVED_LINES_MAX = 20
/** A line of a fading sheet is forgotten below this many operations. */
const COUNT_MIN = 0.01
/** The memory of an empty sheet, and that of a line without its texts. */
const SHEET_BYTES = 400
const LINE_BYTES = 400

export class Sheet {
  #seconds: number
  readonly #lines = new Map<string, SheetLine>()
  /** How many of the lines are ends of edges. */
  #edgeEnds = 0

  constructor({ lines, seconds }: SavedSheet) {
    this.#seconds = seconds
    for (const { line, sums } of lines) this.add(line, sums)
  }

  /** @param rows The rows of all subjects during that time. They must have their `caller`. */
  static of(subject: WorkSubject, rows: readonly WorkRow[], seconds: number): Sheet {
    const label = callerLabel(subject)
    const own = rows
      .filter((row) => callerLabel(row) === label && !isCallerEnd(row.kind, row.labels.operation))
      .map(ownEntry)
    const children = childEntries(rows)
      .filter(({ of }) => of === label)
      .sort((a, b) => b.sums.ms - a.sums.ms)
    return new Sheet({ seconds, lines: linesOfEntries([...own, ...children]) })
  }

  static sum(sheets: readonly Sheet[]): Sheet {
    const sum = new Sheet({ seconds: 0, lines: [] })
    for (const sheet of sheets) sum.absorb(sheet, 1)
    return sum
  }

  get seconds(): number {
    return this.#seconds
  }

  /** Estimates the memory of the sheet. The key of a line repeats the line's texts. */
  get bytes(): number {
    let bytes = SHEET_BYTES
    for (const [key, { sums }] of this.#lines)
      bytes += LINE_BYTES + 2 * heldBytes(key) + heldBytes(sums.answers) + heldBytes(sums.shapes)
    return bytes
  }

  get lines(): SheetLine[] {
    return [...this.#lines.values()]
  }

  add(line: Line, sums: Sums): void {
    const key = lineKey(line)
    const known = this.#lines.get(key)
    if (known !== undefined) this.#lines.set(key, { line, sums: added(known.sums, sums) })
    else if (this.#hasRoomFor(line)) {
      this.#lines.set(key, { line, sums })
      if (isEdgeEnd(line)) this.#edgeEnds++
    }
  }

  #hasRoomFor(line: Line): boolean {
    if (isEdgeEnd(line)) return this.#edgeEnds < EDGE_ENDS_MAX
    const isOwn = !line.isChild && line.part === undefined
    return isOwn || this.#lines.size - this.#edgeEnds < LINES_MAX
  }

  /** Adds a later sheet, after multiplying this one by `weight`. */
  absorb(later: Sheet, weight: number): void {
    this.#seconds = weight * this.#seconds + later.#seconds
    if (weight !== 1)
      for (const [key, { line, sums }] of this.#lines) {
        const faded = added(sums, NOTHING, weight)
        if (faded.count >= COUNT_MIN || faded.openMs >= 1)
          this.#lines.set(key, { line, sums: faded })
        else if (this.#lines.delete(key) && isEdgeEnd(line)) this.#edgeEnds--
      }
    for (const { line, sums } of later.#lines.values()) this.add(line, sums)
  }

  sumsOf(line: Line): Sums {
    return this.#lines.get(lineKey(line))?.sums ?? NOTHING
  }

  /** Adds up the subject's own lines of one operation. */
  own(operation: string | undefined): Sums {
    return this.lines
      .filter(({ line }) => !line.isChild && line.operation === operation)
      .reduce((sum, { sums }) => added(sum, sums), NOTHING)
  }

  save(): SavedSheet {
    const weightOf = ({ line, sums }: SheetLine) =>
      line.isChild || isEdgeEnd(line)
        ? sums.ms + sums.openMs + 1000 * sums.failures
        : Number.MAX_VALUE
    const sorted = this.lines.sort((a, b) => weightOf(b) - weightOf(a))
    const lines = [false, true].flatMap((isEnd) =>
      sorted.filter(({ line }) => isEdgeEnd(line) === isEnd).slice(0, SAVED_LINES_MAX),
    )
    return { seconds: this.#seconds, lines }
  }
}

/** Returns the lines of either sheet that pass a test. */
export function linesIn({ before, now }: Books, isWanted: (line: Line) => boolean): Line[] {
  const all = [...now.lines, ...before.lines].map(({ line }) => line).filter(isWanted)
  return [...new Map(all.map((line) => [lineKey(line), line])).values()]
}

/** Returns how many units are open on average, of those that wait for certain things. */
export function openIn(sheet: Sheet, isWanted: (reason: string | undefined) => boolean): number {
  const ms = sheet.lines
    .filter(({ line }) => !line.isChild && line.operation === OPEN_WORK && isWanted(line.part))
    .reduce((sum, { sums }) => sum + sums.openMs, 0)
  return per(ms, 1000 * sheet.seconds)
}

/** Counts the units of work. One that was given up has failed, even if it never ends. */
export function unitsOf({ count, failures }: Sums): number {
  return Math.max(count, failures)
}

/** Divides, and takes a ratio of nothing for 0. */
export function per(amount: number, units: number): number {
  return units > 0 ? amount / units : 0
}
