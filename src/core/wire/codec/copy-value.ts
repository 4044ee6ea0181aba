/**
 * Copies a value that is handed over between an application and MPREG. A method that encodes its
 * value before its first `await` needs no copy. Every other one calls {@link copyValue}.
 */
import { ELEMENTS_MAX, isNativeRaw, RawJson } from './json.ts'

type Fields = Record<string, unknown>

/**
 * What becomes of an instance of an application's class. `'flatten'` takes what would be encoded of
 * it. `'keep'` is for a receiver that uses the object itself, whose private state cannot be copied.
 */
type Instances = 'flatten' | 'keep'

/** The copies so far, so that a cycle ends and an object that occurs twice is copied once. */
type Copies = Map<object, object>

/**
 * Returns a copy that is encoded as the value is now, both as plain JSON and as rich values.
 *
 * It never throws. What cannot be encoded stays in the copy, so the error comes from the encoder,
 * in the same form and at the same place as without a copy.
 */
export function copyValue<T>(value: T, instances: Instances = 'flatten'): T {
  try {
    return copyOf(value, instances, undefined) as T
  } catch {
    // A getter or `toJSON` has thrown, or the value is too deep. The encoder meets the same fault.
    return value
  }
}

/** @param known Undefined at the top, because most values are flat and never need the table. */
function copyOf(original: unknown, instances: Instances, known: Copies | undefined): unknown {
  if (typeof original !== 'object' || original === null) return original
  const earlier = known?.get(original)
  if (earlier !== undefined) return earlier
  const made = shallowCopy(original) as Fields
  if (made === original || (instances === 'keep' && made.constructor !== original.constructor))
    return original
  let copies = known?.set(original, made)
  function copy(member: unknown): unknown {
    if (typeof member !== 'object' || member === null) return member
    copies ??= new Map([[original as object, made]])
    return copyOf(member, instances, copies)
  }

  const { toJSON } = original as Fields
  // A Date and a Buffer have their `toJSON` also as a copy.
  const isInherited = toJSON === made.toJSON && !Object.hasOwn(made, 'toJSON')
  const hasOwnForm = instances === 'flatten' && typeof toJSON === 'function' && !isInherited
  // The fields of an object with its own form are never read, and may lead to a large graph.
  copyMembers(original, made, hasOwnForm ? () => undefined : copy, copy)
  if (!hasOwnForm) return made
  const json = copy(toJSON.call(original))
  return Object.assign(made, { toJSON: (): unknown => json })
}

type Copy = (member: unknown) => unknown

function copyMembers(original: object, made: Fields, copyField: Copy, copy: Copy): void {
  if (made instanceof Map)
    for (const [key, member] of original as typeof made) made.set(copy(key), copy(member))
  else if (made instanceof Set) for (const member of original as typeof made) made.add(copy(member))
  else if (Array.isArray(made)) for (let at = 0; at < made.length; at++) made[at] = copy(made[at])
  else if (!ArrayBuffer.isView(made)) for (const key in made) made[key] = copyField(made[key])
}

/** Returns the object itself if it is immutable or no data. A map or a set is returned empty. */
function shallowCopy(value: object): object {
  if (Array.isArray(value)) return value.length > ELEMENTS_MAX ? value : [...value]
  const prototype = Object.getPrototypeOf(value)
  if (prototype === Object.prototype) return { ...value }
  if (value instanceof RawJson || isNativeRaw?.(value) === true) return value
  if (prototype === null) return Object.assign(Object.create(null), value)
  if (value instanceof Date) return new Date(value)
  if (value instanceof Map) return new Map()
  if (value instanceof Set) return new Set()
  // The `slice` of a Buffer would share its bytes.
  if (value instanceof Uint8Array) return Uint8Array.prototype.slice.call(value)
  if (value instanceof ArrayBuffer) return value.slice(0)
  if (value instanceof Error) return { name: value.name, message: value.message }
  const isOpaque = [AbortSignal, Promise, RegExp, WeakMap].some((type) => value instanceof type)
  return isOpaque || ArrayBuffer.isView(value) ? value : { ...value }
}
