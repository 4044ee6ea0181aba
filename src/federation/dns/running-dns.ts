/** Runs a node's service registry, and its DNS gateway if one is enabled. */

import type { Viewer } from '../../cluster/authorization/index.ts'
import type { FabricHost, SystemHost, SystemTableRow } from '../../cluster/contract/index.ts'
import type { Settings } from '../../core/settings/index.ts'
import type { Explanation } from '../../core/telemetry/index.ts'
import type { DnsGatewayStatus } from '../../core/wire/index.ts'
import { explainOneService } from './explain.ts'
import { type DnsCommands, dnsCommands } from './functions.ts'
import type { Gateway } from './gateway.ts'
import { createNodeServices, type NodeServices } from './node-services.ts'
import { Registry } from './registry.ts'
import { gatewayRows, serviceRows } from './rows.ts'

export interface RunningDns {
  readonly registry: Registry
  readonly services: NodeServices
  readonly commands: DnsCommands
  status(): DnsGatewayStatus
  gatewayCounts(): Gateway['counts'] | undefined
  rows(
    type: string,
    options: { readonly isOfFabric: boolean; readonly isTakenOut: boolean },
  ): readonly SystemTableRow[]
  explain(fabric: FabricHost, name: string): Explanation
  join(fabric: FabricHost): void
  start(): Promise<void>
  stop(): Promise<void>
}

/** @param namespace The namespace in which services are stored. */
export function createRunningDns(host: SystemHost, namespace: string): RunningDns {
  const { env, settings, storage } = host
  const { clock, random, timers } = env
  const registry = new Registry({ clock, random, log: env.log.scope('dns'), namespace, storage })
  const ownHost = () => new URL(host.nodeId()).hostname.replace(/^\[|\]$/g, '')
  const services = createNodeServices(timers, registry, ownHost)
  const viewer = {
    clusterId: settings.dnsViewerClusterId ?? settings.clusterId,
    tenantId: settings.dnsViewerTenantId,
  }
  let fabric: FabricHost | undefined
  let gateway: Gateway | undefined
  return {
    registry,
    services,
    commands: dnsCommands(host, registry),
    status: () => statusOf(settings, gateway),
    gatewayCounts: () => gateway?.counts,
    rows: (type, { isOfFabric, isTakenOut }) =>
      type === 'dns_gateways'
        ? gatewayRows(statusOf(settings, gateway))
        : serviceRows({ host, registry, viewer, isTakenOut }, isOfFabric ? fabric : undefined),
    explain: (joined, name) => explainOneService(joined, settings.clusterId, registry, name),
    join(joined) {
      fabric = joined
      registry.join(joined.announcer)
    },
    async start() {
      if (settings.dnsGatewayEnabled && fabric !== undefined)
        gateway = await openNodeGateway(host, fabric, viewer)
    },
    async stop() {
      services.stop()
      await gateway?.close()
    },
  }
}

/**
 * Loads and opens the gateway. The imports are dynamic, so nodes without a gateway never load this
 * code.
 */
async function openNodeGateway(
  { env, settings, visibility: { access, policy } }: SystemHost,
  { answeredFrom, membership }: FabricHost,
  viewer: Viewer,
): Promise<Gateway> {
  const [{ openGateway }, { Answers }, { Directory }] = await Promise.all([
    import('./gateway.ts'),
    import('./answers.ts'),
    import('./directory.ts'),
  ])
  const catalog = answeredFrom()
  const directory = new Directory({ clock: env.clock, catalog, membership, policy, viewer })
  const answers = new Answers(directory, settings)
  const gateway = await openGateway({ env, settings, answers, access, viewer })
  env.log
    .scope('dns')
    .info(
      `gateway listens udp=${gateway.udpPort} tcp=${gateway.tcpPort} zones=${settings.dnsZones.join(',')}`,
    )
  return gateway
}

function statusOf(settings: Settings, gateway: Gateway | undefined): DnsGatewayStatus {
  if (!settings.dnsGatewayEnabled) return { enabled: false }
  if (gateway === undefined) return { enabled: true, status: 'starting' }
  const { byCode, lastError, lastQueryAt, malformed, maxMs, tcp, totalMs, udp } = gateway.counts
  const total = udp + tcp
  return {
    enabled: true,
    status: 'running',
    udp_port: gateway.udpPort,
    tcp_port: gateway.tcpPort,
    zones: [...settings.dnsZones],
    metrics: {
      total_queries: total,
      udp_queries: udp,
      tcp_queries: tcp,
      nxdomain_responses: byCode.NXDOMAIN,
      error_responses: malformed + byCode.SERVFAIL,
      last_query_at: lastQueryAt,
      last_error: lastError,
      avg_latency_ms: total === 0 ? 0 : totalMs / total,
      max_latency_ms: maxMs,
    },
  }
}
