/** Says in words how the shapes of two answers differ. A shape has no names, only their digest. */
import { counted } from '../../../core/base/index.ts'
import { SHAPE } from '../../../core/telemetry/index.ts'

interface Shape {
  readonly isList: boolean
  /** The type of the answer, or of the first item of a list, as its shape has it. */
  readonly type: string
  /** Set for an object with fields. */
  readonly fields?: { readonly count: number; readonly types: readonly string[] }
}

const FIELDS = /^\{(\d+) fields?: (.+), #\w+\}$/
/** The types whose nouns are irregular, in the singular and the plural. */
const NOUNS: ReadonlyMap<string, readonly [string, string]> = new Map([
  ['{}', ['an empty object', 'empty objects']],
  ['null', ['null', 'nulls']],
  ['bytes', ['binary data', 'binary data']],
  ['array', ['a list', 'lists']],
])

/** Returns the words that follow "the answers now". */
export function shapeChangeText(kind: string, replaced: string | undefined): string {
  const now = parsed(kind)
  if (replaced === undefined) return `have another shape (${nounOf(now)})`
  const before = parsed(replaced)
  if (now.fields === undefined || before.fields === undefined || now.isList !== before.isList)
    return `are ${nounOf(now)} instead of ${nounOf(before)}`
  const have = now.isList ? 'have items with' : 'have'
  const { count, types } = now.fields
  if (count !== before.fields.count)
    return `${have} ${counted(count, 'field')} instead of ${before.fields.count}`
  if (types.join() !== before.fields.types.join())
    return `${have} fields of the ${types.length === 1 ? 'type' : 'types'} ${types.join(' and ')} instead of ${before.fields.types.join(' and ')}`
  // The digest also differs if two fields have swapped their types.
  return `${have} other field names${types.length > 1 ? ', or other types in those fields' : ''}`
}

function parsed(kind: string): Shape {
  const text = kind.slice(SHAPE.length)
  const isList = text.startsWith('[')
  const type = isList ? text.slice(1, -1) : text
  const [, count, types] = FIELDS.exec(type) ?? []
  if (types === undefined) return { isList, type }
  return { isList, type, fields: { count: Number(count), types: types.split(', ') } }
}

function nounOf({ fields, isList, type }: Shape): string {
  if (isList && type === '') return 'an empty list'
  const size = fields && `with ${counted(fields.count, 'field')}`
  const [one, many] = size
    ? [`an object ${size}`, `objects ${size}`]
    : (NOUNS.get(type) ?? [`a ${type}`, `${type}s`])
  return isList ? `a list of ${many}` : one
}
