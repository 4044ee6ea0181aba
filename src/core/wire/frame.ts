/** Reads a frame far enough to determine its role. */
import { nestsDeeper, tooDeep } from './codec/carried-text.ts'
import { JSON_DEPTH_MAX } from './codec/json.ts'
import { FrameError } from './errors.ts'

/** The members that every frame may have. */
export interface Frame {
  readonly role?: unknown
  readonly u?: unknown
  readonly [field: string]: unknown
}

const NOT_JSON = Symbol('not JSON')

/**
 * Frames longer than this have their nesting depth checked before they are parsed, because brackets
 * take ten times as long to parse as text. In shorter frames only the forwarded parts are checked,
 * by the code that forwards them.
 */
const LONG_FRAME_CHARACTERS = 64 * 1024
/** The maximum nesting that a frame of any role adds around the values that it carries. */
const ENVELOPE_LEVELS = 10

/** @throws {FrameError} If the text is not JSON, is not an object, or is nested too deeply. */
export function parseFrame(text: string): Frame {
  if (text.length > LONG_FRAME_CHARACTERS && nestsDeeper(text, JSON_DEPTH_MAX + ENVELOPE_LEVELS))
    throw tooDeep('')
  const frame = parsed(text)
  if (frame === NOT_JSON) throw new FrameError('', 'the frame is not JSON')
  if (typeof frame !== 'object' || frame === null || Array.isArray(frame))
    throw new FrameError('', 'the frame is not a JSON object')
  return frame as Frame
}

function parsed(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return NOT_JSON
  }
}

const FABRIC_MESSAGE_HEAD = '{"role":"fabric-message",'
const FABRIC_MESSAGE_FRAME: Frame = Object.freeze({ role: 'fabric-message' })
const FABRIC_BUNDLE_HEAD = '{"role":"fabric-bundle",'
const FABRIC_BUNDLE_FRAME: Frame = Object.freeze({ role: 'fabric-bundle' })
/** The start of a SWIM probe or ack, which {@link decodeGossip} reads directly from the text. */
const PROBE_HEAD = '{"role":"fabric-gossip","payload":{"message_id":"probe_'
const PROBE_FRAME: Frame = Object.freeze({ role: 'fabric-gossip' })

/**
 * Like {@link parseFrame}, but returns only the role for a `fabric-message`, a `fabric-bundle` or a
 * SWIM probe. A node that forwards a message or bundle needs neither its payload nor the guarantee
 * that all of it is valid JSON.
 * @throws {FrameError} In the same cases as `parseFrame`, for all other frames.
 */
export function glanceAtFrame(text: string): Frame {
  if (text.startsWith(FABRIC_MESSAGE_HEAD)) return FABRIC_MESSAGE_FRAME
  if (text.startsWith(PROBE_HEAD)) return PROBE_FRAME
  return text.startsWith(FABRIC_BUNDLE_HEAD) ? FABRIC_BUNDLE_FRAME : parseFrame(text)
}
