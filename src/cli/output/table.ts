/**
 * Tables and colours for people. Colours only where standard output is a terminal; what is painted
 * or stands in a cell is escaped here.
 */
import { createRequire } from 'node:module'
import { createColors } from 'picocolors'
import { printable } from './lines.ts'
import { isDecorated } from './outcome.ts'

const require = createRequire(import.meta.url)

type Paint = (text: string) => string

const { blue, bold, dim, gray, green, red, yellow } = createColors(isDecorated(process.stdout))

/** Of standard output. */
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

/** The text of a cell, the lines of one, or a text with a colour. */
export type Cell = string | readonly string[] | { readonly text: string; readonly paint: Paint }

export interface TableContent {
  readonly title?: string
  readonly head: readonly string[]
  readonly rows: readonly (readonly Cell[])[]
}

/** Lines of a table, without a newline at the end. */
export function tableText({ head, rows, title }: TableContent): string {
  // Most commands draw no table, and the library is eleven modules.
  const Table: typeof import('cli-table3') = require('cli-table3')
  const table = new Table({ head: head.map(colors.bold), style: { head: [], border: [] } })
  // The library takes minutes to draw a cell of a thousand lines. So each line is a row, and the
  // borders between them are taken out.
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

/** The head, and a border on each side of it. */
const LINES_ABOVE_ROWS = 3

/** A row of the table for each line that the highest cell has. */
function linesOfRow(row: readonly Cell[]): string[][] {
  const cells = row.map(cellLines)
  return Array.from({ length: Math.max(1, ...cells.map(({ length }) => length)) }, (_, line) =>
    cells.map((lines) => lines[line] ?? ''),
  )
}

export function printTable(content: TableContent): void {
  process.stdout.write(`${tableText(content)}\n`)
}

function cellLines(cell: Cell): readonly string[] {
  if (typeof cell === 'string') return [printable(cell)]
  return 'paint' in cell ? [cell.paint(cell.text)] : cell.map(printable)
}

/** Seconds since the epoch as `YYYY-MM-DD HH:MM:SS`, local time. */
export function localTime(seconds: unknown, absent = '-'): string {
  return zonedTime(seconds, undefined, absent)
}

/**
 * The same in a time zone such as `Europe/Berlin`; local time if this machine does not know the
 * zone.
 */
export function zonedTime(seconds: unknown, timeZone: string | undefined, absent = '-'): string {
  if (typeof seconds !== 'number' || !Number.isFinite(seconds) || seconds <= 0) return absent
  const date = new Date(seconds * 1000)
  try {
    // Sweden writes dates as ISO 8601 does.
    return date.toLocaleString('sv-SE', timeZone === undefined ? undefined : { timeZone })
  } catch {
    return date.toLocaleString('sv-SE')
  }
}

/** The words may come from elsewhere: a map has no others than these. */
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

/** A health status or severity, or another text, in the colour of the status. */
export function colored(status: string, text = status): string {
  return (byHealth.get(status) ?? printable)(text)
}

/** The same as a cell of a table. */
export function coloredCell(status: string, text = status): Cell {
  return { text, paint: (shown) => colored(status, shown) }
}

const CELL_WIDTH = 60
const WRAPPED = new RegExp(`.{1,${CELL_WIDTH}}(?:\\s+|$)|\\S+(?:\\s+|$)`, 'g')

/** A sentence as the lines of a cell. */
export function wrappedLines(text: string): string[] {
  return (text.match(WRAPPED) ?? []).map((line) => line.trimEnd())
}
