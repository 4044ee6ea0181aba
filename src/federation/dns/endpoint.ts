/** Where a service, function, queue or node can be reached, in the form needed for DNS answers. */
import type { FunctionEntry, NodeEntry, QueueEntry, ServiceEntry } from '../../core/wire/index.ts'

export interface Endpoint {
  readonly nodeId: string
  readonly ttlSeconds: number
  readonly targets: readonly EndpointTarget[]
  readonly priority: number
  readonly weight: number
  /** The strings to return as TXT records, one record each. */
  readonly texts: readonly string[]
}

export interface EndpointTarget {
  /** A host name, or an IP address without brackets. */
  readonly host: string
  readonly port: number
  readonly protocol: string
}

export function endpointOfService(entry: ServiceEntry): Endpoint {
  const { metadata, namespace, port, priority, protocol, targets, weight } = entry
  const described = Object.entries(metadata).map(([key, value]) => `${key}=${valueText(value)}`)
  return {
    nodeId: entry.node_id,
    ttlSeconds: entry.ttl_seconds,
    targets: targets.map((host) => ({ host, port, protocol })),
    priority,
    weight,
    texts: [...textsOf(entry, namespace), ...described],
  }
}

/**
 * Builds the endpoint of a node, or of a function or queue on that node.
 * @param node The node's catalog entry, or undefined if it has announced no addresses.
 */
export function endpointAtNode(
  entry: FunctionEntry | QueueEntry | NodeEntry,
  node: NodeEntry | undefined,
  namespace?: string,
): Endpoint {
  return {
    nodeId: entry.node_id,
    ttlSeconds: entry.ttl_seconds,
    targets: (node?.transport_endpoints ?? []).map(({ host, port, protocol }) => ({
      host: host.replace(/^\[|\]$/g, ''),
      port,
      protocol,
    })),
    priority: 0,
    weight: 0,
    texts: textsOf(entry, namespace),
  }
}

function textsOf(
  entry: FunctionEntry | NodeEntry | QueueEntry | ServiceEntry,
  namespace = '',
): string[] {
  const listed = (words: readonly string[]): string => [...words].sort().join(',')
  const parts = {
    namespace,
    cluster_id: entry.cluster_id,
    node_id: entry.node_id,
    tags: listed(entry.tags),
    capabilities: 'capabilities' in entry ? listed(entry.capabilities) : '',
    spec_digest: 'spec_digest' in entry ? (entry.spec_digest ?? '') : '',
  }
  return Object.entries(parts).flatMap(([name, value]) => (value === '' ? [] : `${name}=${value}`))
}

/** Formats a metadata value in the same way as Python nodes. */
function valueText(value: unknown): string {
  if (typeof value !== 'boolean') return String(value)
  return value ? 'True' : 'False'
}
