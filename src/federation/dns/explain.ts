/** Explains which nodes have a service, and why it can or cannot be found. */

import type { FabricHost } from '../../cluster/contract/index.ts'
import {
  didYouMean,
  type ExplainedCandidate,
  type Explanation,
  inOrderOfChoice,
} from '../../core/telemetry/index.ts'
import { dottedName } from './names.ts'
import type { Registry } from './registry.ts'

/**
 * Builds the explanation for one service.
 * @param asked A service name such as `feed`, or `feed.market.eu` with its namespace.
 */
export function explainOneService(
  { catalog, membership, nodeId }: Pick<FabricHost, 'catalog' | 'membership' | 'nodeId'>,
  clusterId: string,
  registry: Registry,
  asked: string,
): Explanation {
  const [name = '', ...rest] = asked.toLowerCase().split('.')
  const namespace = rest.join('.')
  const isMeant = (one: { readonly name: string; readonly namespace: string }) =>
    one.name.toLowerCase() === name &&
    (namespace === '' || one.namespace.toLowerCase() === namespace)
  const announced = catalog
    .list('services')
    .filter(isMeant)
    .map((entry): ExplainedCandidate => {
      const { cluster_id, node_id: id, port, protocol, targets } = entry
      const state = membership.stateOf(id)
      const isGone = state === 'failed' || state === 'left'
      return {
        id,
        cluster_id,
        qualifies: !isGone,
        chosen: !isGone,
        reasons: [
          isGone
            ? { code: state, text: 'does not answer any more' }
            : { code: 'announced', text: `has it at ${targets.join(', ')}` },
        ],
        facts: { port, protocol, namespace: entry.namespace, targets },
      }
    })
  const troubled = registry
    .list()
    .flatMap(({ service, trouble }) =>
      trouble !== undefined && isMeant(service) ? [{ ...trouble, port: service.port }] : [],
    )
  const unhealthy = troubled.map(
    ({ port, reason, since }): ExplainedCandidate => ({
      id: nodeId,
      cluster_id: clusterId,
      qualifies: false,
      chosen: false,
      reasons: [{ code: 'unhealthy', text: `does not announce it: ${reason}` }],
      facts: { port, since },
    }),
  )
  const found = announced.filter(({ chosen }) => chosen).length
  const candidates = inOrderOfChoice([...announced, ...unhealthy])
  let verdict = 'found'
  let reason = `${found} of ${candidates.length} nodes that registered it announce it`
  if (candidates.length === 0) {
    const known = [...catalog.list('services'), ...registry.list().map(({ service }) => service)]
    // Suggestions include namespaces only if the request included one.
    const names = known.map((one) => (namespace === '' ? one.name : dottedName(one)))
    verdict = 'unknown'
    reason = `no node known here has registered a service of this name, or this node may not see it${didYouMean(asked, names)}`
  } else if (found === 0) {
    verdict = 'unavailable'
    reason = 'no node that registered it announces it now'
  }
  return {
    kind: 'service',
    name: asked,
    verdict,
    reason,
    since: troubled[0]?.since ?? null,
    candidates,
    next: found > 0 ? [] : ['mpreg client dns-list'],
  }
}
