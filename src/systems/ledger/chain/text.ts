/**
 * The texts that get hashed, signed and stored.
 *
 * They are those of the Python implementation, to the last character: a float always shows a
 * fraction or an exponent, members keep their order, there is a blank after each comma and colon,
 * and everything outside printable ASCII is escaped. JavaScript has no floats without a fraction,
 * so `float(1)` of the wire room stands for `1.0`, and a plain `1` for `1`.
 */
import crypto from 'node:crypto'
import type { Random, Sha256 } from '../../../base/index.ts'
import {
  canonicalFloat,
  canonicalJson,
  hasOwnForm,
  isPlainText,
  RawJson,
  scanArray,
  scanObject,
} from '../../../wire/index.ts'

export interface Timed {
  /** Unix seconds. */
  readonly timestamp: number
  /**
   * It was written as an integer, and is hashed as one: `1700000000`. Every other time is hashed
   * with a fraction: `1700000000.0`.
   */
  readonly is_integer_time?: true
}

export function timeText({ is_integer_time: isInteger, timestamp }: Timed): string {
  return isInteger ? String(timestamp) : canonicalFloat(timestamp)
}

/** JSON of a text, in printable ASCII. */
export function quotedText(text: string): string {
  return isPlainText(text) ? `"${text}"` : canonicalJson(text)
}

/**
 * JSON as Python's `json.dumps` prints it.
 * @throws TypeError for values without a JSON form
 */
export function spacedJson(value: unknown): string {
  if (value instanceof RawJson) return spacedText(value.text.trim())
  if (Array.isArray(value)) return `[${value.map(spacedJson).join(', ')}]`
  if (typeof value !== 'object' || value === null) return canonicalJson(value)
  if (hasOwnForm(value)) return spacedJson(value.toJSON())
  const members = Object.entries(value).filter(([, member]) => member !== undefined)
  return `{${members.map(([key, member]) => `${quotedText(key)}: ${spacedJson(member)}`).join(', ')}}`
}

/** The same for a document that is still text, whose members and numbers stay as they are. */
function spacedText(text: string): string {
  const parts: string[] = []
  if (text.startsWith('{')) {
    const members = new Map<string, string>()
    scanObject(text, 0, (key, start, end) => members.set(key, spacedText(text.slice(start, end))))
    for (const [key, member] of members) parts.push(`${quotedText(key)}: ${member}`)
    return `{${parts.join(', ')}}`
  }
  if (!text.startsWith('[')) return canonicalJson(new RawJson(text))
  scanArray(text, 0, (start, end) => parts.push(spacedText(text.slice(start, end))))
  return `[${parts.join(', ')}]`
}

export const sha256: Sha256 = (data) => crypto.hash('sha256', data)

export function hashOf(text: string): string {
  return crypto.hash('sha256', text)
}

/** A random UUID (RFC 9562, version 4). */
export function uuid({ bytes }: Pick<Random, 'bytes'>): string {
  const id = Buffer.from(bytes(16))
  id.writeUInt8((id.readUInt8(6) & 0x0f) | 0x40, 6)
  id.writeUInt8((id.readUInt8(8) & 0x3f) | 0x80, 8)
  const hex = id.toString('hex')
  return [
    hex.slice(0, 8),
    hex.slice(8, 12),
    hex.slice(12, 16),
    hex.slice(16, 20),
    hex.slice(20),
  ].join('-')
}
