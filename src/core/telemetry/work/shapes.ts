/**
 * Describes an answer without its values, so that a callee whose answers have changed can be told
 * from a caller with a bug.
 *
 * Any key may be data, such as a user's name, even one that recurs in many answers. So a shape has
 * only the number of the top-level fields, their types, and a digest of their names that is too
 * short to identify one. An object whose keys are clearly data is just a map.
 */
import { hash64 } from '../../base/index.ts'
import { SHAPE } from './answers.ts'

const FIELDS_MAX = 64
/** Words with at most two digits at the end, such as `unitPrice`, `_id` or `line2`. */
const FIELD_NAME = /^[A-Za-z_$]{1,32}\d{0,2}$/
const DIGEST_VALUES = 256

/**
 * Returns a kind of answer, such as `shape {3 fields: number, string, #5c}`. It has at most 100
 * characters, because other nodes refuse longer ones.
 */
export function shapeOf(answer: unknown): string {
  const isList = Array.isArray(answer)
  const one = isList ? answer[0] : answer
  const text = typeOf(one) === 'object' ? objectText(one as Record<string, unknown>) : typeOf(one)
  if (!isList) return SHAPE + text
  return answer.length === 0 ? `${SHAPE}[]` : `${SHAPE}[${text}]`
}

function typeOf(value: unknown): string {
  if (value === null || value === undefined) return 'null'
  return Array.isArray(value) ? 'array' : typeof value
}

function objectText(object: Record<string, unknown>): string {
  // Binary data has a key for each byte.
  if (ArrayBuffer.isView(object)) return 'bytes'
  const keys = Object.keys(object)
  if (keys.length === 0) return '{}'
  if (keys.length > FIELDS_MAX || !keys.every((key) => FIELD_NAME.test(key))) return 'map'
  const types = keys.sort().map((key) => typeOf(object[key]))
  const digest = digestOf(keys.map((key, at) => `${key}: ${types[at]}`).join(', '))
  const fields = keys.length === 1 ? '1 field' : `${keys.length} fields`
  return `{${fields}: ${[...new Set(types)].sort().join(', ')}, ${digest}}`
}

function digestOf(text: string): string {
  return `#${(hash64(text)[1] % DIGEST_VALUES).toString(16).padStart(2, '0')}`
}
