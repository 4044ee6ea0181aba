/**
 * The STATUS that this node sends its peers: its identity, load and functions. One frame serves
 * every peer of a round.
 */
import type { Clock, Env } from '../../base/index.ts'
import { encodeServerFrame, float, OutboundFrame, type StatusBody } from '../../wire/index.ts'

/** The data about this node. Each member is read again for every frame. */
export interface LocalNode {
  /** In order of registration. */
  functions(): readonly AnnouncedFunction[]
  resources(): readonly string[]
  /** As configured; empty: the node id. */
  advertisedUrls(): readonly string[]
  /** Accepted connections that are open. */
  activeClients(): number
  /** `ok`, or why it should get no new work; absent: `ok`. */
  status?(): string
  /** URL of its HTTP service; null or absent: it has none. */
  monitoringUrl?(): string | null
  /** Optional groups `cache_metrics`, `queue_metrics`, `route_metrics`, as plain numbers. */
  metrics?(): Readonly<Record<string, unknown>>
}

export interface NodeIdentity {
  readonly nodeId: string
  readonly clusterId: string
  /** Of this process: fresh with every start. */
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
 * @param peerCount nodes in the directory, this one included
 * @param traffic frames read on links this node dialed, which is what the metrics of a STATUS have
 *   always counted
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
 * The wall clock less the monotonic one, s: it stays the same until somebody sets the wall clock.
 */
export function clockOffsetOf(clock: Clock): number {
  return clock.wall() - clock.monotonic() / 1000
}

/**
 * The parts of a status whose changes are sent at once, also to nodes that get none every round.
 * Functions spread with the catalog instead.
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

/** Members of the metrics that are floats on the wire even when they are integers. */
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
