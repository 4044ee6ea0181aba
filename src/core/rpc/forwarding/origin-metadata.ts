/**
 * The origin of a call in the metadata between nodes: `"origin":"web-1 shop 2.4.0 call:checkout"`.
 * Nodes that do not know the member pass it on unread.
 */
import type { WorkOrigin } from '../../telemetry/index.ts'
import { type RawJson, withMembers } from '../../wire/index.ts'

const START = '"origin":"'

/** Calls are bundled by comparing their members, which is quickest for identical strings. */
let lastOrigin: WorkOrigin | undefined
let lastMember = ''

/** Returns the member with a leading comma, or an empty string if there is no origin. */
export function originMember(origin: WorkOrigin | undefined): string {
  if (origin !== lastOrigin) {
    lastOrigin = origin
    lastMember = memberOf(origin?.text)
  }
  return lastMember
}

/** Returns the member that metadata contains, as {@link originMember} does. */
export function originMemberIn(metadata: RawJson): string {
  return memberOf(originTextIn(metadata))
}

function memberOf(text: string | undefined): string {
  return text === undefined ? '' : `,${START}${text}"`
}

/** Returns the {@link WorkOrigin.text} in the metadata, if there is one. */
export function originTextIn({ text }: RawJson): string | undefined {
  const at = text.lastIndexOf(START)
  if (at < 0) return undefined
  const origin = text.slice(at + START.length, text.indexOf('"', at + START.length))
  return origin.includes('\\') ? undefined : origin
}

export function withOrigin(metadata: RawJson, text: string | undefined): RawJson {
  return text === undefined ? metadata : withMembers(metadata, { origin: `"${text}"` })
}
