/**
 * A client that calls inside other work sends the key of that work's trace: `,"trace_key":"KEY"}`.
 * The member comes last, or directly before the one in caller-member.ts, and is cut off like it.
 */
import { portableTraceKey } from '../../base/index.ts'

const START = ',"trace_key":"'
const MEMBER = /,"trace_key":"(\w{26,32})"\}$/y
const MEMBER_CHARACTERS_MAX = START.length + 34

export function withTraceKey(frame: string, key: string | undefined): string {
  return key === undefined ? frame : `${frame.slice(0, -1)}${START}${portableTraceKey(key)}"}`
}

/** Returns the key, if the frame has one, and the frame without it. */
export function splitTraceKey(frame: string): readonly [key: string | undefined, frame: string] {
  const at = frame.indexOf(START, frame.length - MEMBER_CHARACTERS_MAX)
  MEMBER.lastIndex = at
  const key = at < 0 ? undefined : MEMBER.exec(frame)?.[1]
  return [key, key === undefined ? frame : `${frame.slice(0, at)}}`]
}
