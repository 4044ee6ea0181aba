/**
 * Decodes text files in the encodings that editors, shells and spreadsheets write: UTF-8 with or
 * without a byte-order mark, and UTF-16 with one.
 *
 * No other encoding is guessed, because the wrong code page would silently turn `Zürich` into a
 * different name. Other encodings are rejected with an error that names them.
 */

/**
 * Thrown when bytes are not text in a supported encoding. The message is written to follow a file
 * name, as in "FILE is UTF-32".
 */
export class TextEncodingError extends Error {
  readonly code = 'text_encoding'
  override readonly name = 'TextEncodingError'
}

/**
 * Returns the text without its byte-order mark and with all line endings converted to `\n`.
 * @throws {TextEncodingError} If the encoding is not supported. The message says what the encoding
 *   seems to be, where the first invalid byte is, and how to fix the file.
 */
export function decodeText(bytes: Uint8Array): string {
  const encoding = markedEncoding(bytes)
  if (encoding === 'utf-32') throw new TextEncodingError('is UTF-32: save it as UTF-8')
  if (bytes[0] === 0 && bytes.every((byte) => byte === 0)) {
    throw new TextEncodingError(
      'contains only zero bytes, which can happen after a power failure: restore it from a copy',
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

/**
 * Classic Mac OS line endings (a lone CR) are converted too. Otherwise a whole file could be read
 * as one comment line.
 */
function withPlainLineEnds(text: string): string {
  return text.includes('\r') ? text.replace(/\r\n?/g, '\n') : text
}

/**
 * Finds the first invalid byte by decoding line by line. This is safe because in UTF-8 a newline
 * byte is never part of another character.
 */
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
 * Returns the first byte that cannot start a UTF-8 character or lacks its continuation bytes. In a
 * legacy code page each letter is one byte, so this byte is the offending letter.
 */
function wrongByte(line: Uint8Array): number {
  const text = new TextDecoder('utf-8').decode(line)
  const before = new TextEncoder().encode(text.slice(0, Math.max(0, text.indexOf('\ufffd')))).length
  return line[before] ?? 0
}
