/**
 * How busy and how fresh a peer is: the formulas for `list_peers`, for `cluster_map`, and for
 * hiding stale peers.
 */
import { float, type RawJson } from '../../wire/index.ts'
import { STATUS_REFRESH_MS, STATUS_REST_REFRESH_MS } from './constants.ts'

/**
 * Up to this many target peers every peer is expected to have a link, so that a missing one means
 * something.
 */
export const FULL_MESH_MAX = 20

/** The expected number of peers. `directorySize` counts the own node, as it always has. */
export function targetHint(directorySize: number, configuredPeers: number): number {
  return Math.max(directorySize, configuredPeers, 1)
}

/** Age at which a disconnected peer is no longer listed, seconds. */
export function disconnectedStaleSeconds(gossipIntervalSeconds: number, hint: number): number {
  return Math.max(1, gossipIntervalSeconds * Math.max(4, Math.sqrt(hint)))
}

/**
 * Age at which a peer without a link is no longer listed whatever its last status said, seconds.
 * Only up to {@link FULL_MESH_MAX} peers.
 */
export function silentStaleSeconds(gossipIntervalSeconds: number, hint: number): number {
  return Math.max(
    3 * disconnectedStaleSeconds(gossipIntervalSeconds, hint),
    6 * gossipIntervalSeconds,
    2,
  )
}

/**
 * Longest time from one status to the next, ms, towards a node with these extensions, which gets
 * one after each change too. Undefined: it gets one every round.
 */
export function statusRefreshMs(extensions: Iterable<string>): number | undefined {
  let refreshMs: number | undefined
  for (const extension of extensions) {
    if (extension === 'status/1') return STATUS_REST_REFRESH_MS
    refreshMs = STATUS_REFRESH_MS
  }
  return refreshMs
}

/**
 * Age at which a status says little about the load, seconds: two refreshes and a little.
 * @param extensions of its sender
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

/** Lower is better: the number of clients, plus penalties for nodes that should not be chosen. */
export function loadScore(activeClients: number, status: string, stale: boolean): number {
  return activeClients + (status === 'ok' ? 0 : 1000) + (stale ? 500 : 0)
}

export interface LoadFacts {
  readonly status: string
  /** Unix seconds, by the clock of its sender. */
  readonly timestamp: number
  readonly active_clients: number
  readonly peer_count: number
  readonly metrics: Readonly<Record<string, unknown>>
}

/** The `load` member of a peer, as it is answered. */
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
