/** A profile of a node's process, as the management API serves it under `/profiles`. */
import {
  amount,
  count,
  flag,
  list,
  oneOf,
  type ReadOnly,
  record,
  text,
  time,
} from './monitoring-fields.ts'

export const PROFILE_KINDS = ['cpu', 'heap'] as const
export type ProfileKind = (typeof PROFILE_KINDS)[number]
export const PROFILE_SECONDS = 10
export const PROFILE_SECONDS_MAX = 30

const profiledCode = record({
  name: text,
  /** `FILE:LINE`, or empty for code of the runtime. */
  place: text,
  /** Milliseconds, or the bytes that were allocated during the profile and are still in use. */
  value: amount,
})
export type ProfiledCode = ReadOnly<typeof profiledCode>

/** A function at one place of the call tree. Its value includes the functions that it calls. */
const profileFrame = record({ ...profiledCode.properties, depth: count, is_application: flag })
export type ProfileFrame = ReadOnly<typeof profileFrame>

export const profile = record({
  id: text,
  kind: oneOf(PROFILE_KINDS),
  /** The name of the node. */
  node: text,
  /** When the profile began. */
  at: time,
  seconds: amount,
  /** The value of all code together. Idle time is not part of it. */
  total: amount,
  /** The application's functions with the libraries that they call, the largest first. */
  hotspots: list(profiledCode),
  /** The call tree in depth-first order, without its smallest branches and chains of libraries. */
  frames: list(profileFrame),
})
export type Profile = ReadOnly<typeof profile>
