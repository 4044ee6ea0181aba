/**
 * Locates values in JSON text without parsing it. All positions are string indexes. The text must
 * already have been accepted by `JSON.parse`.
 */

const QUOTE = 34
const BACKSLASH = 92
const COMMA = 44
const COLON = 58
const OPEN_OBJECT = 123
const CLOSE_OBJECT = 125
const OPEN_ARRAY = 91
const CLOSE_ARRAY = 93

export function skipSpace(text: string, at: number): number {
  let i = at
  for (
    let c = text.charCodeAt(i);
    c === 32 || c === 10 || c === 13 || c === 9;
    c = text.charCodeAt(i)
  )
    i++
  return i
}

/**
 * Returns the index just past the string that starts at `at`.
 * @param unended The index to return if the string is unterminated. Without it, an unterminated
 *   string causes an exception.
 */
export function skipString(text: string, at: number, unended?: number): number {
  let end = text.indexOf('"', at + 1)
  while (text.charCodeAt(end - 1) === BACKSLASH) {
    let slashes = 1
    while (text.charCodeAt(end - 1 - slashes) === BACKSLASH) slashes++
    if (slashes % 2 === 0) break
    end = text.indexOf('"', end + 1)
  }
  if (end >= 0) return end + 1
  if (unended === undefined) throw new ScanError()
  return unended
}

/** Returns the index just past the value that starts at `at`. */
export function skipValue(text: string, at: number): number {
  const first = text.charCodeAt(at)
  if (first === QUOTE) return skipString(text, at)
  let i = at
  if (first !== OPEN_OBJECT && first !== OPEN_ARRAY) {
    for (
      let c = first;
      c !== COMMA && c !== CLOSE_OBJECT && c !== CLOSE_ARRAY && c > 32 && i < text.length;
      c = text.charCodeAt(i)
    )
      i++
    return i
  }
  for (let depth = 0; i < text.length;) {
    const c = text.charCodeAt(i)
    if (c === QUOTE) {
      i = skipString(text, i)
      continue
    }
    if (c === OPEN_OBJECT || c === OPEN_ARRAY) depth++
    else if ((c === CLOSE_OBJECT || c === CLOSE_ARRAY) && --depth === 0) return i + 1
    i++
  }
  throw new ScanError()
}

/**
 * Thrown when the expected value does not start at the given position, or the text is not JSON.
 * This is a bug in the caller, and throwing prevents an endless loop.
 */
class ScanError extends Error {
  override readonly name = 'ScanError'

  constructor() {
    super('scanned text is not the JSON value it was taken for')
  }
}

function opened(text: string, at: number, bracket: number): number {
  const start = skipSpace(text, at)
  if (text.charCodeAt(start) !== bracket) throw new ScanError()
  return skipSpace(text, start + 1)
}

/** The text of the value that starts at `at`. */
export function valueText(text: string, at: number): string {
  return text.slice(at, skipValue(text, at))
}

/**
 * Calls `visit` with the key and the value's span for each member of the object at `at`. Returns
 * the index just past the object.
 */
export function scanObject(
  text: string,
  at: number,
  visit: (key: string, start: number, end: number) => void,
): number {
  let i = opened(text, at, OPEN_OBJECT)
  while (text.charCodeAt(i) === QUOTE) {
    const keyEnd = skipString(text, i)
    const literal = text.slice(i + 1, keyEnd - 1)
    const start = skipSpace(text, skipSpace(text, keyEnd) + 1)
    const end = skipValue(text, start)
    visit(
      literal.includes('\\') ? (JSON.parse(text.slice(i, keyEnd)) as string) : literal,
      start,
      end,
    )
    i = skipSpace(text, end)
    if (text.charCodeAt(i) === COMMA) i = skipSpace(text, i + 1)
  }
  return i + 1
}

/**
 * Returns the start index of each member's value in the object at `at`. For a duplicate key the
 * last occurrence wins, as in `JSON.parse`.
 */
export function memberStarts(text: string, at: number): Map<string, number> {
  const starts = new Map<string, number>()
  scanObject(text, at, (key, start) => {
    starts.set(key, start)
  })
  return starts
}

/**
 * Calls `visit` with the span of each element of the array at `at`. Returns the index after the
 * array.
 */
export function scanArray(
  text: string,
  at: number,
  visit: (start: number, end: number) => void,
): number {
  let i = opened(text, at, OPEN_ARRAY)
  while (text.charCodeAt(i) !== CLOSE_ARRAY) {
    const end = skipValue(text, i)
    visit(i, end)
    i = skipSpace(text, end)
    if (text.charCodeAt(i) === COMMA) i = skipSpace(text, i + 1)
  }
  return i + 1
}

/**
 * Returns the text of the value at `path`, which is a list of object keys. Returns undefined if a
 * key is missing or the path leads through a value that is not an object.
 */
export function sliceAt(text: string, path: readonly string[]): string | undefined {
  let slice = text
  for (const step of path) {
    const start = skipSpace(slice, 0)
    if (slice.charCodeAt(start) !== OPEN_OBJECT) return undefined
    let found: string | undefined
    const source = slice
    scanObject(source, start, (key, from, to) => {
      if (key === step) found = source.slice(from, to)
    })
    if (found === undefined) return undefined
    slice = found
  }
  return slice
}

/**
 * Replaces string values, but not keys, anywhere in a JSON text, and leaves all other text exactly
 * as it is. `replacement` receives the decoded string and returns JSON text, or undefined to keep
 * the string.
 */
export function replaceStrings(
  text: string,
  replacement: (value: string) => string | undefined,
): string {
  let out = ''
  let copied = 0
  for (let i = 0; i < text.length;) {
    if (text.charCodeAt(i) !== QUOTE) {
      i++
      continue
    }
    const end = skipString(text, i)
    if (text.charCodeAt(skipSpace(text, end)) !== COLON) {
      const put = replacement(JSON.parse(text.slice(i, end)) as string)
      if (put !== undefined) {
        out += text.slice(copied, i) + put
        copied = end
      }
    }
    i = end
  }
  return copied === 0 ? text : out + text.slice(copied)
}
