/**
 * The three output formats of a response. `json` prints the body with only its whitespace changed,
 * `compact` prints one line of `key=value` pairs per item, and `table` is for people. Nothing else
 * goes to standard output.
 */
import { Option } from 'commander'
import {
  isObject as isAnyObject,
  type JsonObject,
  memberAt,
  printableJson,
} from '../../../core/base/index.ts'
import { exactJson, indentJson, isExactNumber } from './json-output.ts'
import { printable } from './lines.ts'
import { notice } from './remark.ts'
import { type Cell, printTable, tableText } from './table.ts'

const formats = ['table', 'json', 'compact'] as const
export type Format = (typeof formats)[number]

export interface FormatFlags {
  readonly format?: Format
}

export function formatOption(fallback: Format): Option {
  return new Option('--format <format>', `output format (default: ${fallback})`).choices([
    ...formats,
  ])
}

/**
 * Prints a large response body. The table format shows only `fields` unless `isWhole` is set.
 * `json` and `compact` are machine-readable and always complete.
 * @param fields Dotted paths such as `statistics.dead_letters`.
 */
export function printShort(
  text: string,
  format: Format,
  fields: readonly string[],
  isWhole: boolean,
): void {
  if (format !== 'table' || isWhole) return printBody(text, format)
  const body = exactJson(text)
  const rows = fields.map((path) => [path, leafCell(memberAt(body, ...path.split('.')))])
  printTable({ head: ['Field', 'Value'], rows })
  notice('--all shows the rest.')
}

/** Prints a response body, given as JSON text. */
export function printBody(text: string, format: Format): void {
  process.stdout.write(`${bodyText(text, format)}\n`)
}

/** Prints a locally built value as indented JSON. */
export function printJson(value: unknown): void {
  process.stdout.write(`${indentJson(JSON.stringify(value))}\n`)
}

export function bodyText(text: string, format: Format): string {
  if (format === 'json') return indentJson(text)
  const parts = partsOf(exactJson(text))
  return (format === 'compact' ? parts.flatMap(compactLines) : parts.map(tableOf)).join('\n')
}

/**
 * Like the `compact` format, but puts each field outside a list on its own line, so that a line
 * filter can select it.
 */
export function memberLines(text: string): string {
  return partsOf(exactJson(text))
    .flatMap(({ fields = [], ...part }) => [
      ...fields.flatMap((field) => compactLines({ fields: [field] })),
      ...compactLines(part),
    ])
    .join('\n')
}

/** The fields that every response body has, and that say nothing about the requested data. */
const envelopeFields = new Set(['status', 'timestamp'])

interface Part {
  readonly title?: string
  readonly items?: readonly JsonObject[]
  readonly fields?: readonly (readonly [string, unknown])[]
}

/**
 * Splits a body into parts for display: one with all scalar fields by path, and one for each list
 * of objects.
 */
function partsOf(body: unknown): Part[] {
  const fields: [string, unknown][] = []
  const lists: Part[] = []
  const visit = (value: unknown, path: string): void => {
    if (isListOfObjects(value)) lists.push({ title: path, items: value })
    else if (isObject(value) && Object.keys(value).length > 0) {
      for (const [key, member] of Object.entries(value))
        visit(member, path === '' ? key : `${path}.${key}`)
    } else fields.push([path, value])
  }
  if (isObject(body)) {
    const isFailure = body.status !== undefined && body.status !== 'ok'
    for (const [key, value] of Object.entries(body))
      if (isFailure || !envelopeFields.has(key)) visit(value, key)
  } else visit(body, '')
  return [...(fields.length > 0 || lists.length === 0 ? [{ fields }] : []), ...lists]
}

function isObject(value: unknown): value is JsonObject {
  return isAnyObject(value) && !isExactNumber(value)
}

function isListOfObjects(value: unknown): value is readonly JsonObject[] {
  return Array.isArray(value) && value.length > 0 && value.every(isObject)
}

/**
 * Flattens the nested objects of an item. Nested lists are not expanded, so that each item stays
 * one row.
 */
function itemFields(item: JsonObject, path = ''): [string, string][] {
  return Object.entries(item).flatMap(([key, value]): [string, string][] => {
    const name = path === '' ? key : `${path}.${key}`
    return isObject(value) && Object.keys(value).length > 0
      ? itemFields(value, name)
      : [[name, leafText(value)]]
  })
}

function tableOf({ fields = [], items, title }: Part): string {
  if (items === undefined)
    return tableText({
      head: ['Field', 'Value'],
      rows: fields.map(([name, value]) => [name, leafCell(value)]),
    })
  const rows = items.map((item) => new Map(itemFields(item)))
  const head = [...new Set(rows.flatMap((row) => [...row.keys()]))]
  return tableText({
    ...(title && { title }),
    head,
    rows: rows.map((row) => head.map((key) => row.get(key) ?? '-')),
  })
}

function compactLines({ fields = [], items, title }: Part): string[] {
  if (items === undefined)
    return fields.length > 0 ? [pairs(fields.map(([name, value]) => [name, leafText(value)]))] : []
  return items.map((item) => `${title ? `${compactWord(title)} ` : ''}${pairs(itemFields(item))}`)
}

function pairs(fields: readonly (readonly [string, string])[]): string {
  return fields.map(([key, value]) => `${compactWord(key)}=${compactWord(value)}`).join(' ')
}

/**
 * Formats text as a single word, quoting it as a JSON string if it contains whitespace or special
 * characters.
 */
export function compactWord(text: string): string {
  return text === '' || /[\s"=]/.test(text) || printable(text) !== text
    ? printableJson(JSON.stringify(text))
    : text
}

/** Formats a value as a cell. A list that is too wide for the cell gets one line per item. */
function leafCell(value: unknown): Cell {
  const text = leafText(value)
  return text.length > CELL_CHARACTERS_MAX &&
    Array.isArray(value) &&
    value.every((item) => typeof item === 'string')
    ? value
    : text
}

const CELL_CHARACTERS_MAX = 80

function leafText(value: unknown): string {
  if (value === null || value === undefined) return '-'
  if (Array.isArray(value)) {
    const isPlain = value.every((one) => !Array.isArray(one) && !isObject(one))
    if (!isPlain) return JSON.stringify(value)
    return value.map((one) => (isExactNumber(one) ? JSON.stringify(one) : one)).join(',') || '-'
  }
  return typeof value === 'object' ? JSON.stringify(value) : String(value)
}
