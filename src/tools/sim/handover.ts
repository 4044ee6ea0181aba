/**
 * Decides how messages cross a simulated connection. Most are passed as objects, and a seeded
 * random sample is serialised, parsed and compared with the original.
 *
 * Serialising and parsing every gossip message of a thousand nodes would dominate the cost of a
 * simulation. Passing objects instead could hide two kinds of bug, and the sample detects both. A
 * lossy codec is detected because the parsed text must equal the original value. A receiver that
 * mutates a shared object is detected because the value is frozen, so mutating it throws.
 */
import type { Random } from '../../core/base/index.ts'
import type { OutboundObject } from '../../core/transport/index.ts'
import {
  decodeGossip,
  decodeSync,
  encodeBundle,
  encodeFabricMessage,
  encodeGossip,
  encodeSync,
  type Frame,
  parseJson,
  RawJson,
  scanBundle,
  scanFabricFrame,
} from '../../core/wire/index.ts'

interface HandoverInit {
  readonly random: Random
  /** Called when the parsed text differs from the original value. */
  readonly mismatch: (path: string, frame: OutboundObject) => void
  /** The fraction of messages that are serialised and parsed, from 0 to 1. */
  readonly sample: number
  /**
   * If true, every message is serialised to measure its size. Otherwise, a message is assumed to be
   * as large as the last serialised message of its kind.
   */
  readonly exactBytes: boolean
}

export class Handover {
  readonly #init: HandoverInit
  /** The size of the last serialised message of each kind. */
  readonly #sizes = new Map<string, number>()

  constructor(init: HandoverInit) {
    this.#init = init
  }

  /**
   * Returns what the receiver gets, which is either the object or its text, together with its size.
   */
  pass(frame: OutboundObject): { readonly body: string | OutboundObject; readonly bytes: number } {
    const { exactBytes, mismatch, random, sample } = this.#init
    const kind = kindOf(frame.value)
    const known = this.#sizes.get(kind)
    const sampled = known === undefined || random.next() < sample
    if (!sampled && !exactBytes) return { body: frame, bytes: known }
    const bytes = Buffer.byteLength(frame.text)
    this.#sizes.set(kind, bytes)
    if (!sampled) return { body: frame, bytes }
    deepFreeze(frame.value)
    const path = codecDifference(frame)
    if (path !== undefined) mismatch(path, frame)
    return { body: frame.text, bytes }
  }
}

/**
 * Returns a message's kind: its role, plus the type of its payload if it has one. Messages of the
 * same kind are about the same size.
 */
function kindOf(value: object): string {
  const { payload, role } = value as { role?: unknown; payload?: { message_type?: unknown } }
  return `${String(role)} ${typeof payload === 'object' && payload !== null ? String(payload.message_type) : ''}`
}

/**
 * Returns the first difference between the sent value and its parsed text. Fabric frames cannot be
 * compared directly, because their objects differ from their JSON form and the encoder decides the
 * order of their lists. They are instead decoded with the wire module's decoders and encoded again,
 * which must produce the same text.
 */
function codecDifference({ text, value }: OutboundObject): string | undefined {
  const frame = parseJson(text) as Frame & { readonly payload?: unknown }
  const printed = reencoded(frame, text)
  if (printed === undefined) return difference(value, frame, '')
  if (printed === text) return undefined
  let at = 0
  while (printed[at] === text[at]) at++
  return `'${text.slice(Math.max(0, at - 30), at + 30)}' is read as '${printed.slice(Math.max(0, at - 30), at + 30)}'`
}

function reencoded(
  frame: Frame & { readonly payload?: unknown },
  text: string,
): string | undefined {
  switch (frame.role) {
    case 'fabric-sync': {
      const result = decodeSync(frame, text, 0)
      return 'message' in result ? encodeSync(result.message) : result.rejected
    }
    case 'fabric-gossip': {
      const result = decodeGossip(frame, text, 0)
      return 'message' in result ? encodeGossip(result.message) : result.rejected
    }
    case 'fabric-message': {
      const result = scanFabricFrame(text, 0)
      return 'scan' in result ? encodeFabricMessage(result.scan.message) : result.rejected
    }
    case 'fabric-bundle': {
      const scan = scanBundle(text)
      return scan === undefined ? 'a bundle that cannot be read' : encodeBundle(scan.bundle)
    }
    default:
      return undefined
  }
}

function deepFreeze(value: unknown): void {
  if (typeof value !== 'object' || value === null || Object.isFrozen(value)) return
  Object.freeze(value)
  for (const member of Object.values(value)) deepFreeze(member)
}

/**
 * Returns the path of the first difference between a value and its parsed text, or undefined if
 * they are the same message.
 */
function difference(value: unknown, parsed: unknown, path: string): string | undefined {
  if (value instanceof RawJson) return difference(value.parse(), parsed, path)
  if (typeof value !== 'object' || typeof parsed !== 'object' || value === null || parsed === null)
    return isSameScalar(value, parsed) ? undefined : path
  if (Array.isArray(value) !== Array.isArray(parsed)) return path
  if (Array.isArray(value) && value.length !== (parsed as unknown[]).length) return `${path}.length`
  const left = value as Record<string, unknown>
  const right = parsed as Record<string, unknown>
  for (const key of new Set([...Object.keys(left), ...Object.keys(right)])) {
    if (left[key] === undefined && !(key in right)) continue
    const found = difference(left[key], right[key], `${path}.${key}`)
    if (found !== undefined) return found
  }
  return undefined
}

/**
 * JSON has no `undefined` and no non-finite numbers, so both become null. It also does not
 * distinguish 0 from -0.
 */
function isSameScalar(value: unknown, parsed: unknown): boolean {
  if (parsed === null)
    return (
      value === null ||
      value === undefined ||
      (typeof value === 'number' && !Number.isFinite(value))
    )
  return value === parsed
}
