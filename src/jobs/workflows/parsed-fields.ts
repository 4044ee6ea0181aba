/**
 * Finds the fields that the schema of an event has changed. The event is stored as it was sent,
 * because each run applies the schema itself. So its triggers get these fields beside it.
 */
import { isThenable, type SchemaVerdict, type StandardSchema } from '../../core/base/index.ts'
import { TRIGGERS_CHARACTERS_MAX } from '../wire/browser.ts'

/** The search goes level by level, so the items of a long list do not crowd out a field above. */
const FIELDS_MAX = 200
const OBJECTS_MAX = 1_000
/** Stands for `undefined` in JSON. A list is no key, and equals no value of `where`. */
const CLEARED: readonly never[] = []

type Visit = readonly [prefix: string, sent: unknown, parsed: unknown]

/** Returns the new values by their paths, or undefined if none has changed. */
export function parsedFields(data: unknown, output: unknown): Record<string, unknown> | undefined {
  if (output === undefined) return undefined
  const changed: [string, unknown][] = []
  const visits: Visit[] = [['', data, output]]
  for (const [prefix, sent, parsed] of visits)
    for (const [name, value] of parsedMembers(sent, parsed)) {
      const before: unknown = Object(sent)[name]
      if (value === before) continue
      if (isComparable(value)) changed.push([prefix + name, wireForm(value)])
      if (visits.length < OBJECTS_MAX && [before, value].some(hasFields))
        visits.push([`${prefix}${name}.`, before, value])
    }
  return changed.length === 0 ? undefined : Object.fromEntries(changed.slice(0, FIELDS_MAX))
}

/** Returns a schema that passes each output to `note`, so that it need not run once more. */
export function watching(schema: StandardSchema, note: (output: unknown) => void): StandardSchema {
  function noted(verdict: SchemaVerdict): SchemaVerdict {
    if (verdict.issues === undefined) note(verdict.value)
    return verdict
  }
  function validate(value: unknown): SchemaVerdict | Promise<SchemaVerdict> {
    const verdict = schema['~standard'].validate(value)
    return isThenable(verdict) ? Promise.resolve(verdict).then(noted) : noted(verdict)
  }
  return { '~standard': { version: 1, validate } }
}

/** A schema that replaces an object with a plain value has cleared all fields of that object. */
function parsedMembers(sent: unknown, parsed: unknown): [string, unknown][] {
  if (hasFields(parsed)) return Object.entries(parsed)
  return hasFields(sent) ? Object.keys(sent).map((name) => [name, undefined]) : []
}

function hasFields(value: unknown): value is object {
  return typeof value === 'object' && value !== null && !ArrayBuffer.isView(value)
}

/** No trigger can quote a longer text. */
function isComparable(value: unknown): boolean {
  if (typeof value === 'string') return value.length <= TRIGGERS_CHARACTERS_MAX
  return (
    value === null ||
    Number.isFinite(value) ||
    ['bigint', 'boolean', 'undefined'].includes(typeof value)
  )
}

function wireForm(value: unknown): unknown {
  if (value === undefined) return CLEARED
  return typeof value === 'bigint' ? String(value) : value
}
