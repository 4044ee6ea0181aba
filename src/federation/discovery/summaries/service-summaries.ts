/**
 * Computes service summaries from the catalog. There is one summary per function and cluster,
 * excluding built-in functions.
 *
 * Regions come from the hosting nodes. Health and latency reflect this node's own view of those
 * nodes, based on failure detection, their last status and measured round trips. A node about which
 * nothing is known counts as healthy, because the entries of a dead node leave the catalog.
 */
import type { Settings } from '../../../core/settings/index.ts'
import {
  compareCodePoints,
  type FunctionEntry,
  type HealthBand,
  namespaceOf,
  type Scope,
  type ServiceSummary,
} from '../../../core/wire/index.ts'

/** A summary's TTL spans three export rounds, so that it survives two lost rounds. */
const ROUNDS_PER_TTL = 3

export function summaryTtlSeconds(settings: Settings): number {
  const roundSeconds = settings.discoverySummaryExportIntervalSeconds
  return Math.max(settings.fabricCatalogTtlSeconds, ROUNDS_PER_TTL * roundSeconds)
}

/** This node's assessment of another node's health. */
export type NodeHealth = 'up' | 'doubtful' | 'down'

export interface HostingNodes {
  /** Returns a node's region, or an empty string if it is unknown. */
  regionOf(nodeId: string): string
  healthOf(nodeId: string): NodeHealth
  /** Returns the round-trip time to a node, or undefined if none has been measured. */
  roundTripMs(nodeId: string): number | undefined
}

export interface SummaryInit {
  /** The current time, in Unix seconds. */
  readonly now: number
  readonly ttlSeconds: number
  readonly scope: Scope | undefined
  policyVersion(namespace: string): string | undefined
}

/**
 * Builds the summaries for a list of functions.
 * @param functions The functions, already filtered to those that may be shown.
 * @param scope The scope to put in the summaries, or undefined for none.
 */
export type SummariesOf = (
  functions: readonly FunctionEntry[],
  scope: Scope | undefined,
) => ServiceSummary[]

export function summarise(
  functions: readonly FunctionEntry[],
  nodes: HostingNodes,
  init: SummaryInit,
): ServiceSummary[] {
  const services = Map.groupBy(functions, ({ cluster_id, identity }) =>
    JSON.stringify([identity.name, cluster_id]),
  )
  return Array.from(services.values(), (endpoints) => summaryOf(endpoints, nodes, init))
}

function summaryOf(
  endpoints: readonly FunctionEntry[],
  nodes: HostingNodes,
  init: SummaryInit,
): ServiceSummary {
  const [{ cluster_id, identity }] = endpoints as [FunctionEntry]
  const hosts = [...new Set(endpoints.map(({ node_id }) => node_id))]
  const namespace = summaryNamespace(identity.name)
  const policyVersion = init.policyVersion(namespace)
  return {
    namespace,
    service_id: identity.name,
    regions: [...new Set(hosts.map(nodes.regionOf))]
      .filter((region) => region !== '')
      .sort(compareCodePoints),
    endpoint_count: endpoints.length,
    health_band: healthBand(hosts.map(nodes.healthOf)),
    latency_band_ms: latencyBand(hosts.map(nodes.roundTripMs)),
    ttl_seconds: init.ttlSeconds,
    generated_at: init.now,
    ...(init.scope !== undefined && { scope: init.scope }),
    ...(policyVersion !== undefined && { policy_version: policyVersion }),
    source_cluster: cluster_id,
  }
}

/** Returns a function's namespace. A name without a dot is its own namespace. */
export function summaryNamespace(functionName: string): string {
  return namespaceOf(functionName) || functionName
}

/**
 * Returns `healthy` if all hosts are up, `critical` if all are down, and `degraded` otherwise.
 * @internal
 */
export function healthBand(hosts: readonly NodeHealth[]): HealthBand {
  if (hosts.every((health) => health === 'up')) return 'healthy'
  return hosts.every((health) => health === 'down') ? 'critical' : 'degraded'
}

/**
 * Returns the range of round-trip times, widened to steps of the series 1, 2, 5, 10, 20 and so on.
 * An exact range would move with every measurement, and count as a change in every export.
 * @internal
 */
export function latencyBand(
  roundTrips: readonly (number | undefined)[],
): readonly [number, number] {
  const measured = roundTrips.filter((ms) => ms !== undefined)
  if (measured.length === 0) return [0, 0]
  const lowest = Math.min(...measured)
  const highest = Math.max(...measured)
  return [
    STEPS_MS.findLast((step) => step <= lowest) ?? 0,
    STEPS_MS.find((step) => step >= highest) ?? Math.ceil(highest),
  ]
}

/** The latency steps. The last one exceeds the round trip between any two nodes in the world. */
const STEPS_MS = [
  0, 1, 2, 5, 10, 20, 50, 100, 200, 500, 1_000, 2_000, 5_000, 10_000, 20_000, 50_000,
]
