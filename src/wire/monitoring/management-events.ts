/**
 * What `GET /mgmt/v1/events` sends, as server-sent events: `id` and `event` repeat `event_id` and
 * `type`.
 *
 * Whatever changes the state of something is sent at once, at most four frames a second. Numbers
 * come once a second, and only those that changed. A reader that was away sends the last id as
 * `Last-Event-ID` and gets what it missed, or a `gap`: then it reads everything anew.
 */

import type { Change, FabricHealth, NodeRow, Problem } from './management.ts'
import type { NodeColumns } from './management-answers.ts'

interface Payloads {
  /** The first frame: what the reader has is as old as this. */
  hello: { readonly oldest_event_id: string | null }
  /** Some events are lost: read everything anew. */
  gap: { readonly oldest_event_id: string | null }
  /** A problem began, changed or ended; with it, how the fabric is. */
  problem: { readonly problem: Problem; readonly health: FabricHealth }
  /** Nodes that came, or whose state, name or version changed. */
  nodes: { readonly nodes: readonly NodeRow[] }
  /** Nodes that are no longer listed at all. */
  nodes_removed: { readonly node_ids: readonly string[] }
  /**
   * Vitals that changed: `node_id` and the vitals of {@link NodeColumns}, the others are left out.
   */
  numbers: { readonly columns: Pick<NodeColumns, 'node_id' | 'observed_at'> & Partial<NodeColumns> }
  /** An entry of the list of changes. */
  change: { readonly change: Change }
}

export type ManagementEventType = keyof Payloads

export type ManagementEvent = {
  [K in ManagementEventType]: {
    readonly event_id: string
    readonly type: K
    readonly timestamp: number
    readonly cluster_id: string | null
    readonly node_id: string | null
    readonly payload: Payloads[K]
  }
}[ManagementEventType]
