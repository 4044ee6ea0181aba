/**
 * A call that is made inside other work says when it was sent, so that its callee can tell for how
 * long it has waited there: `,"sent_ms":1700000000000}`. In a frame of a client, the member comes
 * directly before the one in trace-key-member.ts, and is cut off like it.
 */

const START = ',"sent_ms":'
const MEMBER = /,"sent_ms":(\d{1,16})\}$/y
const MEMBER_CHARACTERS_MAX = START.length + 17

/** @param at Unix seconds. */
export function sentMember(at: number): string {
  return START + Math.round(at * 1000)
}

/** @param at Unix seconds. */
export function withSentAt(frame: string, at: number): string {
  return `${frame.slice(0, -1)}${sentMember(at)}}`
}

/** Returns the time in Unix seconds, if the object ends with it, and the object without it. */
export function splitSentAt(text: string): readonly [at: number | undefined, text: string] {
  const start = text.indexOf(START, text.length - MEMBER_CHARACTERS_MAX)
  MEMBER.lastIndex = start
  const ms = start < 0 ? undefined : MEMBER.exec(text)?.[1]
  return ms === undefined ? [undefined, text] : [Number(ms) / 1000, `${text.slice(0, start)}}`]
}
