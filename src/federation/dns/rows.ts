/**
 * Builds the dashboard's rows: the fabric's services, whether each one can be found, and the
 * activity of this node's gateway.
 */

import { governedNames, type Viewer, viewerDenial } from '../../cluster/authorization/index.ts'
import type { FabricHost, SystemHost, SystemTableRow } from '../../cluster/contract/index.ts'
import { hostForUrl } from '../../core/base/index.ts'
import type { DnsGatewayStatus, ServiceEntry } from '../../core/wire/index.ts'
import { dottedName } from './names.ts'
import type { Registry } from './registry.ts'

export interface ServiceRowsDeps {
  readonly host: Pick<SystemHost, 'nodeId' | 'settings' | 'visibility'>
  readonly registry: Registry
  /** The identity whose visibility rules apply to DNS queries. */
  readonly viewer: Viewer
  /** Whether the node is drained, in which case it announces no services. */
  readonly isTakenOut: boolean
}

type Finding = readonly [mark: NonNullable<SystemTableRow['mark']>, state: string]

/**
 * Builds one row per service.
 * @param fabric The fabric, or undefined to list only this node's services.
 */
export function serviceRows(
  { host, isTakenOut, registry, viewer }: ServiceRowsDeps,
  fabric: FabricHost | undefined,
): SystemTableRow[] {
  const { clusterId: cluster_id } = host.settings
  const node_id = host.nodeId()
  /** A service can be found unless the namespace policy hides it from DNS. */
  function visibility(entry: ServiceEntry): Finding {
    const denial = viewerDenial(host.visibility.policy, governedNames('services', entry), viewer)
    return denial === undefined
      ? ['ok', 'found']
      : ['info', `left out: the rules of namespace ${denial.namespace} hide it from the DNS`]
  }
  const own = registry.list().map(({ registeredAt: advertised_at, service, trouble }) => {
    const entry = { ...service, node_id, cluster_id, advertised_at, ttl_seconds: 0 }
    let finding = visibility(entry)
    if (trouble !== undefined) finding = ['warning', `left out: ${trouble.reason}`]
    else if (isTakenOut) finding = ['info', 'left out: its node is drained']
    return rowOf(entry, finding, trouble?.since ?? advertised_at)
  })
  const others = (fabric?.answeredFrom().list('services') ?? []).filter(
    ({ node_id: id, targets }) => id !== node_id && targets.length > 0,
  )
  return [
    ...own,
    ...others.map((entry) => {
      const state = fabric?.membership.stateOf(entry.node_id)
      const isGone = state === 'failed' || state === 'left'
      const finding = isGone
        ? (['warning', 'left out: its node is down'] as const)
        : visibility(entry)
      return { ...rowOf(entry, finding, null), cluster_id: entry.cluster_id }
    }),
  ]
}

function rowOf(entry: ServiceEntry, [mark, state]: Finding, since: number | null): SystemTableRow {
  const { node_id, port, targets } = entry
  return {
    id: `${node_id} ${port}`,
    node_id,
    mark,
    name: dottedName(entry),
    state,
    targets: targets.map((host) => `${hostForUrl(host)}:${port}`),
    since,
  }
}

export function gatewayRows(status: DnsGatewayStatus): SystemTableRow[] {
  if (!status.enabled) return []
  if (status.status !== 'running') return [{ mark: 'warning', state: 'it does not listen yet' }]
  const { metrics, tcp_port: tcp, udp_port: udp, zones } = status
  return [
    {
      mark: 'ok',
      state:
        tcp === udp
          ? `answers on port ${udp}`
          : `answers on the ports ${udp} (UDP) and ${tcp} (TCP)`,
      zones,
      questions: metrics.total_queries,
      unknown_names: metrics.nxdomain_responses,
      failed: metrics.error_responses,
      mean_ms: metrics.total_queries === 0 ? null : metrics.avg_latency_ms,
      last_error: metrics.last_error,
    },
  ]
}
