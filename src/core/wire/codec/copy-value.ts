/**
 * Copies a value that is handed over between an application and MPREG. A method that encodes its
 * value before its first `await` needs no copy. Every other one calls {@link copyValue}.
 */
import { ELEMENTS_MAX, isNativeRaw, RawJson } from './json.ts'

type Fields = Record<string, unknown>

/**
 * An instance of an application's class is usually flattened to what would be encoded of it. But a
 * receiver may use the object itself, whose private state cannot be copied. With this function, the
 * copy keeps the instances, and every other object for which it returns true.
 */
type Keeping = (object: object) => boolean

export const KEEP_INSTANCES: Keeping = () => false

const LISTED_MAX = 16

/**
 * Returns a copy that is encoded as the value is now, both as plain JSON and as rich values.
 *
 * It never throws. What cannot be encoded stays in the copy, so the error comes from the encoder,
 * in the same form and at the same place as without a copy.
 */
export function copyValue<T>(value: T, keeping?: Keeping): T {
  if (typeof value !== 'object' || value === null) return value
  try {
    return new Copier(keeping).copy(value) as T
  } catch {
    // A getter or `toJSON` has thrown, or the value is too deep. The encoder meets the same fault.
    return value
  }
}

/** Remembers its copies, so that a cycle ends and an object that occurs twice is copied once. */
class Copier {
  readonly #keeping: Keeping | undefined
  /** The first originals, each followed by its copy. A short list is faster than a map. */
  readonly #first: object[] = []
  #further: Map<object, object> | undefined

  constructor(keeping: Keeping | undefined) {
    this.#keeping = keeping
  }

  copy(original: unknown): unknown {
    if (typeof original !== 'object' || original === null) return original
    const first = this.#first
    for (let at = 0; at < first.length; at += 2) if (first[at] === original) return first[at + 1]
    return this.#further?.get(original) ?? this.#copyObject(original as Fields)
  }

  #copyObject(original: Fields): object {
    const keeping = this.#keeping
    if (keeping?.(original)) return original
    const prototype = Object.getPrototypeOf(original)
    const isPlain = prototype === Object.prototype
    const made = (isPlain ? { ...original } : shallowCopy(original)) as Fields
    const losesClass = !isPlain && Object.getPrototypeOf(made) !== prototype
    if ((keeping && losesClass) || made === original) return original
    if (this.#first.length < 2 * LISTED_MAX) this.#first.push(original, made)
    else this.#further = (this.#further ?? new Map()).set(original, made)
    const toJSON = keeping ? undefined : original.toJSON
    // A Date and a Buffer have their `toJSON` also as a copy. A subclass may change its result.
    const hasOwnForm =
      typeof toJSON === 'function' &&
      (toJSON !== made.toJSON || Object.hasOwn(made, 'toJSON') || losesClass)
    if (isPlain) this.#copyFields(made, hasOwnForm)
    else this.#copyMembers(original, made, hasOwnForm)
    if (!hasOwnForm) return made
    const json = this.copy(toJSON.call(original))
    return Object.assign(made, { toJSON: (): unknown => json })
  }

  /** @param dropsFields The fields of an object with `toJSON` may lead to a large unused graph. */
  #copyMembers(original: object, made: Fields, dropsFields: boolean): void {
    if (Array.isArray(made)) for (let at = 0; at < made.length; at++) made[at] = this.copy(made[at])
    else if (made instanceof Map)
      for (const [key, one] of original as typeof made) made.set(this.copy(key), this.copy(one))
    else if (made instanceof Set)
      for (const one of original as typeof made) made.add(this.copy(one))
    else if (!ArrayBuffer.isView(made)) this.#copyFields(made, dropsFields)
  }

  #copyFields(made: Fields, areDropped: boolean): void {
    for (const key in made) {
      const field = made[key]
      if (typeof field === 'object') made[key] = areDropped ? null : this.copy(field)
    }
  }
}

/** Returns the object itself if it is immutable or no data. A map or a set is returned empty. */
function shallowCopy(value: object): object {
  if (Array.isArray(value)) return value.length > ELEMENTS_MAX ? value : [...value]
  if (isNativeRaw?.(value)) return value
  if (Object.getPrototypeOf(value) === null) return { __proto__: null, ...value }
  if (value instanceof Date) return new Date(value)
  if (value instanceof Map) return new Map()
  if (value instanceof Set) return new Set()
  // The `slice` of a Buffer would share its bytes.
  if (value instanceof Uint8Array) return Uint8Array.prototype.slice.call(value)
  if (value instanceof ArrayBuffer) return value.slice(0)
  if (value instanceof Error) return { name: value.name, message: value.message }
  const isOpaque =
    [Promise, RawJson, RegExp, WeakMap].some((type) => value instanceof type) ||
    ArrayBuffer.isView(value) ||
    // An abort signal may come from a polyfill or from another realm.
    ('aborted' in value && 'addEventListener' in value)
  return isOpaque ? value : { ...value }
}
