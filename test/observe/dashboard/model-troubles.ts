/**
 * The problems in the model of a fabric: a node is down, an event loop is stalled, and callers
 * request a version that no node has.
 */
import type {
  CallRow,
  Change,
  ClusterEdge,
  FunctionRow,
  NodeRow,
  Problem,
  QueueRow,
  Subject,
} from '../../../src/core/wire/index.ts'

/** The parts of the model that problems modify. */
interface Parts {
  readonly nodes: NodeRow[]
  readonly edges: ClusterEdge[]
  readonly queues: QueueRow[]
  readonly functions: FunctionRow[]
  readonly calls: CallRow[]
  readonly changes: Change[]
}

const SILENT = {
  calls_per_second: null,
  failed_percent: null,
  p95_ms: null,
  loop_delay_ms: null,
  cpu_percent: null,
  memory_bytes: null,
}
const GONE_SECONDS = 1_860
const STALLS_SECONDS = 840
const REFUSED_SECONDS = 420
const CUT_SECONDS = 6_720

/** Applies the problems to the fabric and returns them, the most severe first. */
export function troublesOf(fabric: Parts, now: number): Problem[] {
  const problems = [nodeGone(fabric, now), versionMissing(fabric, now)]
  if (fabric.nodes.length > 5) problems.push(loopStalled(fabric, now), functionUnknown(fabric, now))
  if (fabric.nodes.some(({ cluster_id: id }) => id === 'osl-2'))
    problems.push(clusterCutOff(fabric, now))
  const order = ['critical', 'warning', 'info']
  return problems.sort(
    (a, b) => order.indexOf(a.severity) - order.indexOf(b.severity) || a.since - b.since,
  )
}

function nodeGone({ changes, nodes, queues }: Parts, now: number): Problem {
  const since = now - GONE_SECONDS
  const name = nodes.some((node) => node.name === 'eu-pay-03')
    ? 'eu-pay-03'
    : (nodes.at(-2)?.name ?? '')
  const id = `peer_vanished-${Math.floor(since)}`
  const node = changeNode(nodes, name, {
    ...SILENT,
    status: 'unavailable',
    reason: 'gone',
    last_seen: since,
    messages_waiting: null,
    problem_id: id,
  })
  const queue = queues.findIndex((one) => one.name === 'invoices')
  const stuck = queues[queue]
  if (stuck !== undefined) {
    queues[queue] = {
      ...stuck,
      ...{
        status: 'critical',
        verdict: 'stuck',
        summary: 'no consumer is left',
        since,
        waiting: 18_412,
        in_flight: 0,
        consumers: 0,
      },
      ...{ acknowledged_per_second: 0, oldest_at: since, full_at: now + 8_240, problem_id: id },
    }
    changeNode(nodes, nameOf(nodes, stuck.nodes[0]), { messages_waiting: 18_412 })
  }
  changes.unshift({
    ...change(since, `${name} vanished`, node.cluster_id, id),
    subjects: [about(node)],
  })
  return {
    ...problemOf(
      'peer_vanished',
      'critical',
      `Node ${name} of cluster ${node.cluster_id} has been gone for 31 min, and did not say goodbye.`,
      since,
    ),
    ...{
      id,
      subjects: [about(node), { kind: 'cluster', id: node.cluster_id, text: node.cluster_id }],
      nodes: [node.node_id],
      nodes_count: 1,
    },
    remedy: 'Look at its process and machine, and start it again.',
    command: `mpreg explain peer ${name}`,
    evidence: [
      `${nodes[0]?.name}: failure detection found it dead, its link broke (connection closed)`,
      `${nodes[1]?.name}: 214 dials failed since, the last 12 s ago: connection refused`,
    ],
    consequences:
      stuck === undefined
        ? []
        : [
            {
              code: 'queue_unattended',
              summary:
                'Queue invoices is not drained: its only consumers ran there. 18,412 messages wait.',
              subjects: [{ kind: 'queue', id: `${stuck.cluster_id}/invoices`, text: 'invoices' }],
            },
          ],
  }
}

function versionMissing({ calls, changes, functions, nodes }: Parts, now: number): Problem {
  const since = now - REFUSED_SECONDS
  const name = functions.some((one) => one.name === 'shop.price')
    ? 'shop.price'
    : (functions[0]?.name ?? '')
  const cluster = nodes.some(({ cluster_id: id }) => id === 'ap-web') ? 'ap-web' : 'alpha'
  const callers = nodes.filter(({ cluster_id: id }) => id === cluster)
  functions.splice(
    0,
    functions.length,
    ...functions.map((one) => (one.name === name ? { ...one, refused: 17_312 } : one)),
  )
  const reason = `version 1.4.2 of ${name} does not satisfy >=2`
  calls.push(
    ...callers.slice(0, 8).map(
      (caller, i): CallRow => ({
        ...{
          id: `req-${i}f3a9c`,
          trace_id: null,
          at: now - 2 - i * 7,
          function: name,
          caller: caller.name,
          node_id: null,
        },
        ...{ outcome: 'refused', duration_ms: 0.4, reason },
      }),
    ),
  )
  const id = `version_unsatisfied-${Math.floor(since)}`
  changes.unshift(
    change(since - 60, `${callers.length} nodes were restarted within 40 s`, cluster, id),
  )
  return {
    ...problemOf(
      'version_unsatisfied',
      'warning',
      `${callers.length} nodes of cluster ${cluster} ask for ${name} in a version that no node has.`,
      since,
    ),
    id,
    subjects: [
      { kind: 'cluster', id: cluster, text: cluster },
      { kind: 'function', id: name, text: name },
    ],
    nodes: callers.map(({ node_id }) => node_id),
    nodes_count: callers.length,
    remedy: `Register ${name} 2.x, or ask for >=1.`,
    command: `mpreg explain function ${name} --version-constraint '>=2'`,
    evidence: [`${callers[0]?.name}: refused 577 times, the last 1 s ago: ${reason}`],
  }
}

function loopStalled({ calls, nodes }: Parts, now: number): Problem {
  const since = now - STALLS_SECONDS
  const id = `event_loop_stalled-${Math.floor(since)}`
  const name = nodes.some((node) => node.name === 'us-media-11') ? 'us-media-11' : 'us-media-01'
  const vitals = { loop_delay_ms: 2_410, p95_ms: 2_650, cpu_percent: 99, failed_percent: 3.8 }
  const node = changeNode(nodes, name, {
    ...vitals,
    status: 'degraded',
    reason: 'event loop stood still 4 times',
    problem_id: id,
  })
  calls.push({
    ...{
      id: 'req-91d1ed0f',
      trace_id: '91d1ed0f27d74b1aeaa00020f4e09a71',
      at: now - 18,
      function: 'image.resize',
      caller: 'us-web-20',
    },
    ...{
      node_id: node.node_id,
      outcome: 'slow',
      duration_ms: 2_612,
      reason: `the event loop of ${name} was busy`,
    },
  })
  return {
    ...problemOf(
      'event_loop_stalled',
      'warning',
      `The event loop of node ${name} stood still 4 times in the last 5 min, for up to 2.4 s.`,
      since,
    ),
    ...{
      id,
      subjects: [about(node), { kind: 'function', id: 'image.resize', text: 'image.resize' }],
      nodes: [node.node_id],
      nodes_count: 1,
    },
    remedy: 'image.resize computes without a pause: register it to run in a worker thread.',
    command: 'mpreg debug bundle --profile 10 --out bundle.tar.gz',
    evidence: [`${name}: was paused for 2.4 s, 50 s ago`],
  }
}

function functionUnknown({ nodes }: Parts, now: number): Problem {
  const node = nodes[6] as NodeRow
  return {
    ...problemOf(
      'function_unknown',
      'info',
      `Node ${node.name} was asked once for stok.of, which no node registers.`,
      now - 3_120,
    ),
    ...{ subjects: [about(node)], nodes: [node.node_id], nodes_count: 1 },
    remedy: 'Did they mean stock.of?',
    command: 'mpreg explain function stok.of',
  }
}

function clusterCutOff({ edges, nodes }: Parts, now: number): Problem {
  const since = now - CUT_SECONDS
  const id = `cluster_unreachable-${Math.floor(since)}`
  const members = nodes.filter(({ cluster_id: cluster }) => cluster === 'osl-2')
  for (const { name } of members) {
    changeNode(nodes, name, {
      ...SILENT,
      status: 'unavailable',
      reason: 'cluster not reached',
      last_seen: since,
      messages_waiting: null,
      problem_id: id,
    })
  }
  edges.splice(
    0,
    edges.length,
    ...edges.map((edge) =>
      [edge.source_cluster, edge.target_cluster].includes('osl-2')
        ? { ...edge, status: 'down' as const, since }
        : edge,
    ),
  )
  const summary = `Cluster osl-2 and its ${members.length} nodes cannot be reached: both links to it broke at the same time.`
  return {
    ...problemOf('cluster_unreachable', 'critical', summary, since),
    ...{
      id,
      subjects: [{ kind: 'cluster', id: 'osl-2', text: 'osl-2' }],
      nodes: members.map(({ node_id }) => node_id),
      nodes_count: members.length,
    },
    remedy: 'Look at the line of that site. The nodes may well run: they join again by themselves.',
    command: 'mpreg explain route osl-2',
    evidence: [
      'eu-stock-04: link to osl-2-01 broke (no answer to pings)',
      'eu-pay-09: link to osl-2-02 broke (no answer to pings)',
    ],
  }
}

export function change(
  at: number,
  text: string,
  cluster: string | null,
  problemId: string | null = null,
): Change {
  return {
    ...{
      event_id: `change-${at}`,
      type: 'node',
      at,
      text,
      subjects: [],
      cluster_id: cluster,
      node_id: null,
    },
    ...{ count: 1, actor: null, undo: null, problem_id: problemId },
  }
}

function problemOf(
  code: string,
  severity: Problem['severity'],
  summary: string,
  since: number,
): Problem {
  return {
    ...{
      id: `${code}-${Math.floor(since)}`,
      code,
      severity,
      summary,
      since,
      last_at: since,
      until: null,
    },
    ...{
      remedy: '',
      command: '',
      subjects: [],
      nodes: [],
      nodes_count: 0,
      evidence: [],
      consequences: [],
      acknowledged: null,
    },
  }
}

function changeNode(nodes: NodeRow[], name: string, more: Partial<NodeRow>): NodeRow {
  const at = nodes.findIndex((node) => node.name === name)
  const node = { ...(nodes[at] as NodeRow), ...more }
  nodes[at] = node
  return node
}

function nameOf(nodes: readonly NodeRow[], id: string | undefined): string {
  return nodes.find(({ node_id }) => node_id === id)?.name ?? ''
}

function about({ name, node_id: id }: NodeRow): Subject {
  return { kind: 'node', id, text: name }
}
