/** The responses of a model node for the paths under `/mgmt/v1`. */
import type {
  CallSpan,
  ManagementRole,
  NodeDetail,
  NodeRow,
  QueueDetail,
  Whoami,
} from '../../../src/core/wire/index.ts'
import { recordsOf } from './model-audit.ts'
import type { ModelFabric } from './model-fabric.ts'
import { timelineOf } from './model-numbers.ts'
import { entryOf, resolutionOf, routeOf } from './model-routes.ts'
import { differencesIn, settingsOf } from './model-settings.ts'
import { explanationOf, systemRows } from './model-systems.ts'

const PERMISSIONS: Readonly<Record<ManagementRole, readonly string[]>> = {
  reader: ['read'],
  operator: ['read', 'read_changes', 'acknowledge', 'operate'],
  admin: ['read', 'read_changes', 'acknowledge', 'operate', 'administer'],
}

const TOPICS = [
  {
    pattern: 'orders.*.created',
    subscribers: 76,
    nodes: 76,
    clusters: ['eu-web', 'us-web', 'ap-web'],
    messages_per_second: 562,
  },
  {
    pattern: 'stock.level.#',
    subscribers: 188,
    nodes: 76,
    clusters: ['eu-stock', 'us-stock', 'ap-stock'],
    messages_per_second: 1_204,
  },
  {
    pattern: 'model.published',
    subscribers: 18,
    nodes: 18,
    clusters: ['ml'],
    messages_per_second: 0.01,
  },
]

/** @returns The response body, or undefined if the resource does not exist. */
export function answerTo(
  fabric: ModelFabric,
  role: ManagementRole,
  pathname: string,
  query: URLSearchParams,
): object | undefined {
  const now = Date.now() / 1000
  const page = (total: number): object => ({ page: { limit: 1000, next_cursor: null, total } })
  const asked = { asked: 1, answered: 1 }
  switch (pathname) {
    case '/whoami':
      return whoami(fabric, role)
    case '/problems': {
      const problems = query.get('state') === 'over' ? fabric.past : fabric.problems
      return { health: fabric.health, problems, ...page(problems.length) }
    }
    case '/nodes':
      return { columns: columnsOf(fabric.nodes), ...page(fabric.nodes.length) }
    case '/topology':
      return { clusters: fabric.clusters, edges: fabric.edges, ...page(fabric.clusters.length) }
    case '/catalog': {
      const type = query.get('type') as 'caches' | 'functions' | 'queues' | 'topics'
      const rows =
        type === 'topics' ? TOPICS : (fabric[type] ?? systemRows(fabric.nodes, now)[type] ?? [])
      return { [type]: rows, ...asked, ...page(rows.length) }
    }
    case '/systems':
      return { systems: fabric.systems }
    case '/calls': {
      const outcome = query.get('outcome')
      const calls = fabric.calls
        .filter((call) => outcome === null || call.outcome === outcome)
        .sort((a, b) => b.at - a.at)
      return { calls, known_since: fabric.startedAt, ...page(calls.length) }
    }
    case '/events/history':
      return {
        changes: fabric.changes,
        known_since: fabric.startedAt,
        ...page(fabric.changes.length),
      }
    case '/audit': {
      const records = recordsOf(fabric.changes)
      return { records, ...asked, ...page(records.length) }
    }
    case '/settings/differences':
      return {
        differences: differencesIn(fabric.nodes.slice(0, 4)),
        unknown: fabric.nodes.slice(4, 5).map(({ node_id }) => node_id),
      }
    case '/metrics/timeline': {
      const timeline = timelineOf(fabric, query, now)
      return timeline && { timeline }
    }
    case '/routes/explain':
      return { route: routeOf(fabric, query.get('from') ?? '', query.get('destination') ?? '') }
    case '/routes/resolve': {
      const kinds = fabric.systems.flatMap(({ tables }) =>
        tables.flatMap(({ explain }) => explain?.kind ?? []),
      )
      const kind = kinds.find((one) => query.has(one))
      const key = query.get('cache')
      const resolution =
        key !== null
          ? entryOf(fabric, key)
          : kind !== undefined
            ? explanationOf(kind, query.get(kind) ?? '', fabric.nodes, now)
            : resolutionOf(fabric, query.get('function') ?? '', query)
      return resolution && { resolution }
    }
    default: {
      const [, kind, ...rest] = pathname.split('/')
      if (kind === 'queues') return queueAt(fabric, rest.join('/'), query.get('node'), now)
      return detailOf(fabric, kind ?? '', rest.join('/'))
    }
  }
}

function whoami({ nodes }: ModelFabric, role: ManagementRole): Whoami {
  const { cluster_id, name, node_id } = nodes[0] as NodeRow
  return {
    actor: 'this machine',
    role,
    permissions: PERMISSIONS[role],
    csrf_token: null,
    can_sign_in: false,
    changes_enabled: false,
    pages: nodes.slice(1, 3).map((node) => ({
      name: node.name,
      url: node.node_id.replace('ws:', 'http:').replace(':7400', ':50000'),
    })),
    node: { node_id, name, cluster_id, version: '0.2.0' },
  }
}

/** @param node The node that holds the queue, or null for the first queue with that name. */
function queueAt(
  fabric: ModelFabric,
  id: string,
  node: string | null,
  now: number,
): object | undefined {
  const queue = fabric.queues.find(
    ({ cluster_id, name, nodes }) =>
      `${cluster_id}/${name}` === id && (node === null || nodes.includes(node)),
  )
  return queue && { queue: queueDetail(fabric, queue, now) }
}

function detailOf(fabric: ModelFabric, kind: string, id: string): object | undefined {
  if (kind === 'nodes') {
    const [, nodeId = id, part] = /^(.*)\/(settings)$/.exec(id) ?? []
    const node = fabric.nodes.find(({ node_id }) => node_id === nodeId)
    if (part !== undefined) return node && { settings: settingsOf(node) }
    return node && { node: nodeDetail(fabric, node) }
  }
  if (kind === 'problems') {
    const problem = [...fabric.problems, ...fabric.past].find((one) => one.id === id)
    return problem && { problem }
  }
  if (kind === 'timelines') {
    const call = fabric.calls.find((one) => one.id === id || one.trace_id === id)
    return (
      call && {
        id,
        trace_id: call.trace_id,
        call,
        spans: call.outcome === 'slow' ? spansOf(fabric, call.at) : [],
      }
    )
  }
  return undefined
}

function nodeDetail({ functions, nodes, problems }: ModelFabric, node: NodeRow): NodeDetail {
  const isGone = node.status === 'unavailable'
  const peers = nodes
    .filter(({ cluster_id, node_id }) => cluster_id === node.cluster_id && node_id !== node.node_id)
    .slice(0, 8)
  return {
    ...node,
    ...{
      answers: !isGone,
      measures_work: false,
      capabilities: ['rpc'],
      resources: [],
      tags: [],
      urls: [node.node_id],
      monitoring_url: null,
      drain:
        node.status === 'drained'
          ? {
              since: node.last_seen,
              left: [{ what: 'calls', count: 2 }],
              clients: 1,
              restarting: node.reason === 'restarts',
            }
          : null,
    },
    links: isGone
      ? []
      : peers.map(({ cluster_id, name, node_id, status }) => ({
          ...{
            node_id,
            name,
            cluster_id,
            direction: 'both',
            since: node.started_at,
            round_trip_ms: 0.6,
            reason: '',
          },
          status: status === 'unavailable' ? 'down' : 'up',
        })),
    metrics: [],
    work: functions
      .filter(({ clusters }) => clusters.includes(node.cluster_id))
      .map(({ name, versions }) => ({
        ...{ kind: 'function', name, version: versions[0] ?? null },
        ...{ others: peers.map((peer) => peer.name), others_count: peers.length },
      })),
    sightings: isGone
      ? [
          {
            at: node.last_seen,
            by: peers[0]?.name ?? '',
            text: 'the link broke without a word: connection closed',
          },
          {
            at: node.last_seen + 6,
            by: peers[1]?.name ?? '',
            text: 'found dead: nobody got an answer within the time to object',
          },
        ]
      : [],
    ...(isGone && {
      last_report: {
        ...{ observed_at: node.last_seen - 9, calls_per_second: 58, failed_percent: 0, p95_ms: 27 },
        ...{ loop_delay_ms: 2.2, cpu_percent: 14, memory_bytes: 1_900 * 2 ** 20 },
        ...{ messages_waiting: 0, started_at: node.started_at },
      },
    }),
    commands: [
      problems.some(({ nodes: about }) => about.includes(node.node_id))
        ? `mpreg explain peer ${node.name}`
        : `mpreg doctor`,
    ],
  }
}

const HOLDS = {
  held_by_key: {
    messages: 12,
    keys: [{ key: 'acme', messages: 12, limit: 'max_in_flight_per_key' }],
  },
  blocked_jobs: {
    count: 1,
    oldest: [{ job_id: 'digest', waits_for: { queue_name: 'away', job_id: 'report' }, open: 3 }],
  },
}

function queueDetail(
  { nodes, problems }: ModelFabric,
  queue: ModelFabric['queues'][number],
  now: number,
): QueueDetail {
  const isStuck = queue.verdict === 'stuck'
  // If the queue is critical although its consumers are connected, they are hanging.
  const isHeld = !isStuck && queue.status === 'critical'
  // The consumers of a degraded queue hold no messages, because each message fails immediately.
  const isFailing = queue.status === 'degraded'
  const gone = nodes.find(
    ({ node_id }) => node_id === problems.find(({ id }) => id === queue.problem_id)?.nodes[0],
  )
  const members =
    isStuck && gone !== undefined
      ? [gone, gone, gone]
      : nodes
          .filter(({ cluster_id: id }) => id === queue.cluster_id)
          .slice(0, Math.min(6, queue.consumers))
  return {
    ...queue,
    ...(queue.name === 'mails' && HOLDS),
    consumer_list: members.map(({ name, node_id }, i) => ({
      ...{
        id: `${queue.name}-${i + 1}`,
        node_id,
        node_name: name,
        status: isStuck ? 'gone' : 'here',
        in_flight: isStuck ? 0 : 1,
      },
      last_at: isStuck ? (queue.since ?? now) - i : now - i,
      program: `${queue.name}.mjs ${4_711 + i} on oak`,
      address: '10.0.0.7',
      last_acknowledged_at: isStuck
        ? (queue.since ?? now) - i
        : isHeld || isFailing
          ? null
          : now - i,
      holding_since: isHeld ? now - 720 : null,
    })),
    dead_letters_by_reason:
      queue.dead_letters === 0
        ? []
        : [
            {
              reason: 'not acknowledged in time, 4 deliveries',
              count: Math.ceil(queue.dead_letters * 0.75),
              last_at: now - 1_900,
            },
            {
              reason: 'Error: no such customer',
              count: Math.floor(queue.dead_letters * 0.25),
              last_at: now - 40_000,
            },
          ].filter(({ count }) => count > 0),
    config: { max_retries: 3, default_visibility_timeout_seconds: 60 },
    commands: [`mpreg explain queue ${queue.name}`],
  }
}

function spansOf({ nodes }: ModelFabric, at: number): CallSpan[] {
  const [caller, worker] = [nodes[0], nodes.find(({ status }) => status === 'degraded') ?? nodes[1]]
  const span = (
    node: NodeRow | undefined,
    name: string,
    from: number,
    length: number,
    depth: number,
  ): CallSpan => ({
    ...{ node_id: node?.node_id ?? '', node_name: node?.name ?? '', name, depth, error: '' },
    ...{ started_at: at + from / 1000, duration_ms: length },
  })
  return [
    span(caller, 'request image.resize', 0, 2_612, 0),
    span(caller, 'call', 1, 2_610, 1),
    span(worker, 'wait for the event loop', 2, 2_388, 2),
    span(worker, 'execute image.resize', 2_391, 218, 2),
  ]
}

function columnsOf(nodes: readonly NodeRow[]): Record<string, unknown[]> {
  const names = Object.keys(nodes[0] ?? {}) as (keyof NodeRow)[]
  return Object.fromEntries(names.map((name) => [name, nodes.map((node) => node[name])]))
}
