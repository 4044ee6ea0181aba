/** Reads a frame far enough to know its role. */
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
 * The nesting of frames this long is checked before they are parsed: a parser takes ten times as
 * long for brackets as for text. In shorter frames only the parts that are passed on are checked,
 * by the code that does so.
 */
const LONG_FRAME_CHARACTERS = 64 * 1024
/** The nesting that frames of all roles add around the values they carry. */
const ENVELOPE_LEVELS = 10

/** @throws FrameError when the text is not JSON, or JSON but no object, or nests too deep */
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
/** Of a probe or its answer, which {@link decodeGossip} reads from the text. */
const PROBE_HEAD = '{"role":"fabric-gossip","payload":{"message_id":"probe_'
const PROBE_FRAME: Frame = Object.freeze({ role: 'fabric-gossip' })

/**
 * Like {@link parseFrame}, but of a `fabric-message` or `fabric-bundle` only the role is read: a
 * node that passes it on needs neither its payload nor that it is valid JSON throughout. The same
 * holds for a probe.
 * @throws FrameError
 */
export function glanceAtFrame(text: string): Frame {
  if (text.startsWith(FABRIC_MESSAGE_HEAD)) return FABRIC_MESSAGE_FRAME
  if (text.startsWith(PROBE_HEAD)) return PROBE_FRAME
  return text.startsWith(FABRIC_BUNDLE_HEAD) ? FABRIC_BUNDLE_FRAME : parseFrame(text)
}
