/** Converts a type from the wire notation into JSON Schema. */
import { type TypeSpec, typeSpecOf } from './type-spec.ts'

type Schema = Readonly<Record<string, unknown>>

const JSON_TYPES: ReadonlyMap<string, string> = new Map([
  ['str', 'string'],
  ['int', 'integer'],
  ['float', 'number'],
  ['bool', 'boolean'],
  ['dict', 'object'],
  ['list', 'array'],
  ['set', 'array'],
  ['tuple', 'array'],
  ['None', 'null'],
])

/** An unknown type name accepts every value, as it does in a call. */
export function schemaOfType({ args, display, origin }: TypeSpec): Schema {
  const inner = args.map((word) => schemaOfType(typeSpecOf(word)))
  if (origin === 'Union') return { anyOf: inner }
  const type = JSON_TYPES.get(origin ?? display)
  if (type === undefined) return {}
  if (origin === 'dict') return { type, additionalProperties: inner[1] ?? {} }
  return origin === 'list' || origin === 'set' ? { type, items: inner[0] ?? {} } : { type }
}
