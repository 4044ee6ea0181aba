/**
 * Formulas for a peer's load and freshness. They are used by `list_peers` and `cluster_map`, and to
 * hide stale peers.
 */
import { float, type RawJson } from '../../../core/wire/index.ts'
import { STATUS_REFRESH_MS } from './constants.ts'

/**
 * Up to this many expected peers, every peer should have a link, so a missing link is significant.
 */
export const FULL_MESH_MAX = 20

/** Returns the expected number of peers. `directorySize` includes this node. */
export function targetHint(directorySize: number, configuredPeers: number): number {
  return Math.max(directorySize, configuredPeers, 1)
}

/** Returns the age, in seconds, at which a disconnected peer is no longer listed. */
export function disconnectedStaleSeconds(gossipIntervalSeconds: number, hint: number): number {
  return Math.max(1, gossipIntervalSeconds * Math.max(4, Math.sqrt(hint)))
}

/**
 * Returns the age, in seconds, at which a peer without a link is no longer listed, regardless of
 * its last status. It applies only up to {@link FULL_MESH_MAX} peers.
 */
export function silentStaleSeconds(gossipIntervalSeconds: number, hint: number): number {
  return Math.max(
    3 * disconnectedStaleSeconds(gossipIntervalSeconds, hint),
    6 * gossipIntervalSeconds,
    2,
  )
}

/**
 * Returns the longest interval, in milliseconds, between two statuses sent to a node with these
 * extensions. Such a node is also sent a status after each change. Returns undefined if the node is
 * sent one in every round.
 */
export function statusRefreshMs(extensions: Iterable<string>): number | undefined {
  for (const extension of extensions) if (extension === 'status/1') return STATUS_REFRESH_MS
  return undefined
}

/**
 * Returns the age, in seconds, after which a status no longer reflects its sender's load. It is
 * slightly more than two refresh intervals.
 * @param extensions The extensions of the status's sender.
 */
export function loadStaleSeconds(
  gossipIntervalSeconds: number,
  extensions: Iterable<string>,
): number {
  const refreshMs = statusRefreshMs(extensions)
  return Math.max(
    3 * gossipIntervalSeconds,
    refreshMs === undefined ? 1 : (2 * refreshMs) / 1000 + 5,
  )
}

/**
 * Returns a node's load score, where lower is better. It is the number of clients plus penalties
 * for nodes that should not be chosen.
 */
export function loadScore(activeClients: number, status: string, stale: boolean): number {
  return activeClients + (status === 'ok' ? 0 : 1000) + (stale ? 500 : 0)
}

export interface LoadFacts {
  readonly status: string
  /** The time of the status, in Unix seconds by the sender's clock. */
  readonly timestamp: number
  readonly active_clients: number
  readonly peer_count: number
  readonly metrics: Readonly<Record<string, unknown>>
}

/** A peer's `load` field, as it appears in replies. */
export interface LoadObject {
  readonly active_clients: number
  readonly peer_count: number
  readonly status: string
  readonly status_timestamp: RawJson
  readonly messages_processed: number
  readonly rpc_responses_skipped: number
  readonly server_messages: number
  readonly other_messages: number
  readonly load_score: RawJson
}

export function loadObject(facts: LoadFacts, stale: boolean): LoadObject {
  const { active_clients, peer_count, status, metrics, timestamp } = facts
  return {
    active_clients,
    peer_count,
    status,
    status_timestamp: float(timestamp),
    messages_processed: count(metrics.messages_processed),
    rpc_responses_skipped: count(metrics.rpc_responses_skipped),
    server_messages: count(metrics.server_messages),
    other_messages: count(metrics.other_messages),
    load_score: float(loadScore(active_clients, status, stale)),
  }
}

function count(value: unknown): number {
  return typeof value === 'number' && Number.isFinite(value) ? value : 0
}
