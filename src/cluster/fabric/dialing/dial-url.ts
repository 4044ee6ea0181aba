/**
 * Chooses the URL at which to dial a node. Among the announced endpoints, internal ones are
 * preferred, in the order of `PROTOCOLS`. If no endpoint is usable, the node id is the URL.
 */
import { hostForUrl } from '../../../core/base/index.ts'
import type { TransportEndpoint } from '../../../core/wire/index.ts'

const PROTOCOLS = ['wss', 'ws', 'tcps', 'tcp']

export function dialUrlOf(nodeId: string, endpoints: readonly TransportEndpoint[]): string {
  const internal = endpoints.filter(({ connection_type }) => connection_type === 'internal')
  const eligible = internal.length > 0 ? internal : endpoints
  for (const protocol of PROTOCOLS) {
    const found = eligible.find(
      (endpoint) => endpoint.protocol === protocol && endpoint.host !== '' && endpoint.port > 0,
    )
    if (found === undefined) continue
    const url = `${protocol}://${hostForUrl(found.host)}:${found.port}`
    // The two are nearly always equal. Returning `nodeId` keeps only one copy of the string in
    // memory.
    return url === nodeId ? nodeId : url
  }
  return nodeId
}
