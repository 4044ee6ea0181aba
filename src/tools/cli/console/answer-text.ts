/**
 * Formats a node's response either as plain lines for tools such as grep, or as a table for people.
 */
import { memberAt } from '../../../core/base/index.ts'
import type { KnownProblems } from '../doctor/known-problems.ts'
import { type NamedText, nodeNames } from '../doctor/node-names.ts'
import type { JsonAnswer, MonitorClient } from '../monitoring/client.ts'
import { bodyText, memberLines } from '../output/body-output.ts'
import { gapLines } from '../output/gap-notice.ts'
import { exactJson } from '../output/json-output.ts'
import { listAt, numberAt, objectAt, textAt } from '../output/json-value.ts'
import { type Cell, coloredCell, localTime, tableText, wrappedLines } from '../output/table.ts'
import type { Subject } from './subjects.ts'

/** The response fields that are metadata rather than requested data. */
const METADATA_FIELDS = [
  'request_id',
  'observed_at',
  'page',
  'asked',
  'answered',
  'known_since',
  'gaps',
  'more_gaps',
]

/**
 * Formats a response with one line per item.
 * @param isFiltered Whether the output goes to a filter. If so, a response that describes a single
 *   object gets one line per field.
 */
export function linesOf(
  answer: JsonAnswer,
  { columnsOf, rows }: Subject,
  isFiltered: boolean,
): string {
  const body = exactJson(answer.text)
  const members = Object.entries(objectAt(body)).filter(([name]) =>
    rows === undefined
      ? !METADATA_FIELDS.includes(name)
      : rows.some((row) => row === name || row.startsWith(`${name}.`)),
  )
  const shown = members.filter(([, value]) => !Array.isArray(value) || value.length > 0)
  if (shown.length === 0) return ''
  const text = JSON.stringify(Object.fromEntries(shown))
  const isSingle = rows === undefined && columnsOf === undefined
  return isFiltered && isSingle ? memberLines(text) : bodyText(text, 'compact')
}

/**
 * Formats a response as a table for people. Node URLs in free-text columns are replaced by node
 * names.
 */
export async function tableOf(
  { body, text }: JsonAnswer,
  { areProblems, columnsOf = {}, none = 'There is none.', ...subject }: Subject,
  client: MonitorClient,
): Promise<string> {
  const lists = subject.rows ?? Object.keys(columnsOf).filter((name) => name in body)
  const columns = subject.columns ?? columnsOf[lists[0] ?? '']
  const members = Object.entries(objectAt(exactJson(text))).filter(
    ([name]) => !METADATA_FIELDS.includes(name),
  )
  const items = lists.flatMap((name) => memberAt(body, ...name.split('.')) ?? [])
  const isEmpty = members.every(([, value]) => Array.isArray(value) && value.length === 0)
  if (isEmpty || (lists.length > 0 && items.length === 0)) return none
  if (areProblems)
    return problemTexts(listAt(body, 'problems') as KnownProblems['problems'], client)
  if (columns === undefined) return bodyText(JSON.stringify(Object.fromEntries(members)), 'table')
  const isNamed = columns.some((column) => FREE_TEXT_COLUMNS.has(column))
  const named = isNamed && NODE_URL.test(text) ? await nodeNames(client) : (same: string) => same
  return tableText({
    head: columns.map(headOf),
    rows: items.map((item) => columns.map((column) => cellOf(item, column, named))),
  })
}

async function problemTexts(
  problems: KnownProblems['problems'],
  client: MonitorClient,
): Promise<string> {
  const { findingText } = await import('../doctor/report.ts')
  const named = await nodeNames(client)
  return problems
    .map(({ acknowledged, nodes, subject = '', ...problem }) =>
      findingText(
        { ...problem, subject, node: nodes[0] ?? '', ...(acknowledged && { acknowledged }) },
        named,
      ),
    )
    .join('\n\n')
}

/** Derives a column heading from a field path. For example, `causes.text` becomes `causes`. */
function headOf(column: string): string {
  return column
    .replace(/\.text$/, '')
    .replace(/^.*\./, '')
    .replaceAll('_', ' ')
}

const TIMES: ReadonlySet<string> = new Set([
  'at',
  'since',
  'started_at',
  'connected_at',
  'advertised_at',
  'timestamp',
  'until',
])
const STATES: ReadonlySet<string> = new Set(['status', 'severity'])

/** The columns whose text refers to nodes by URL. */
const FREE_TEXT_COLUMNS: ReadonlySet<string> = new Set([
  'causes.text',
  'reason',
  'text',
  'values.nodes',
])
const NODE_URL = /\b(?:ws|tcp)s?:\/\//

function cellOf(item: unknown, column: string, named: NamedText): Cell {
  const values = valuesAt(item, column.split('.'))
  const [first] = values
  if (TIMES.has(column) && typeof first === 'number') return localTime(first)
  if (STATES.has(column) && typeof first === 'string') return coloredCell(first)
  const lines = values
    .map((value) => textOf(value, column === 'path' ? ' > ' : ', '))
    .map((text) => (FREE_TEXT_COLUMNS.has(column) ? named(text) : text))
    .flatMap(wrappedLines)
  return lines.length > 1 ? lines : lines[0] || '-'
}

/**
 * Returns the values at a field path. If the path passes through an array, the result includes the
 * values from every item.
 */
function valuesAt(value: unknown, [name, ...path]: readonly string[]): readonly unknown[] {
  if (name === undefined) return value === null || value === undefined ? [] : [value]
  const member = memberAt(value, name)
  if (path.length === 0 || !Array.isArray(member)) return valuesAt(member, path)
  return member.flatMap((one) => valuesAt(one, path))
}

function textOf(value: unknown, between: string): string {
  if (Array.isArray(value)) return value.map((one) => textOf(one, between)).join(between)
  if (typeof value === 'number') return String(Math.round(value * 100) / 100)
  return typeof value === 'object' ? JSON.stringify(value) : String(value)
}

/**
 * Returns sentences that say what a response leaves out, so that a partial list is not mistaken for
 * a complete one.
 */
export function missingFrom({ body }: JsonAnswer, { filters = {} }: Subject): string[] {
  const sentences: string[] = []
  if (textAt(body, 'page', 'next_cursor') !== undefined) {
    const word = Object.keys(filters).find((name) => filters[name] === 'limit')
    const advice = word === undefined ? '' : `: ${word} N shows more`
    const { limit, total } = objectAt(body, 'page')
    sentences.push(`These are the first ${limit} of ${total}${advice}.`)
  }
  const silent = (numberAt(body, 'asked') ?? 0) - (numberAt(body, 'answered') ?? 0)
  if (silent > 0) sentences.push(`${silent} ${silent === 1 ? 'node does' : 'nodes do'} not answer.`)
  const pending = numberAt(body, 'nodes_pending') ?? numberAt(body, 'health', 'nodes_pending') ?? 0
  if (pending > 0)
    sentences.push(`${pending} ${pending === 1 ? 'node has' : 'nodes have'} not reported yet.`)
  return [...sentences, ...gapLines(body)]
}
