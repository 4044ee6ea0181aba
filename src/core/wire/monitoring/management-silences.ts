/**
 * A silence marks planned work, so that the problems it causes send no notifications. `GET
 * /mgmt/v1/silences` lists them.
 */
import { oneOf, type ReadOnly, record, text, time } from './monitoring-fields.ts'

/** What can be silenced: a node, a cluster, or a kind of problem. */
export const SILENCED_SUBJECTS = ['node', 'cluster', 'kind'] as const

/** The maximum duration of a silence, one week. Anything longer is not planned work. */
export const SILENCE_MINUTES_MAX = 10_080

export const silence = record({
  subject: oneOf(SILENCED_SUBJECTS),
  /** The URL of a node, the name of a cluster, or the `code` of a kind of problem. */
  id: text,
  /**
   * Who created the silence: the token that was presented and the address that it came from, or
   * else the machine.
   */
  by: text,
  reason: text,
  at: time,
  until: time,
})
export type Silence = ReadOnly<typeof silence>
