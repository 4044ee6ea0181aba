/**
 * Doctor rules for discovery sources. They report a source that is failing, and discovered clusters
 * that are refused.
 */
import {
  commands,
  doctorOf,
  type Examination,
  type FactsOf,
  factsOf,
  rule,
  shellCommand,
} from '../../core/telemetry/index.ts'
import type { SourceStatus } from './finder.ts'
import { type FoundFacts, foundNodes } from './outcome.ts'
import type { RegistrationStatus } from './registrar.ts'

const { flag, listOf, optional, record, text, time } = factsOf

const discoveryTrouble = record({ source: text, since: time, reason: text })
export type DiscoveryTrouble = FactsOf<typeof discoveryTrouble>

const refusedCluster = record({
  /** The cluster's id, or its address if the source knows only that. */
  cluster: text,
  url: text,
  source: text,
  /**
   * True if this node's own rules exclude the cluster. False if the cluster was dialled and the
   * link was refused.
   */
  by_own_rules: flag,
  reason: text,
})
export type RefusedCluster = FactsOf<typeof refusedCluster>

const autodiscoveryFacts = record({
  discovery_troubles: optional(listOf(discoveryTrouble)),
  refused_clusters: optional(listOf(refusedCluster)),
})
export type AutodiscoveryFacts = FactsOf<typeof autodiscoveryFacts>

/**
 * The maximum number of refused clusters to report. A registry may list hundreds of clusters that
 * are irrelevant to this node.
 */
const REFUSED_MAX = 50

export function discoveryTroubles(
  sources: readonly SourceStatus[],
  entries: readonly RegistrationStatus[],
): DiscoveryTrouble[] {
  return [...sources, ...entries].flatMap(({ name, trouble }) =>
    trouble === undefined ? [] : [{ source: name, since: trouble.since, reason: trouble.reason }],
  )
}

/** Lists the discovered clusters that are refused, with one entry per cluster. */
export function refusedClusters(facts: FoundFacts): RefusedCluster[] {
  const nodes = foundNodes(facts)
  const linked = new Set(
    nodes
      .filter(({ code }) => code === 'linked' || code === 'own_node')
      .map(({ clusterId }) => clusterId),
  )
  const refused = new Map<string, RefusedCluster>()
  for (const { cluster, clusterId, code, dial, source } of nodes) {
    const name = clusterId ?? cluster.cluster_id
    if (
      (code !== 'refused' && code !== 'not_allowed') ||
      linked.has(clusterId ?? '') ||
      refused.has(name)
    )
      continue
    const reason = code === 'refused' ? (dial?.detail ?? '') : 'its cluster is not allowed'
    refused.set(name, {
      cluster: name,
      url: cluster.server_url,
      source,
      by_own_rules: code === 'not_allowed',
      reason,
    })
    if (refused.size === REFUSED_MAX) break
  }
  return [...refused.values()]
}

export const autodiscoveryDoctor = doctorOf(autodiscoveryFacts, [
  rule({
    code: 'discovery_source_failing',
    find: ({ nodes }: Examination<AutodiscoveryFacts>) =>
      nodes.flatMap(({ discovery_troubles: all = [], monitoring_url: url, node_id: node }) =>
        all.map((trouble) => ({ ...trouble, node, url })),
      ),
    severity: 'warning',
    subject: ({ source }) => source,
    since: ({ since }) => since,
    summary: ({ node, reason, source }) => `${source} does not work for node ${node}: ${reason}.`,
    remedy:
      'Correct the source, or its entry in auto_discovery or peers. While it does not answer, the node keeps what it listed last.',
    command: ({ url }) => commands.logLines(url),
  }),
  rule({
    code: 'found_cluster_refused',
    find: ({ nodes }: Examination<AutodiscoveryFacts>) =>
      nodes.flatMap(({ node_id: node, refused_clusters: all = [] }) =>
        all.map((refused) => ({ ...refused, node })),
      ),
    // A refusal by this node's own rules is only informational, because a shared registry normally
    // lists unrelated clusters too.
    severity: ({ by_own_rules: isOwnRule }) => (isOwnRule ? 'info' : 'warning'),
    subject: ({ cluster }) => cluster,
    summary: ({ cluster, node, reason, source }) =>
      `${source} lists cluster ${cluster}, but it is not a neighbour of node ${node}: ${reason}.`,
    evidence: ({ node, url }) => [`${node}: ${url}`],
    remedy: ({ by_own_rules: isOwnRule, cluster, node }) =>
      isOwnRule
        ? `If the clusters belong together, add ${cluster} to allowed_foreign_cluster_ids in the federation_config of ${node}, and the other way round.`
        : 'If the clusters belong together, let each allow the other in its federation_config.',
    command: ({ cluster }) => shellCommand('mpreg explain cluster', cluster),
  }),
])
