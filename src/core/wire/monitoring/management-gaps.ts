/** The nodes and times that an answer about the whole fabric lacks. */
import { count, list, optional, type ReadOnly, record, text, time } from './monitoring-fields.ts'

const gap = record({
  /** The name of the node. */
  node: text,
  node_id: text,
  cluster_id: text,
  service: optional(text),
  /** `down`, `stopped`, `restarted`, `no_answer` or `not_asked`. Later releases may add others. */
  reason: text,
  since: time,
  until: time,
})
export type DataGap = ReadOnly<typeof gap>

/** A complete answer has neither field. `more_gaps` counts the gaps that did not fit the list. */
export const gapFields = { gaps: optional(list(gap)), more_gaps: optional(count) }

export interface Gaps {
  readonly gaps?: readonly DataGap[]
  readonly more_gaps?: number
}
