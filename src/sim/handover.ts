/**
 * How messages cross a simulated connection: most as objects, and a seeded sample of them printed,
 * parsed and compared.
 *
 * Printing and parsing every gossip message of a thousand nodes would be most of the work of a
 * simulation. Passing objects instead has two dangers, and the sample detects both: a codec that
 * loses something (the parsed text must equal the value), and a receiver that changes an object
 * which others use too (the value is frozen, so that changing it throws).
 */
import type { Random } from '../base/index.ts'
import type { OutboundObject } from '../transport/index.ts'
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
} from '../wire/index.ts'

interface HandoverInit {
  readonly random: Random
  /** Called when value and text differ. */
  readonly mismatch: (path: string, frame: OutboundObject) => void
  /** Part of the messages that are printed and parsed, 0 to 1. */
  readonly sample: number
  /**
   * Print every message to know its size; otherwise the size is that of the last printed one of its
   * kind.
   */
  readonly exactBytes: boolean
}

export class Handover {
  readonly #init: HandoverInit
  /** Size of the last message printed, by kind. */
  readonly #sizes = new Map<string, number>()

  constructor(init: HandoverInit) {
    this.#init = init
  }

  /** What the receiver gets: the value, or its text. */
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

/** Role, and type of the payload if there is one: messages of one kind have about the same size. */
function kindOf(value: object): string {
  const { payload, role } = value as { role?: unknown; payload?: { message_type?: unknown } }
  return `${String(role)} ${typeof payload === 'object' && payload !== null ? String(payload.message_type) : ''}`
}

/**
 * The first difference between the sent value and its parsed text. Frames of the fabric differ from
 * their JSON, and their lists have the printer's order. So both are read by the wire room's readers
 * and printed again, which must give the same text.
 */
function codecDifference({ text, value }: OutboundObject): string | undefined {
  const frame = parseJson(text) as Frame & { readonly payload?: unknown }
  const printed = printedAgain(frame, text)
  if (printed === undefined) return difference(value, frame, '')
  if (printed === text) return undefined
  let at = 0
  while (printed[at] === text[at]) at++
  return `'${text.slice(Math.max(0, at - 30), at + 30)}' is read as '${printed.slice(Math.max(0, at - 30), at + 30)}'`
}

function printedAgain(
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
      return scan === undefined ? 'a bundle that can not be read' : encodeBundle(scan.bundle)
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
 * The first difference between a value and its parsed text; undefined when they are the same
 * message.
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
 * JSON has no `undefined`, and no numbers that are not finite: both become null. It does not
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
