/**
 * Describes a thrown value. Applications throw errors, strings, objects without a prototype,
 * `null`, and objects whose getters throw. Code that reports a failure must cope with all of these,
 * so nothing in this file throws.
 */

export interface Thrown {
  /** The class name of the error, or `Error` if it has none. */
  readonly name: string
  readonly message: string
}

/**
 * The maximum number of characters kept of a message. It is enough for any message written by a
 * person, and small compared with any frame size limit.
 */
const MESSAGE_MAX = 16_384
const FAILURE_MEMBERS = ['name', 'message', 'code', 'rpcCode', 'details', 'explanation'] as const
/** These are read from the details and the explanation, which may inherit them from a class. */
const DETAIL_MEMBERS = ['command', 'error', 'error_type', 'fun', 'reason', 'summary']
const NO_TEXT: Thrown = {
  name: 'Error',
  message: 'a value was thrown that cannot be converted to a string',
}

export function describeThrown(thrown: unknown): Thrown {
  try {
    if (thrown === null || (typeof thrown !== 'object' && typeof thrown !== 'function'))
      return { name: 'Error', message: cut(String(thrown)) }
    const { code, message } = thrown as Readonly<Record<string, unknown>>
    if (typeof message !== 'string') return { name: 'Error', message: cut(textOf(thrown)) }
    // A system error that combines several refused connections has a code and no message.
    return { name: nameOf(thrown), message: cut(message || String(code ?? '')) }
  } catch {
    return NO_TEXT
  }
}

/** Converts a thrown value to an `Error`. A value that already is one is returned unchanged. */
export function errorFrom(thrown: unknown): Error {
  try {
    if (thrown instanceof Error) return thrown
  } catch {
    // `instanceof` throws for a proxy whose traps throw. Such a value is wrapped below.
  }
  const { message, name } = describeThrown(thrown)
  return Object.assign(new Error(message), { name })
}

/**
 * Returns the value itself if the members that describe a failure can be read, and otherwise an
 * `Error` with its description. Code that gets the result needs no guards of its own.
 */
export function readableThrown(thrown: unknown): unknown {
  try {
    if (thrown === null || (typeof thrown !== 'object' && typeof thrown !== 'function'))
      return thrown
    Object.getPrototypeOf(thrown)
    for (const key of FAILURE_MEMBERS) {
      const member = (thrown as Readonly<Record<string, unknown>>)[key]
      if (typeof member === 'object' && member !== null) {
        Object.values(member)
        for (const inherited of DETAIL_MEMBERS) Reflect.get(member, inherited)
      }
    }
    return thrown
  } catch {
    const { message, name } = describeThrown(thrown)
    return Object.assign(new Error(message), { name })
  }
}

/**
 * Returns the name of an error. For a subclass of `Error` that does not set `name`, this is the
 * class name.
 */
function nameOf(thrown: object): string {
  const { constructor: kind, name } = thrown as {
    readonly constructor?: { readonly name?: unknown }
    readonly name?: unknown
  }
  if (typeof name === 'string' && name !== '' && name !== 'Error') return name
  return typeof kind?.name === 'string' && kind.name !== '' && kind.name !== 'Object'
    ? kind.name
    : 'Error'
}

/**
 * Converts an object to text with its own `toString` if it has one, and otherwise by listing its
 * properties.
 */
function textOf(thrown: object): string {
  const { status, toString: print } = thrown as Response
  // The URL is left out, because it may contain a key.
  if (Reflect.get(thrown, Symbol.toStringTag) === 'Response') return `HTTP ${status}`
  if (typeof print === 'function' && print !== Object.prototype.toString && !Array.isArray(thrown))
    return String(thrown)
  try {
    return JSON.stringify(thrown, (_key, value: unknown) =>
      typeof value === 'bigint' ? String(value) : value,
    )
  } catch {
    return `an object with ${Object.keys(thrown).join(', ')}`
  }
}

function cut(text: string): string {
  return text.length <= MESSAGE_MAX
    ? text
    : `${text.slice(0, MESSAGE_MAX)}… (${text.length} characters)`
}
