/** Explains where a cluster was discovered, and whether its nodes were linked. */
import { isSameNodeUrl } from '../../core/base/index.ts'
import {
  didYouMean,
  type ExplainedCandidate,
  type Explanation,
  inOrderOfChoice,
} from '../../core/telemetry/index.ts'
import { type FoundFacts, type FoundNode, foundNodes } from './outcome.ts'

/**
 * Builds the explanation for one cluster or node.
 * @param asked A cluster id or a node URL.
 */
export function explainFound(facts: FoundFacts, asked: string): Explanation {
  const all = foundNodes(facts)
  const meant = all.filter(
    ({ cluster, clusterId }) =>
      [cluster.cluster_id, clusterId].includes(asked) || isSameNodeUrl(cluster.server_url, asked),
  )
  const linked = meant.filter(({ code }) => code === 'linked' || code === 'own_node').length
  const refused = meant.filter(({ code }) => code === 'refused' || code === 'not_allowed').length
  let verdict = meant.length > 0 ? 'found' : 'unknown'
  if (linked > 0) verdict = 'linked'
  else if (refused > 0) verdict = 'refused'
  return {
    kind: 'cluster',
    name: asked,
    verdict,
    reason:
      meant.length === 0
        ? unknownReason(facts, all, asked)
        : `${linked} of ${meant.length} nodes that sources list are linked`,
    since: null,
    candidates: inOrderOfChoice(meant.map(candidateOf)),
    next: verdict === 'linked' ? [] : ['mpreg doctor'],
  }
}

function candidateOf({
  cluster,
  clusterId,
  code,
  dial,
  source,
  text,
}: FoundNode): ExplainedCandidate {
  const isLinked = code === 'linked' || code === 'own_node'
  return {
    id: cluster.server_url,
    cluster_id: clusterId,
    qualifies: isLinked || code === 'waiting',
    chosen: isLinked,
    reasons: [{ code, text }],
    facts: {
      source,
      region: cluster.region,
      health: cluster.health_status,
      failures: dial?.consecutive_failures ?? 0,
    },
  }
}

function unknownReason({ sources }: FoundFacts, all: readonly FoundNode[], asked: string): string {
  const troubled = sources
    .filter(({ trouble }) => trouble?.isPartial === false)
    .map(({ name }) => name)
  if (troubled.length > 0)
    return `no source lists it, and these cannot be asked now: ${troubled.join('; ')}`
  const names = all.map(({ cluster }) => cluster.cluster_id)
  return `none of ${sources.length} sources lists it${didYouMean(asked, names)}`
}
