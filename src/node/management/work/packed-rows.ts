/**
 * The rows of one period as compressed text, which is how the history keeps them in memory and on
 * disk. The text has one line of JSON for each row, so a query parses only the rows that it needs.
 */
import { deflateRawSync, inflateRawSync } from 'node:zlib'
import type {
  Durations,
  WorkCell,
  WorkKind,
  WorkLabels,
  WorkRow,
} from '../../../core/wire/index.ts'
import { isOfCaller, topRows } from './top-rows.ts'

/** A simulated node may not use zlib, so it keeps plain text, which has room for fewer rows. */
export type Encoding = 'deflate' | 'plain'

/** Bounds the time that reading a period takes, however well its rows compress. */
const ROWS_MAX = 600
const UNPACKED_BYTES_MAX = 4_000_000
/**
 * The caller's end of a call repeats the callee's row. A reader that does not know this mark skips
 * the line, and so does not count the call twice.
 */
const CALLER_END_MARK = '^'
/** A stored line may begin with one of these characters, which says nothing about its row. */
const MARKS: ReadonlySet<string> = new Set([' ', '~', '|', CALLER_END_MARK])

/** Folds the lesser rows into "other" rows until the text is at most `charactersMax` long. */
export function packRows(
  rows: readonly WorkRow[],
  charactersMax: number,
  encoding: Encoding = 'deflate',
): string {
  for (let max = Math.min(rows.length, ROWS_MAX); ;) {
    const lines = topRows(rows, max).map(lineOf)
    const text = lines.sort().join('\n')
    const packed = encoding === 'plain' ? text : deflateRawSync(text).toString('base64')
    if (packed.length <= charactersMax || max === 0) return packed
    max = Math.floor((0.9 * max * charactersMax) / packed.length)
  }
}

/**
 * Returns all rows, those of one kind, or those of one subject.
 * @throws Error if the text is damaged
 */
export function unpackRows(packed: string, kind?: WorkKind, name?: string): WorkRow[] {
  const wanted = kind === undefined ? [] : [kind, ...(name === undefined ? [] : [name])]
  const prefix = JSON.stringify(wanted).slice(0, -1)
  // Base64 has no brackets, so the first character tells the encodings apart.
  const text = unmarked(packed).startsWith('[')
    ? packed
    : inflateRawSync(Buffer.from(packed, 'base64'), {
        maxOutputLength: UNPACKED_BYTES_MAX,
      }).toString()
  return text
    .split('\n')
    .map(unmarked)
    .filter((line) => line.startsWith(prefix))
    .map((line) => {
      const [kind, name, labels, cell] = JSON.parse(line) as Line
      return { kind, name, labels, cell }
    })
}

type Line = [WorkKind, string, WorkLabels, WorkCell]

function lineOf(row: WorkRow): string {
  const line = JSON.stringify([row.kind, row.name, row.labels, rounded(row.cell)])
  return isOfCaller(row) ? CALLER_END_MARK + line : line
}

function unmarked(line: string): string {
  return MARKS.has(line.charAt(0)) ? line.slice(1) : line
}

/** Drops the digits of sums that are only noise, because they do not compress. */
function rounded({ own, total, wait, ...counts }: WorkCell): WorkCell {
  const short = ({ buckets, sum_ms }: Durations): Durations => ({
    sum_ms: Number(sum_ms.toPrecision(4)),
    buckets,
  })
  return {
    ...counts,
    ...(wait && { wait: short(wait) }),
    ...(total && { total: short(total) }),
    ...(own && { own: short(own) }),
  }
}
