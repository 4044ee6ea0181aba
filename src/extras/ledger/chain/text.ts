/**
 * Produces the texts that are hashed, signed and stored.
 *
 * They match the Python implementation character for character: a float always has a fraction or an
 * exponent, properties keep their order, each comma and colon is followed by a space, and
 * everything outside printable ASCII is escaped. JavaScript cannot tell `1.0` from `1`, so
 * `float(1)` from the wire module stands for `1.0`, and a plain `1` for `1`.
 */
import crypto from 'node:crypto'
import type { Random, Sha256 } from '../../../core/base/index.ts'
import {
  canonicalFloat,
  canonicalJson,
  hasOwnForm,
  isPlainText,
  RawJson,
  scanArray,
  scanObject,
} from '../../../core/wire/index.ts'

export interface Timed {
  /** The time, in Unix seconds. */
  readonly timestamp: number
  /**
   * Set if the timestamp was written as an integer, and is therefore hashed as one: `1700000000`.
   * All other timestamps are hashed with a fraction: `1700000000.0`.
   */
  readonly is_integer_time?: true
}

export function timeText({ is_integer_time: isInteger, timestamp }: Timed): string {
  return isInteger ? String(timestamp) : canonicalFloat(timestamp)
}

/** Encodes a string as JSON, using only printable ASCII. */
export function quotedText(text: string): string {
  return isPlainText(text) ? `"${text}"` : canonicalJson(text)
}

/**
 * Serializes a value in the same way as Python's `json.dumps`.
 * @throws {TypeError} If the value has no JSON form.
 */
export function spacedJson(value: unknown): string {
  if (value instanceof RawJson) return spacedText(value.text.trim())
  if (Array.isArray(value)) return `[${value.map(spacedJson).join(', ')}]`
  if (typeof value !== 'object' || value === null) return canonicalJson(value)
  if (hasOwnForm(value)) return spacedJson(value.toJSON())
  const members = Object.entries(value).filter(([, member]) => member !== undefined)
  return `{${members.map(([key, member]) => `${quotedText(key)}: ${spacedJson(member)}`).join(', ')}}`
}

/** Reformats JSON text in the same style, preserving its property order and its numbers. */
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
