/** The addresses that a node announces in the catalog. */
import { compareCodePoints, type TransportEndpoint } from '../../../core/wire/index.ts'

/**
 * Returns the endpoints for the node id and all advertised URLs. URLs without a scheme, host or
 * port are skipped.
 *
 * Readers sort the list, so its order cannot say what to dial. Peers choose among the `internal`
 * endpoints by protocol, and so only the first advertised URL of each protocol is one.
 */
export function transportEndpoints(
  nodeId: string,
  advertisedUrls: readonly string[],
): TransportEndpoint[] {
  const advertised = [...new Set(advertisedUrls)].flatMap(endpointsOf)
  const all = advertisedUrls.includes(nodeId) ? advertised : [...advertised, ...endpointsOf(nodeId)]
  const offered = advertised.length > 0 ? advertised : all
  const isDialed = (one: Address): boolean =>
    offered.find(({ protocol }) => protocol === one.protocol) === one
  return all
    .map(
      (one): TransportEndpoint => ({
        connection_type: isDialed(one) ? 'internal' : 'client',
        ...one,
      }),
    )
    .sort(
      (a, b) =>
        compareCodePoints(a.connection_type, b.connection_type) ||
        compareCodePoints(a.protocol, b.protocol) ||
        compareCodePoints(a.host, b.host) ||
        a.port - b.port,
    )
}

type Address = Omit<TransportEndpoint, 'connection_type'>

function endpointsOf(url: string): Address[] {
  const match = /^([a-z]+):\/\/(.+):(\d+)/i.exec(url)
  if (match === null) return []
  const [endpoint, protocol = '', host = '', port] = match
  return [{ protocol: protocol.toLowerCase(), host, port: Number(port), endpoint }]
}
