/** The doctor's rule for replicas that share a database but have no connection. */
import {
  commands,
  doctorOf,
  type Examination,
  type FactsOf,
  factsOf,
  rule,
} from '../../core/telemetry/index.ts'

const { listOf, optional, record, text, time } = factsOf

const unreachedReplica = record({ url: text, since: time, reason: text })
export type UnreachedReplica = FactsOf<typeof unreachedReplica>

const facts = record({
  /** Absent if the node has no `database_url`. */
  unreached_replicas: optional(listOf(unreachedReplica)),
})

export const replicasDoctor = doctorOf(facts, [
  rule({
    code: 'replicas_apart',
    find: ({ nodes }: Examination<FactsOf<typeof facts>>) =>
      nodes.flatMap(({ cluster_id: cluster, node_id: node, unreached_replicas: others = [] }) =>
        others.length === 0 ? [] : [{ cluster, node, others }],
      ),
    severity: 'warning',
    subject: ({ cluster }) => cluster,
    since: ({ others }) => Math.min(...others.map(({ since }) => since)),
    summary: ({ node, others }) =>
      `Node ${node} shares its database with ${others.length === 1 ? 'a replica' : `${others.length} replicas`} that it cannot reach: jobs and locks work, but calls and publications do not pass between them.`,
    evidence: ({ node, others }) => others.map(({ reason, url }) => `${node}: ${url} ${reason}`),
    remedy:
      'Let the replicas connect to each other on their port. If they have registered the wrong address, set advertised_host.',
    command: ({ others }) => commands.explainPeer(others[0]?.url ?? ''),
    nodes: ({ node }) => [node],
  }),
])
