/**
 * Checks a result against its schema before it leaves. Fields can only be stripped from a value
 * that has the declared shape, so one that does not fit is refused.
 */
import { isThenable, type StandardSchema } from '../../base/index.ts'
import { conformReceived, copyValue, SchemaError } from '../../wire/browser.ts'
import { ResultSchemaError } from '../errors.ts'
import { strip } from './strip.ts'
import type { ValueForm } from './value-forms.ts'

const PATHS_MAX = 3
/** The key of a record is a part of the value, so a path keeps only what looks like a field. */
const FIELD = /^(?:[a-z_$][a-z_$]{0,40}\d{0,2}|\d{1,6})$/i

/**
 * Returns a result without the fields that its schema strips, or a promise of it if the schema is
 * asynchronous.
 * @param what Describes the value in the error's message, such as "the result of 'price'".
 * @throws {ResultSchemaError} If the result, as its receiver would get it, does not fit.
 */
export function checkedResult(
  schema: StandardSchema,
  given: unknown,
  form: ValueForm,
  what: string,
): unknown {
  const json = form.asReceived(given ?? null)
  const refuse = (error: unknown): never => {
    throw error instanceof SchemaError ? mismatch(what, error) : error
  }
  const stripped = (value: unknown, output: unknown) => {
    const kept = strip(schema, value, form, { json, output })
    return isThenable(kept) ? kept.then((done) => done.value) : kept.value
  }
  try {
    const checked = conformReceived(schema, json, 'result', what)
    if (!isThenable(checked)) return stripped(given, checked.value)
    const value = copyValue(given)
    return checked.then((done) => stripped(value, done.value), refuse)
  } catch (error) {
    return refuse(error)
  }
}

/** The issues' own messages may quote the value, so only their paths are named. */
function mismatch(what: string, { issues }: SchemaError): ResultSchemaError {
  const paths = issues.map(({ path }) => path.map((key) => (FIELD.test(`${key}`) ? key : '…')))
  const places = [...new Set(paths.map((path) => path.join('.')))].slice(0, PATHS_MAX)
  return new ResultSchemaError(
    `${what} does not fit the contract at ${places.join(', ')}, so it was not sent. Correct the code or the schema. The schema checks the value after serialization, so without richValues a Date is a string`,
  )
}
