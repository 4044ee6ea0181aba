/**
 * Silences: what is planned work, so that its problems notify nobody. `GET /mgmt/v1/silences` lists
 * them.
 */
import { oneOf, type ReadOnly, record, text, time } from './monitoring-fields.ts'

/** What can be silenced: a node, a cluster, or a kind of problem. */
export const SILENCED_SUBJECTS = ['node', 'cluster', 'kind'] as const

/** A week: what lasts longer is no planned work. */
export const SILENCE_MINUTES_MAX = 10_080

export const silence = record({
  subject: oneOf(SILENCED_SUBJECTS),
  /** The URL of a node, the name of a cluster, or the `code` of a kind of problem. */
  id: text,
  /** The token that was shown and where from, or the machine. */
  by: text,
  reason: text,
  at: time,
  until: time,
})
export type Silence = ReadOnly<typeof silence>
