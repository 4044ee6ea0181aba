import type { WorkKind, WorkRow } from '../../wire/index.ts'

/**
 * The kinds of work that stay in the node. They are not reported with the intervals, so no detector
 * judges them and no history stores them. They count what the monitoring protocol calls operations,
 * which includes built-in functions and the fabric's own topics.
 *
 * - `request`: a request that entered here, wherever its calls ran. Only the rows of failed
 *   requests have a name, that of the function that failed.
 * - `error_answer`: an error that this node's executor answered, to a client or to another node.
 * - `overrun`: a function of this node that was still running at its deadline.
 * - `link_call`: a call over a link to another node, with the link as its name and the cluster of
 *   that node as its operation.
 * - `topic_operation`: a `publish`, a `deliver` or a `subscribe`.
 * - `queue_send`: a message that a queue accepted.
 * - `queue_outcome`: a message that was acknowledged or failed for good. Only the rows of failed
 *   messages have a name, that of their queue.
 * - `cache_access`: a read or a change.
 */
export const LOCAL_KINDS = [
  'request',
  'error_answer',
  'overrun',
  'link_call',
  'topic_operation',
  'queue_send',
  'queue_outcome',
  'cache_access',
] as const

export type LocalKind = (typeof LOCAL_KINDS)[number]

export type TableKind = WorkKind | LocalKind

export interface TableRow<Kind extends TableKind = TableKind> extends Omit<WorkRow, 'kind'> {
  readonly kind: Kind
}
