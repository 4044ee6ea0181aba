/** Reading records that come from elsewhere: as text, or as an object that somebody has parsed. */
import { isObject } from '../../../base/index.ts'
import { RawJson } from '../../../wire/index.ts'
import type { Timed } from './text.ts'

export type Fields = Readonly<Record<string, unknown>>

/** Times that are written without a fraction or an exponent. Most texts have none. */
const INTEGER_TIME = /"timestamp"\s*:\s*-?\d+(?![\d.eE])/
const INTEGER = /^-?\d+$/

/**
 * The value of a JSON text, in which integer times are `bigint`.
 * @throws SyntaxError
 */
function parseRecord(text: string): unknown {
  if (!INTEGER_TIME.test(text)) return JSON.parse(text)
  return JSON.parse(text, (key, value: unknown, context?: { source?: string }) =>
    key === 'timestamp' && typeof value === 'number' && INTEGER.test(context?.source ?? '')
      ? BigInt(value)
      : value,
  )
}

/**
 * The members of a record. Text and {@link RawJson} are parsed, anything else is taken as it is.
 * @param what it should be: `a block`
 * @param Refused the error for what is none
 */
export function fieldsOf(
  given: unknown,
  what: string,
  Refused: new (message: string, options?: ErrorOptions) => Error,
): Fields {
  const text = given instanceof RawJson ? given.text : given
  let record = text
  try {
    if (typeof text === 'string') record = parseRecord(text)
  } catch (error) {
    throw new Refused(`${what} is a JSON object: ${(error as Error).message}`, { cause: error })
  }
  if (isObject(record)) return record
  throw new Refused(`${what} is a JSON object`)
}

/** The time of a record; NaN for what is none. */
export function timeOf(given: unknown): Timed {
  if (typeof given === 'number') return { timestamp: given }
  const timestamp = typeof given === 'bigint' ? Number(given) : Number.NaN
  return Number.isSafeInteger(timestamp)
    ? { timestamp, is_integer_time: true }
    : { timestamp: Number.NaN }
}

/**
 * Whether a time can have been written as an integer, and lost that when somebody parsed the text.
 * The hash that came with the record shows which it was.
 */
export function mayBeInteger({ is_integer_time: isInteger, timestamp }: Timed): boolean {
  return isInteger !== true && Number.isSafeInteger(timestamp)
}

/** Whether a value is an integer that JavaScript holds exactly. */
export function isCount(given: unknown): given is number {
  return Number.isSafeInteger(given)
}

/** A text that has bytes: a lone surrogate has none, and would be hashed as another character. */
export function isName(given: unknown): boolean {
  return typeof given === 'string' && given !== '' && given.isWellFormed()
}
