/**
 * The server-sent events of `GET /mgmt/v1/events`. The SSE fields `id` and `event` repeat
 * `event_id` and `type`.
 *
 * State changes are sent immediately, in at most four frames per second. Metrics are sent once a
 * second, and only those that changed. A client that reconnects sends its last event id as
 * `Last-Event-ID` and gets the events that it missed, except `numbers`. If they are no longer
 * available, it gets a `gap` event and must reload everything.
 */

import type { FabricHealth, NodeRow, Problem } from './management.ts'
import type { NodeColumns } from './management-answers.ts'
import type { Change } from './management-history.ts'

interface Payloads {
  /** The first event of a stream. The stream reports every change that happens after it. */
  hello: { readonly oldest_event_id: string | null }
  /** Some events have been lost, so the client must reload everything. */
  gap: { readonly oldest_event_id: string | null }
  /**
   * A problem began, changed or ended. The event also carries the resulting health of the fabric.
   */
  problem: { readonly problem: Problem; readonly health: FabricHealth }
  /** Nodes that joined, or whose state, name or version changed. */
  nodes: { readonly nodes: readonly NodeRow[] }
  /** Nodes that are no longer listed at all. */
  nodes_removed: { readonly node_ids: readonly string[] }
  /**
   * Vitals that changed. The event has `node_id` and the vitals columns of {@link NodeColumns}, and
   * omits the other columns.
   */
  numbers: { readonly columns: Pick<NodeColumns, 'node_id' | 'observed_at'> & Partial<NodeColumns> }
  /** A new entry in the change history. */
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
