/** Checks the partial results of a function before they leave. Pages do not bundle this file. */
import { InOrder, type SchemaVerdict, type StandardSchema } from '../../base/index.ts'
import { copyValue, type RawJson } from '../../wire/browser.ts'
import { ResultSchemaError } from '../errors.ts'
import { checkInOrder } from './check-in-order.ts'
import type { FunctionResults } from './checks.ts'
import { checkedResult } from './results.ts'
import { strip, then } from './strip.ts'
import { PLAIN_JSON, type ValueForm } from './value-forms.ts'

type Report = (part: unknown) => Promise<void>

const NO_ITEM = Symbol()

/**
 * Returns a part as it leaves, or a promise of that. Without `yields`, an object or a list must fit
 * `returns` as a whole result or as an item of one. A text or a number has no fields to strip, and
 * passes.
 * @throws {ResultSchemaError} If the part does not fit.
 */
export function leavingPart(
  { form, fun, returns, yields }: Omit<FunctionResults, 'strip'>,
  part: unknown,
): unknown {
  let checked = part
  if (yields !== undefined) checked = checkedResult(yields, part, form, `a part of '${fun}'`)
  else if (returns !== undefined && typeof part === 'object' && part !== null)
    checked = asResultOrItem(returns, copyValue(part), form, fun)
  return then(checked, (done) => form.encode(done))
}

/** Does the same for the partial results of one call, and keeps their order. */
export function reportingParts(results: FunctionResults, report: Report): Report {
  const order = new InOrder()
  return async (given) => {
    const check = () => then(leavingPart(results, copyValue(given)), (value) => ({ value }))
    await checkInOrder(order, check, ({ value }) => report(value))
  }
}

/**
 * Returns the list of a generator's encoded parts as it leaves. It must fit `returns`, unless that
 * schema stands in for `yields` and describes a single part, or stands beside `yields` and only
 * describes what the generator may return.
 * @throws {ResultSchemaError} If the list does not fit.
 */
export async function leavingList(
  results: FunctionResults,
  list: readonly RawJson[],
): Promise<unknown> {
  const { form, returns, yields } = results
  if (returns === undefined) return list
  const parts = () => list.map((part) => form.decode(part.parse()))
  try {
    return await results.strip(form === PLAIN_JSON ? list : parts())
  } catch (error) {
    if (!(error instanceof ResultSchemaError)) throw error
    if (await (yields === undefined ? describesPart(returns, parts()) : allowsNoResult(returns)))
      return list
    throw error
  }
}

/** A schema for an optional list does not count, because it may have fields to strip. */
async function allowsNoResult(schema: StandardSchema): Promise<boolean> {
  const validate = (input: unknown) => schema['~standard'].validate(input)
  if ((await validate(undefined)).issues && (await validate(null)).issues) return false
  return (await validate([])).issues !== undefined && !refusesItem(await validate([NO_ITEM]))
}

async function describesPart(schema: StandardSchema, parts: readonly unknown[]): Promise<boolean> {
  const validate = (input: unknown) => schema['~standard'].validate(input)
  for (const part of parts) if ((await validate(part)).issues === undefined) return true
  if (parts.length > 0) return false
  const probe = await validate([NO_ITEM])
  return probe.issues !== undefined && !refusesItem(probe)
}

function asResultOrItem(
  schema: StandardSchema,
  part: unknown,
  form: ValueForm,
  fun: string,
): unknown {
  const json = form.asReceived(part)
  const validate = (input: unknown) => schema['~standard'].validate(input)
  const stripped = (given: unknown, known?: Parameters<typeof strip>[3]) =>
    then(strip(schema, given, form, known), (kept) => kept.value)
  const asList = (list: SchemaVerdict): unknown => {
    if (list.issues === undefined) return stripped([part], { json: [json], output: list.value })
    // A list of one part may only be too short. A schema that is no list refuses it without a path
    // too, but does not look at its items.
    return then(validate([NO_ITEM]), (probe) =>
      refusesItem(probe) && !refusesItem(list)
        ? stripped([part])
        : checkedResult(schema, [part], form, `a part of '${fun}', which has no schema 'yields',`),
    )
  }
  return then(validate(json), (whole) =>
    whole.issues === undefined
      ? stripped(part, { json, output: whole.value })
      : then(then(validate([json]), asList), (items) => (items as unknown[])[0]),
  )
}

function refusesItem({ issues = [] }: SchemaVerdict): boolean {
  return issues.some(
    ({ path: [first] = [] }) => (typeof first === 'object' ? first.key : first) === 0,
  )
}
