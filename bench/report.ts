/**
 * The output of a benchmark: a human-readable table, followed by one machine-readable JSON object
 * on the last line.
 */
import type { PairOutcome } from './pairs.ts'
import type { Summary } from './statistics.ts'

export interface Result {
  readonly median: number
  readonly min: number
  readonly max: number
  readonly unit: string
}

export class Report {
  readonly #bench: string
  readonly #results: Record<string, Result> = {}
  readonly #ratios: Record<string, number> = {}
  readonly #rows: string[][] = []
  readonly #ratioRows: string[][] = []
  readonly #notes: string[] = []

  constructor(bench: string) {
    this.#bench = bench
  }

  result(name: string, unit: string, summary: Summary): void {
    const { median, min, max, lower, upper, count } = summary
    this.#results[name] = { median: rounded(median), min: rounded(min), max: rounded(max), unit }
    this.#rows.push([name, ...[median, lower, upper, min, max].map(shown), unit, String(count)])
  }

  /**
   * Adds both contenders of a comparison and their ratio to the report.
   * @param target The target for the ratio, as text, such as `>= 0.9`.
   */
  pair(
    ratioName: string,
    unit: string,
    names: readonly [string, string],
    outcome: PairOutcome,
    target: string,
  ): void {
    this.result(names[0], unit, outcome.ours)
    this.result(names[1], unit, outcome.theirs)
    this.ratio(ratioName, outcome.ratio, target)
    if (outcome.monitoring === undefined) return
    this.result(`${names[0]}_unmonitored`, unit, outcome.monitoring.theirs)
    this.ratio(`${names[0]}_vs_unmonitored`, outcome.monitoring.ratio, '')
  }

  ratio(name: string, value: Summary, target: string): void {
    this.#ratios[name] = Number(value.median.toFixed(3))
    this.#ratioRows.push([name, describeRatio(value), target, String(value.count)])
  }

  note(line: string): void {
    this.#notes.push(line)
  }

  print(): void {
    printTable(['measure', 'median', '25 %', '75 %', 'min', 'max', 'unit', 'runs'], this.#rows)
    if (this.#ratioRows.length > 0)
      printTable(['ratio of pairs', 'median', 'target', 'pairs'], this.#ratioRows)
    for (const note of this.#notes) console.log(note)
    console.log(
      JSON.stringify({ bench: this.#bench, results: this.#results, ratios: this.#ratios }),
    )
  }
}

/** Describes a ratio with its 95 % interval. If the interval includes 1, neither side is ahead. */
function describeRatio({ median, medianInterval }: Summary): string {
  if (medianInterval === undefined) return `${median.toFixed(2)} (too few pairs for an interval)`
  const [from, to] = medianInterval
  const interval = `95 % interval ${from.toFixed(2)} to ${to.toFixed(2)}`
  return from <= 1 && to >= 1
    ? `the same (${median.toFixed(2)}, ${interval})`
    : `${median.toFixed(2)} (${interval})`
}

function printTable(head: readonly string[], rows: readonly (readonly string[])[]): void {
  const lines = [head, ...rows]
  const widths = head.map((_, column) =>
    Math.max(...lines.map((cells) => (cells[column] as string).length)),
  )
  for (const [number, cells] of lines.entries()) {
    // Names and units are left-aligned, and numbers are right-aligned.
    const shownCells = cells.map((cell, column) =>
      /[a-z]/i.test(rows[0]?.[column] ?? '')
        ? cell.padEnd(widths[column] as number)
        : cell.padStart(widths[column] as number),
    )
    console.log(shownCells.join('  ').trimEnd())
    if (number === 0) console.log(widths.map((width) => '-'.repeat(width)).join('  '))
  }
  console.log()
}

function shown(value: number): string {
  return Math.abs(value) >= 1000 ? Math.round(value).toLocaleString('en') : String(rounded(value))
}

/** Rounds to four significant digits, or to an integer if the integer part is longer than that. */
function rounded(value: number): number {
  return Math.abs(value) >= 1000 ? Math.round(value) : Number(value.toPrecision(4))
}
