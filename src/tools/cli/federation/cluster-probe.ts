/**
 * Probes a cluster. It connects to the cluster's server and requests the list of nodes, and it asks
 * the monitoring service, if one is known, for its health. Every number in the result is either
 * measured or reported by the cluster.
 */
import { type Client, connect } from '../../../client-node.ts'
import { MonitorClient } from '../monitoring/client.ts'
import { COMMAND_PROGRAM } from '../options/command-program.ts'
import { numberAt, objectAt, textAt } from '../output/json-value.ts'
import { firstLine } from '../output/outcome.ts'
import type { RegisteredCluster } from './registry-file.ts'

export interface ClusterProbe {
  readonly status: 'healthy' | 'degraded' | 'unhealthy'
  readonly server_url: string
  readonly bridge_url: string
  readonly region: string
  readonly server: ServerProbe
  /** The result of probing the monitoring service, or null if no monitoring URL is known. */
  readonly monitoring: MonitoringProbe | null
  /** The monitoring service's response to `/health/summary`, or null if there was none. */
  readonly health_summary: unknown
}

export interface ServerProbe {
  readonly reachable: boolean
  /** The time taken to connect and receive the answer, or null if there was no answer. */
  readonly latency_ms: number | null
  /** The cluster the server says it belongs to. */
  readonly cluster_id: string | null
  /** The number of nodes that the server knows in its cluster, including itself. */
  readonly node_count: number | null
  readonly error: string | null
}

export interface MonitoringProbe {
  readonly url: string
  readonly reachable: boolean
  readonly latency_ms: number | null
  readonly status: string | null
  readonly health_score: number | null
  readonly error: string | null
}

export interface ProbeOptions {
  readonly token?: string | undefined
  readonly timeoutMs: number
}

export async function probeCluster(
  cluster: RegisteredCluster,
  options: ProbeOptions,
): Promise<ClusterProbe> {
  const { bridge_url, monitoring_url, region, server_url } = cluster
  const [server, { probe: monitoring, summary }] = await Promise.all([
    probeServer(server_url, options.timeoutMs),
    monitoring_url === undefined
      ? { probe: null, summary: null }
      : probeMonitoring(new MonitorClient({ url: monitoring_url, ...options })),
  ])
  const isOther = server.cluster_id !== null && server.cluster_id !== cluster.cluster_id
  const judged = isOther
    ? {
        ...server,
        error: `the server belongs to the cluster '${server.cluster_id}', not to '${cluster.cluster_id}'`,
      }
    : server
  return {
    status: verdict(judged, monitoring),
    server_url,
    bridge_url,
    region,
    server: judged,
    monitoring,
    health_summary: summary,
  }
}

/** A cluster whose server does not answer is unhealthy, whatever its monitoring service reports. */
function verdict(server: ServerProbe, monitoring: MonitoringProbe | null): ClusterProbe['status'] {
  if (!server.reachable || server.error !== null) return 'unhealthy'
  if (monitoring === null) return 'healthy'
  if (!monitoring.reachable) return 'degraded'
  if (monitoring.status === 'healthy') return 'healthy'
  return monitoring.status === 'degraded' || monitoring.status === null ? 'degraded' : 'unhealthy'
}

/** The probe fields for a server that did not answer. */
const NO_SERVER = { reachable: false, latency_ms: null, cluster_id: null, node_count: null }

export async function probeServer(url: string, timeoutMs: number): Promise<ServerProbe> {
  const started = performance.now()
  let client: Client | undefined
  try {
    client = await connect({
      program: COMMAND_PROGRAM,
      url,
      reconnect: false,
      timeoutMs,
      connectTimeoutMs: timeoutMs,
    })
    const map = objectAt(await client.call('cluster_map'))
    return {
      reachable: true,
      latency_ms: performance.now() - started,
      cluster_id: textAt(map, 'cluster_id') ?? null,
      node_count: Array.isArray(map.nodes) ? map.nodes.length : null,
      error: null,
    }
  } catch (error) {
    return { ...NO_SERVER, reachable: client !== undefined, error: firstLine(error) }
  } finally {
    await client?.close()
  }
}

/** The probe fields for a monitoring service that did not answer. */
const NO_MONITORING = { reachable: false, latency_ms: null, status: null, health_score: null }

async function probeMonitoring(
  client: MonitorClient,
): Promise<{ probe: MonitoringProbe; summary: unknown }> {
  const { url } = client
  try {
    const { body, latencyMs, status } = await client.getJson('/health/summary')
    const isAnswer = status === 200
    const probe = {
      url,
      reachable: isAnswer,
      latency_ms: latencyMs,
      status: textAt(body, 'health_summary', 'overall', 'status') ?? null,
      health_score: numberAt(body, 'health_summary', 'overall', 'health_score') ?? null,
      error: isAnswer
        ? null
        : `answered ${status}: ${textAt(body, 'message') ?? 'no reason given'}`,
    }
    return { summary: body.health_summary ?? null, probe }
  } catch (error) {
    const text = firstLine(error).replace(/^Error: /, '')
    return { summary: null, probe: { url, ...NO_MONITORING, error: text } }
  }
}
