/**
 * The types of parameters and results, in the notation that all nodes of a mixed cluster
 * understand: `int`, `list[str]`, `float | None`.
 */
import { isObject, isStandardSchema, jsonSchemaOf, type StandardSchema } from '../../base/index.ts'

/** A type name, a JSON Schema (including TypeBox types), or a Standard Schema. */
export type TypeInit = string | JsonSchema | StandardSchema

export interface JsonSchema {
  readonly type?: string | readonly string[]
  readonly items?: JsonSchema
  readonly additionalProperties?: JsonSchema | boolean
  readonly anyOf?: readonly JsonSchema[]
  readonly description?: string
  readonly default?: unknown
}

/** The wire format of a type. */
export interface TypeSpec {
  readonly display: string
  readonly args: readonly string[]
  readonly is_optional: boolean
  readonly module?: string
  readonly qualname?: string
  readonly origin?: string
}

export const ANY: TypeSpec = {
  display: 'Any',
  args: [],
  is_optional: false,
  module: 'typing',
  qualname: 'Any',
}

/** Maps the type names of TypeScript and JSON Schema to their wire names. */
const WORDS: ReadonlyMap<string, string> = new Map([
  ['string', 'str'],
  ['integer', 'int'],
  ['bigint', 'int'],
  ['number', 'float'],
  ['boolean', 'bool'],
  ['object', 'dict'],
  ['array', 'list'],
  ['null', 'None'],
  ['undefined', 'None'],
  ['any', 'Any'],
  ['unknown', 'Any'],
])

const GENERICS: ReadonlyMap<string, string> = new Map([
  ['Array', 'list'],
  ['ReadonlyArray', 'list'],
  ['Set', 'set'],
  ['Record', 'dict'],
  ['Map', 'dict'],
])

export function typeSpecOf(init: TypeInit | undefined): TypeSpec {
  if (init === undefined) return ANY
  if (isStandardSchema(init)) return typeSpecOf(jsonSchemaOf(init))
  if (typeof init !== 'string') return fromDisplay(displayOf(init))
  const display = toWireNotation(init)
  // A type that needs no translation keeps its exact text, including spaces, so that its function's
  // digest does not change.
  return fromDisplay(withoutSpaces(display) === withoutSpaces(init) ? init : display)
}

function withoutSpaces(text: string): string {
  return text.replace(/\s+/g, '')
}

/**
 * Translates a type from TypeScript notation to the wire notation. For example, `string[] | null`
 * becomes `list[str] | None`.
 */
function toWireNotation(type: string): string {
  const members = topLevelParts(type, '|')
  if (members.length > 1) return members.map(toWireNotation).join(' | ')
  const word = type.trim()
  if (word.endsWith('[]')) return `list[${toWireNotation(word.slice(0, -2))}]`
  if (word.startsWith('(') && word.endsWith(')')) return toWireNotation(word.slice(1, -1))
  const generic = /^(\w+)\s*[[<](.*)[\]>]$/s.exec(word)
  if (generic === null) return WORDS.get(word) ?? word
  const [, name = '', inner = ''] = generic
  return `${GENERICS.get(name) ?? name}[${topLevelParts(inner, ',').map(toWireNotation).join(', ')}]`
}

/** Splits a text at the separators that are outside any brackets. */
function topLevelParts(text: string, separator: string): string[] {
  const parts: string[] = []
  let from = 0
  let depth = 0
  for (let i = 0; i < text.length; i++) {
    const c = text[i] as string
    if ('[<('.includes(c)) depth++
    else if (']>)'.includes(c)) depth--
    else if (c === separator && depth === 0) {
      parts.push(text.slice(from, i).trim())
      from = i + 1
    }
  }
  parts.push(text.slice(from).trim())
  return parts
}

function displayOf(schema: JsonSchema): string {
  if (schema.anyOf !== undefined) return schema.anyOf.map(displayOf).join(' | ')
  if (Array.isArray(schema.type))
    return schema.type.map((word: string) => WORDS.get(word) ?? word).join(' | ')
  if (schema.type === 'array')
    return schema.items === undefined ? 'list' : `list[${displayOf(schema.items)}]`
  if (schema.type === 'object' && typeof schema.additionalProperties === 'object')
    return `dict[str, ${displayOf(schema.additionalProperties)}]`
  return typeof schema.type === 'string' ? (WORDS.get(schema.type) ?? schema.type) : 'Any'
}

function fromDisplay(display: string): TypeSpec {
  const members = topLevelParts(display, '|')
  if (members.length > 1) {
    return {
      display,
      args: members,
      is_optional: members.includes('None'),
      module: 'typing',
      qualname: 'Union',
      origin: 'Union',
    }
  }
  if (display === 'Any') return ANY
  const generic = /^(list|dict|tuple|set)\[(.*)\]$/.exec(display)
  if (generic !== null) {
    const [, origin = '', inner = ''] = generic
    return {
      display,
      args: topLevelParts(inner, ','),
      is_optional: false,
      module: 'builtins',
      qualname: origin,
      origin,
    }
  }
  return { display, args: [], is_optional: false, module: 'builtins', qualname: display }
}

/**
 * Returns whether a value matches the outermost shape of a type. An unknown type name matches every
 * value.
 */
export function accepts(type: TypeSpec, value: unknown): boolean {
  if (type === ANY) return true
  const words = type.origin === 'Union' ? type.args : [type.origin ?? type.display]
  return words.some((word) => acceptsWord(word, value))
}

function acceptsWord(word: string, value: unknown): boolean {
  switch (word.replace(/\[.*/, '')) {
    case 'int':
      return Number.isInteger(value) || typeof value === 'bigint'
    case 'float':
      return typeof value === 'number' || typeof value === 'bigint'
    case 'str':
      return typeof value === 'string'
    case 'bool':
      return typeof value === 'boolean'
    case 'list':
    case 'tuple':
    case 'set':
      return Array.isArray(value)
    case 'dict':
      return isObject(value)
    case 'None':
      return value === null
    default:
      return true
  }
}
