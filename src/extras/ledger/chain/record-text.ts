/**
 * Helpers for reading external records, which arrive either as JSON text or as an already parsed
 * object.
 */
import { isObject } from '../../../core/base/index.ts'
import { RawJson } from '../../../core/wire/index.ts'
import type { Timed } from './text.ts'

export type Fields = Readonly<Record<string, unknown>>

/**
 * Matches a timestamp that is written without a fraction or an exponent. Most texts contain none.
 */
const INTEGER_TIME = /"timestamp"\s*:\s*-?\d+(?![\d.eE])/
const INTEGER = /^-?\d+$/

/**
 * Parses JSON, returning integer timestamps as `bigint`.
 * @throws {SyntaxError} If the text is not JSON.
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
 * Returns a record's fields. Strings and {@link RawJson} are parsed, and any other value is used as
 * it is.
 * @param what The expected kind of record, for the error message, such as `a block`.
 * @param Refused The error class to throw if the value is not a JSON object.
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
    throw new Refused(`${what} must be a JSON object: ${(error as Error).message}`, {
      cause: error,
    })
  }
  if (isObject(record)) return record
  throw new Refused(`${what} must be a JSON object`)
}

/** Reads a record's timestamp. The result is NaN if the value is not a valid timestamp. */
export function timeOf(given: unknown): Timed {
  if (typeof given === 'number') return { timestamp: given }
  const timestamp = typeof given === 'bigint' ? Number(given) : Number.NaN
  return Number.isSafeInteger(timestamp)
    ? { timestamp, is_integer_time: true }
    : { timestamp: Number.NaN }
}

/**
 * Whether a timestamp may have been written as an integer, a distinction that is lost if the caller
 * has already parsed the JSON. The record's hash shows which form was used.
 */
export function mayBeInteger({ is_integer_time: isInteger, timestamp }: Timed): boolean {
  return isInteger !== true && Number.isSafeInteger(timestamp)
}

/** Whether a value is a safe integer. */
export function isCount(given: unknown): given is number {
  return Number.isSafeInteger(given)
}

/**
 * Whether a value is a non-empty, well-formed string. A lone surrogate has no UTF-8 encoding, and
 * would be hashed as a different character.
 */
export function isName(given: unknown): boolean {
  return typeof given === 'string' && given !== '' && given.isWellFormed()
}
