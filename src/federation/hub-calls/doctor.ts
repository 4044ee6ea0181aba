/**
 * The doctor's rules for hubs. A cluster with only one hub left is cut off if that hub fails too.
 */

import type { HubLinks } from '../../cluster/fabric/index.ts'
import type { FactsOf } from '../../core/telemetry/index.ts'
import {
  commands,
  doctorOf,
  type Examination,
  factsOf,
  faults,
  rule,
  subjects,
} from '../../core/telemetry/index.ts'

const { listOf, number, optional, orNull, record, text, time } = factsOf

const missingHub = record({
  url: text,
  /** Null if the hub was never linked. */
  since: orNull(time),
})
export type MissingHub = FactsOf<typeof missingHub>

const facts = record({
  /** Present only for a node that depends on hubs in other clusters. */
  hub_use: optional(
    record({
      linked: number,
      configured: number,
      /** The hubs that the node cannot reach, in its order of preference. */
      missing: listOf(missingHub),
    }),
  ),
})
export type HubsFacts = FactsOf<typeof facts>
const HEALTHY_LINK_COUNT = 2

export function hubsFacts(hubs: HubLinks): HubsFacts {
  if (hubs.role === 'hub' || hubs.hasOwnHub()) return {}
  const all = hubs.explain()
  const missing = all.filter(({ linked }) => !linked).map(({ since, url }) => ({ url, since }))
  return {
    hub_use: {
      linked: all.length - missing.length,
      configured: all.length,
      missing: missing.slice(0, HEALTHY_LINK_COUNT),
    },
  }
}

interface HubShortage {
  readonly node: string
  readonly cluster: string
  readonly missing: readonly MissingHub[]
  readonly first: MissingHub | undefined
}

/** Returns a finder for the nodes that are linked to exactly `wanted` hubs. */
const linkedTo =
  (wanted: number) =>
  ({ nodes }: Examination<HubsFacts>): HubShortage[] =>
    nodes.flatMap(({ cluster_id: cluster, hub_use: use, node_id: node }) =>
      use?.linked === wanted
        ? [{ node, cluster, missing: use.missing, first: use.missing[0] }]
        : [],
    )

const common = {
  since: ({ first }: HubShortage) => first?.since ?? undefined,
  subjects: ({ cluster }: HubShortage) => [subjects.cluster(cluster)],
  evidence: ({ cluster, missing, node }: HubShortage) =>
    missing.map(({ url }) => `${node} of cluster ${cluster} has no link to hub ${url}`),
  command: ({ first, node }: HubShortage) => commands.explainPeer(first?.url ?? node),
  effects: ({ missing }: HubShortage) => missing.map(({ url }) => faults.nodeUnavailable(url)),
}

export const hubsDoctor = doctorOf(facts, [
  rule({
    code: 'hub_missing',
    find: linkedTo(1),
    severity: 'warning',
    // The finding is attributed to the hub, so that a hub missed by many clusters counts as one
    // fault.
    node: ({ first, node }) => first?.url ?? node,
    subject: ({ first }) => first?.url ?? 'fabric_hubs',
    summary: ({ cluster, first }) =>
      `${first === undefined ? 'fabric_hubs names one hub only' : `Hub ${first.url} is missing`}: cluster ${cluster} has one hub left, and reaches no other cluster without it.`,
    remedy: ({ first }) =>
      first === undefined
        ? 'Start a second hub, and add it to the list on all nodes.'
        : 'Restart the hub, or repair the network to it.',
    ...common,
  }),
  rule({
    code: 'hubs_unreachable',
    find: linkedTo(0),
    severity: 'critical',
    subject: ({ cluster }) => cluster,
    summary: ({ cluster }) =>
      `Cluster ${cluster} is linked to none of its hubs, and reaches no other cluster.`,
    remedy: 'Check the network between the cluster and the hubs, then the hubs.',
    ...common,
  }),
])
