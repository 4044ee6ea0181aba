/**
 * A client that calls or publishes inside a function or handler names that work in the last member
 * of the frame: `,"within":["message:orders"]}`. Nodes that do not know the member ignore it. A
 * node that knows it cuts it off first, so that the rest of the frame keeps its fast path.
 */

/**
 * The room that a node gives a client's frame beyond its limit. It is for this member, and for the
 * trace and the time that go with it, which the application has not asked for.
 */
export const WORK_MEMBERS_BYTES = 400

const START = ',"within":["'
const END = '"]}'
const LABEL_CHARACTERS_MAX = 200
const UNSAFE = /[^ !#-[\]-\uffff]/g

export function withCaller(frame: string, label: string | undefined): string {
  if (label === undefined) return frame
  const safe = label.slice(0, LABEL_CHARACTERS_MAX).toWellFormed().replace(UNSAFE, '_')
  return `${frame.slice(0, -1)}${START}${safe}${END}`
}

/** Returns the label and the frame without it, or undefined if the frame names no caller. */
export function splitCaller(frame: string): readonly [label: string, frame: string] | undefined {
  const at = frame.endsWith(END) ? frame.lastIndexOf(START) : -1
  if (at < 0) return undefined
  const label = frame.slice(at + START.length, -END.length)
  // With a quote in between, the start belongs to some value deeper in the frame.
  if (label.length > LABEL_CHARACTERS_MAX || label.includes('"')) return undefined
  return [label, `${frame.slice(0, at)}}`]
}
