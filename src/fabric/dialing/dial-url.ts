/**
 * Where to dial a node: the best by protocol of its announced endpoints for nodes; if there is
 * none, its node id.
 */
import { hostForUrl } from '../../base/index.ts'
import type { TransportEndpoint } from '../../wire/index.ts'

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
    // Nearly always. The same text is then kept once.
    return url === nodeId ? nodeId : url
  }
  return nodeId
}
