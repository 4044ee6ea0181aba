/**
 * Text of a file, from the bytes that editors, shells and spreadsheets write: UTF-8 with or without
 * a byte-order mark, UTF-16 with one.
 *
 * Nothing else is guessed: read with the wrong code page, `Zürich` would silently become another
 * name. So other encodings are refused by name.
 */

/**
 * Bytes that are not text of an encoding this product reads. The message completes the sentence
 * "FILE …".
 */
export class TextEncodingError extends Error {
  readonly code = 'text_encoding'
  override readonly name = 'TextEncodingError'
}

/**
 * The text without its byte-order mark, and with every line end as `\n`.
 *
 * @throws TextEncodingError saying what the bytes seem to be, where the first wrong one stands, and
 *   what to do
 */
export function decodeText(bytes: Uint8Array): string {
  const encoding = markedEncoding(bytes)
  if (encoding === 'utf-32') throw new TextEncodingError('is UTF-32: save it as UTF-8')
  if (bytes[0] === 0 && bytes.every((byte) => byte === 0)) {
    throw new TextEncodingError(
      'has only zero bytes, as after a power failure: put a copy in its place',
    )
  }
  if (encoding === undefined && bytes.length > 1 && (bytes[0] === 0 || bytes[1] === 0)) {
    throw new TextEncodingError('looks like UTF-16 without a byte-order mark: save it as UTF-8')
  }
  try {
    return withPlainLineEnds(new TextDecoder(encoding ?? 'utf-8', { fatal: true }).decode(bytes))
  } catch (cause) {
    throw new TextEncodingError(`${damage(bytes, encoding ?? 'utf-8')}: save it as UTF-8`, {
      cause,
    })
  }
}

function damage(bytes: Uint8Array, encoding: string): string {
  if (encoding !== 'utf-8') return `begins as ${encoding.toUpperCase()}, but is damaged`
  const { line, byte } = firstWrongByte(bytes)
  return `is not UTF-8 (line ${line} has the byte 0x${byte.toString(16).padStart(2, '0')}, as in a Windows or Latin code page)`
}

function markedEncoding(
  bytes: Uint8Array,
): 'utf-8' | 'utf-16le' | 'utf-16be' | 'utf-32' | undefined {
  const [a, b, c, d] = bytes
  if (a === 0xef && b === 0xbb && c === 0xbf) return 'utf-8'
  if (
    (a === 0xff && b === 0xfe && c === 0 && d === 0) ||
    (a === 0 && b === 0 && c === 0xfe && d === 0xff)
  )
    return 'utf-32'
  if (a === 0xff && b === 0xfe) return 'utf-16le'
  if (a === 0xfe && b === 0xff) return 'utf-16be'
  return undefined
}

/** Old Macintosh line ends count too: otherwise a whole file could be one comment. */
function withPlainLineEnds(text: string): string {
  return text.includes('\r') ? text.replace(/\r\n?/g, '\n') : text
}

/** Decodes line by line: a byte of a line end never is a part of another character in UTF-8. */
function firstWrongByte(bytes: Uint8Array): { readonly line: number; readonly byte: number } {
  const decoder = new TextDecoder('utf-8', { fatal: true })
  let line = 1
  for (let start = 0; start <= bytes.length; line++) {
    const end = bytes.indexOf(0x0a, start)
    const part = bytes.subarray(start, end < 0 ? bytes.length : end)
    try {
      decoder.decode(part)
    } catch {
      return { line, byte: wrongByte(part) }
    }
    if (end < 0) break
    start = end + 1
  }
  return { line, byte: 0 }
}

/**
 * In a code page each letter is one byte. So the first byte that can not begin a character, or that
 * lacks its continuation, is the wrong one.
 */
function wrongByte(line: Uint8Array): number {
  const text = new TextDecoder('utf-8').decode(line)
  const before = new TextEncoder().encode(text.slice(0, Math.max(0, text.indexOf('\ufffd')))).length
  return line[before] ?? 0
}
