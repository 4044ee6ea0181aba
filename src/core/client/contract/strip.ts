/**
 * Removes from an outgoing value the fields that its schema strips, and changes nothing else.
 *
 * The output of the schema cannot be sent in place of the value: the receiver runs the schema too,
 * and would apply its defaults and transformations twice. Standard Schema does not describe which
 * fields a schema knows either, so this file observes the schema in up to three steps:
 *
 * 1. If the output has every field of the value, nothing is stripped.
 * 2. If the value gives the same output without the missing fields, those fields are stripped.
 * 3. Otherwise the schema renames fields, has changing defaults, or rejects the value. Then only
 *    the missing fields that it never read are stripped.
 */
import { isThenable, type StandardSchema } from '../../base/index.ts'
import { type Conforming, copyValue, RawJson } from '../../wire/browser.ts'
import { PLAIN_JSON, type ValueForm } from './value-forms.ts'

type Fields = Record<string, unknown>
type Eventually<T> = T | Promise<T>

/**
 * Returns a promise only if the schema is asynchronous. A value that does not fit is not refused.
 * @param known the value as its receiver gets it and the schema's output, if the caller has them
 *   already
 * @throws EncodingError, and whatever the schema throws
 */
export function strip(
  schema: StandardSchema,
  given: unknown,
  form: ValueForm = PLAIN_JSON,
  known?: { readonly json: unknown; readonly output: unknown },
): Eventually<Conforming> {
  if (typeof given !== 'object' || given === null) return { value: given }
  const validate = (input: unknown) => schema['~standard'].validate(input)
  const json = known === undefined ? form.asReceived(given) : known.json
  const first = known === undefined ? validate(json) : { value: known.output }
  const value = isThenable(first) ? copyValue(given) : given
  const resultOf = (kept: unknown): Conforming => ({
    value: form === PLAIN_JSON ? restore(value, json, kept) : kept,
  })

  const stripUnread = (output: unknown): Eventually<Conforming> => {
    const reads = new WeakMap<object, Set<PropertyKey>>()
    // An object of which the schema reads no field is opaque to it, and stays whole.
    const isUnread = (fields: Fields, key: string) => reads.get(fields)?.has(key) === false
    return then(validate(recording(json, reads)), () => resultOf(prune(json, output, isUnread)))
  }

  return then(first, (verdict) => {
    if (verdict.issues !== undefined) return stripUnread(undefined)
    const kept = prune(json, verdict.value, () => true)
    if (kept === json) return { value }
    return then(validate(kept), (again) =>
      again.issues === undefined && isSame(again.value, verdict.value)
        ? resultOf(kept)
        : stripUnread(verdict.value),
    )
  })
}

export function then<T, U>(value: Eventually<T>, next: (value: T) => Eventually<U>): Eventually<U> {
  return isThenable(value) ? Promise.resolve(value as Promise<T>).then(next) : next(value as T)
}

/** Drops the removable fields that `output` lacks. Unchanged parts keep their identity. */
function prune(
  json: unknown,
  output: unknown,
  isRemovable: (fields: Fields, key: string) => boolean,
): unknown {
  if (isCollection(json)) {
    const members = [...json]
    const kept = prune(members, isCollection(output) ? [...output] : undefined, isRemovable)
    return kept === members ? json : withMembers(json, kept)
  }
  if (!isContainer(json)) return json
  const other: Fields = Object(output)
  const entries: [string, unknown][] = []
  let isChanged = false
  for (const [key, member] of Object.entries(json)) {
    const isMissing = !Array.isArray(json) && !Object.hasOwn(other, key)
    const isRemoved = isMissing && isRemovable(json, key)
    const kept = isRemoved ? undefined : prune(member, other[key], isRemovable)
    if (!isRemoved) entries.push([key, kept])
    isChanged ||= isRemoved || !Object.is(kept, member)
  }
  return isChanged ? withEntries(json, entries) : json
}

/** A view of a JSON value that notes which fields of each object are read. */
function recording(json: unknown, reads: WeakMap<object, Set<PropertyKey>>): unknown {
  if (isCollection(json)) return withMembers(json, recording([...json], reads))
  if (!isContainer(json)) return json
  const entries = Object.entries(json).map(
    ([key, member]) => [key, recording(member, reads)] as const,
  )
  const copy = withEntries(json, entries)
  if (Array.isArray(copy)) return copy
  return new Proxy(copy, {
    get(target, key) {
      if (Object.hasOwn(target, key)) reads.set(json, (reads.get(json) ?? new Set()).add(key))
      return Reflect.get(target, key)
    },
  })
}

/** Gives the kept fields their original values again, such as a Date in place of its text. */
function restore(original: unknown, json: unknown, kept: unknown): unknown {
  if (kept === json) return original
  const source: Fields = Object(original)
  if (source instanceof RawJson || typeof source.toJSON === 'function') return kept
  const entries = Object.entries(kept as Fields).map(
    ([key, member]) => [key, restore(source[key], (json as Fields)[key], member)] as const,
  )
  return withEntries(kept as Fields, entries)
}

/** Instances of the application's classes never count as equal: their state may be hidden. */
function isSame(a: unknown, b: unknown): boolean {
  if (a instanceof Date && b instanceof Date) return a.getTime() === b.getTime()
  if (isCollection(a) && isCollection(b)) return isSame([...a], [...b])
  if (!isContainer(a) || !isContainer(b)) return Object.is(a, b)
  const keys = Object.keys(a)
  return keys.length === Object.keys(b).length && keys.every((key) => isSame(a[key], b[key]))
}

function isContainer(value: unknown): value is Fields {
  if (typeof value !== 'object' || value === null) return false
  const prototype = Object.getPrototypeOf(value)
  return Array.isArray(value) || prototype === Object.prototype || prototype === null
}

/** Only rich values contain these. Their members are matched with a schema's output by position. */
function isCollection(value: unknown): value is Map<unknown, unknown> | Set<unknown> {
  return value instanceof Map || value instanceof Set
}

function withMembers(like: object, members: unknown): object {
  const list = members as [unknown, unknown][]
  return like instanceof Map ? new Map(list) : new Set(list)
}

function withEntries(like: Fields, entries: readonly (readonly [string, unknown])[]): object {
  return Array.isArray(like) ? entries.map(([, member]) => member) : Object.fromEntries(entries)
}
