/**
 * Tables and colours for human-readable output. Colours are used only if standard output is a
 * terminal. This file escapes all text that it colours or puts in a cell.
 */
import { createRequire } from 'node:module'
import { createColors } from 'picocolors'
import { isJsonMode } from './json-mode.ts'
import { jsonLine } from './json-output.ts'
import { printable } from './lines.ts'
import { isDecorated } from './outcome.ts'

const requireHere = createRequire(import.meta.url)

type Paint = (text: string) => string

const { blue, bold, dim, gray, green, red, yellow } = createColors(isDecorated(process.stdout))

/** The colour functions for standard output. */
export const colors = {
  blue: painting(blue),
  bold: painting(bold),
  dim: painting(dim),
  gray: painting(gray),
  green: painting(green),
  red: painting(red),
  yellow: painting(yellow),
} as const

function painting(paint: Paint): Paint {
  return (text) => paint(printable(text))
}

/** A table cell, which is plain text, several lines, or text with a colour. */
export type Cell = string | readonly string[] | { readonly text: string; readonly paint: Paint }

export interface TableContent {
  readonly title?: string
  readonly head: readonly string[]
  readonly rows: readonly (readonly Cell[])[]
}

/** Renders a table, without a trailing newline. */
export function tableText({ head, rows, title }: TableContent): string {
  // Load the library lazily: it consists of eleven modules, and most commands draw no table.
  const Table: typeof import('cli-table3') = requireHere('cli-table3')
  const table = new Table({ head: head.map(colors.bold), style: { head: [], border: [] } })
  // The library takes minutes to draw a cell with a thousand lines. So each line is drawn as its
  // own row, and the borders between those rows are removed afterwards.
  const parts = rows.map(linesOfRow)
  for (const lines of parts) table.push(...lines)
  const drawn = table.toString().split('\n')
  const borders = new Set<number>()
  let at = LINES_ABOVE_ROWS
  for (const { length } of parts) {
    for (let line = 1; line < length; line++) borders.add(at + 2 * line - 1)
    at += 2 * length
  }
  const text = drawn.filter((_, index) => !borders.has(index)).join('\n')
  if (title === undefined) return text
  const indent = Math.max(0, Math.floor((table.width - title.length) / 2))
  return `${' '.repeat(indent)}${colors.bold(title)}\n${text}`
}

/** The number of lines above the first row: the header and its two borders. */
const LINES_ABOVE_ROWS = 3

/** Splits a row into single-line rows, one for each line of its tallest cell. */
function linesOfRow(row: readonly Cell[]): string[][] {
  const cells = row.map(cellLines)
  return Array.from({ length: Math.max(1, ...cells.map(({ length }) => length)) }, (_, line) =>
    cells.map((lines) => lines[line] ?? ''),
  )
}

export function printTable(content: TableContent): void {
  process.stdout.write(`${isJsonMode() ? tableJson(content) : tableText(content)}\n`)
}

function tableJson({ head, rows, title }: TableContent): string {
  const plain = (cell: Cell | undefined) =>
    typeof cell === 'object' && 'paint' in cell ? cell.text : cell
  const items = rows.map((row) =>
    Object.fromEntries(head.map((name, at) => [name, plain(row[at])])),
  )
  return jsonLine({ title, rows: items })
}

function cellLines(cell: Cell): readonly string[] {
  if (typeof cell === 'string') return [printable(cell)]
  return 'paint' in cell ? [cell.paint(cell.text)] : cell.map(printable)
}

/** Formats Unix seconds as `YYYY-MM-DD HH:MM:SS` in local time. */
export function localTime(seconds: unknown, absent = '-'): string {
  return zonedTime(seconds, undefined, absent)
}

/**
 * Like `localTime`, but in a time zone such as `Europe/Berlin`. It falls back to local time if this
 * machine does not know the zone.
 */
export function zonedTime(seconds: unknown, timeZone: string | undefined, absent = '-'): string {
  if (typeof seconds !== 'number' || !Number.isFinite(seconds) || seconds <= 0) return absent
  const date = new Date(seconds * 1000)
  try {
    // The Swedish locale formats dates in ISO 8601 order.
    return date.toLocaleString('sv-SE', timeZone === undefined ? undefined : { timeZone })
  } catch {
    return date.toLocaleString('sv-SE')
  }
}

/**
 * The colour of each status. Status strings may be untrusted, so this is a `Map`, which has no
 * inherited keys.
 */
const byHealth: ReadonlyMap<string, Paint> = new Map([
  ['healthy', colors.green],
  ['ok', colors.green],
  ['info', colors.blue],
  ['degraded', colors.yellow],
  ['warning', colors.yellow],
  ['critical', colors.red],
  ['unhealthy', colors.red],
  ['error', colors.red],
  ['unavailable', colors.gray],
])

/**
 * Colours `text` according to a health status or severity. The text defaults to the status itself.
 */
export function colored(status: string, text = status): string {
  return (byHealth.get(status) ?? printable)(text)
}

/** Like `colored`, but returns a table cell. */
export function coloredCell(status: string, text = status): Cell {
  return { text, paint: (shown) => colored(status, shown) }
}

const CELL_WIDTH = 60
const WRAPPED = new RegExp(`.{1,${CELL_WIDTH}}(?:\\s+|$)|\\S+(?:\\s+|$)`, 'g')

/** Wraps text into the lines of a table cell. */
export function wrappedLines(text: string): string[] {
  return (text.match(WRAPPED) ?? []).map((line) => line.trimEnd())
}
