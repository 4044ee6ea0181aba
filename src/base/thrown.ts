/**
 * Describes a thrown value. Programs throw errors, texts, objects without a prototype, `null`, and
 * objects whose getters throw; code that reports a failure must not fail over them. Nothing here
 * throws.
 */

export interface Thrown {
  /** Class of the error; `Error` if it has none. */
  readonly name: string
  readonly message: string
}

/**
 * Longest part of a message that is kept, characters: enough for what people write, and small
 * beside any limit of a frame.
 */
const MESSAGE_MAX = 16_384
const NO_TEXT: Thrown = { name: 'Error', message: 'a value was thrown that has no text' }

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

/** The same as an error: itself, if it is one. */
export function errorFrom(thrown: unknown): Error {
  try {
    if (thrown instanceof Error) return thrown
  } catch {
    // A proxy whose traps throw.
  }
  const { message, name } = describeThrown(thrown)
  return Object.assign(new Error(message), { name })
}

/** A class that extends `Error` and sets no name is known by its class name. */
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

/** An object with a text of its own is shown as that text, any other by its members. */
function textOf(thrown: object): string {
  const { toString: print } = thrown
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
