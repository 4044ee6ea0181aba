/**
 * Builds the STATUS that this node sends to its peers, with its identity, load and functions. All
 * peers in a round are sent the same frame.
 */
import type { Clock, Env } from '../../../core/base/index.ts'
import {
  encodeServerFrame,
  float,
  OutboundFrame,
  type StatusBody,
} from '../../../core/wire/index.ts'

/** Accessors for this node's data. Each is called again for every frame. */
export interface LocalNode {
  /** Returns the functions in the order of their registration. */
  functions(): readonly AnnouncedFunction[]
  resources(): readonly string[]
  /** Returns the configured URLs. If the list is empty, the node id is advertised. */
  advertisedUrls(): readonly string[]
  /** Returns the number of open accepted connections. */
  activeClients(): number
  /**
   * Returns `ok`, or the reason why this node should not be given new work. If the method is
   * absent, the status is `ok`.
   */
  status?(): string
  /**
   * Returns the URL of this node's HTTP service. Null or an absent method means that it has none.
   */
  monitoringUrl?(): string | null
  /**
   * Returns the optional metric groups `cache_metrics`, `queue_metrics` and `route_metrics`, with
   * plain numbers as values.
   */
  metrics?(): Readonly<Record<string, unknown>>
}

export interface NodeIdentity {
  readonly nodeId: string
  readonly clusterId: string
  /** Identifies this process. A new id is generated at every start. */
  readonly instanceId: string
}

export type StatusIdentity = NodeIdentity & { readonly extensions: readonly string[] }

export interface AnnouncedFunction {
  readonly name: string
  readonly function_id: string
  readonly version: string
  readonly resources: readonly string[]
}

/**
 * Builds the body of a STATUS.
 * @param peerCount The number of nodes in the directory, including this one.
 * @param traffic The counts of frames received on links that this node dialed. By convention, the
 *   metrics of a STATUS count only those.
 */
export function statusBody(
  identity: StatusIdentity,
  local: LocalNode,
  peerCount: number,
  traffic: Readonly<Record<string, number>>,
  now: number,
): StatusBody {
  const functions = local.functions()
  const urls = local.advertisedUrls()
  const monitoringUrl = local.monitoringUrl?.() ?? null
  return {
    what: 'STATUS',
    server_url: identity.nodeId,
    cluster_id: identity.clusterId,
    instance_id: identity.instanceId,
    timestamp: now,
    status: local.status?.() ?? 'ok',
    active_clients: local.activeClients(),
    peer_count: peerCount,
    funs: [...new Set(functions.map(({ name }) => name))].sort(),
    locs: [...local.resources()],
    function_catalog: functions.map(({ name, function_id, version, resources }) => ({
      name,
      function_id,
      version,
      resources: [...resources],
    })),
    advertised_urls: urls.length > 0 ? [...urls] : [identity.nodeId],
    metrics: { ...traffic, ...(markFloats(local.metrics?.() ?? {}) as Record<string, unknown>) },
    ...(identity.extensions.length > 0 ? { extensions: [...identity.extensions] } : {}),
    ...(monitoringUrl === null ? {} : { monitoring_url: monitoringUrl }),
  }
}

/**
 * Returns the wall clock minus the monotonic clock, in seconds. The value stays the same until the
 * wall clock is set.
 */
export function clockOffsetOf(clock: Clock): number {
  return clock.wall() - clock.monotonic() / 1000
}

/**
 * Returns a digest of the status fields whose changes are sent promptly, even to nodes that are not
 * sent a status in every round. Functions are omitted, because they spread through the catalog.
 */
export function statusSignature(local: LocalNode): string {
  return JSON.stringify([
    local.activeClients(),
    local.resources(),
    local.advertisedUrls(),
    local.monitoringUrl?.() ?? null,
    local.status?.() ?? 'ok',
  ])
}

export interface ServerFrameValue<B extends StatusBody> {
  readonly role: 'server'
  readonly server: B
  readonly u: string
}

export function statusFrame(
  env: Pick<Env, 'random'>,
  body: StatusBody,
): OutboundFrame<ServerFrameValue<StatusBody>> {
  return new OutboundFrame(
    { role: 'server', server: body, u: env.random.ulid() } as const,
    ({ u, server }) => encodeServerFrame(u, server),
  )
}

/** The metrics that are encoded as floats on the wire, even when their value is an integer. */
const FLOAT_METRICS: ReadonlySet<string> = new Set([
  'cache_latitude',
  'cache_longitude',
  'cache_utilization_percent',
  'cache_avg_latency_ms',
  'cache_reliability_score',
  'success_rate',
  'convergence_seconds_avg',
  'convergence_seconds_max',
])

function markFloats(value: unknown): unknown {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return value
  const marked: Record<string, unknown> = {}
  for (const [name, member] of Object.entries(value)) {
    if (typeof member === 'number' && FLOAT_METRICS.has(name)) marked[name] = float(member)
    else marked[name] = isRecord(member) ? markFloats(member) : member
  }
  return marked
}

function isRecord(value: unknown): boolean {
  return (
    typeof value === 'object' && value !== null && Object.getPrototypeOf(value) === Object.prototype
  )
}
