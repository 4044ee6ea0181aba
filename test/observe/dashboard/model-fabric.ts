/**
 * A model of a fabric of any size for dashboard tests, as one of its nodes would see it. The same
 * size always produces the same fabric. All numbers are derived from that fabric, so they are
 * consistent with each other.
 */
import type { CacheNumbers } from '../../../src/cache/server/monitoring/columns.ts'
import type {
  CallRow,
  Change,
  ClusterEdge,
  ClusterRow,
  FabricHealth,
  FunctionRow,
  ManagedStatus,
  NodeRow,
  Problem,
  QueueRow,
  SystemPage,
  SystemRow,
} from '../../../src/core/wire/index.ts'
import { systemPages } from './model-systems.ts'
import { change, troublesOf } from './model-troubles.ts'

export type CacheRow = SystemRow & CacheNumbers

export interface ModelFabric {
  /** The time at which the queried node started observing the fabric. */
  readonly startedAt: number
  readonly nodes: NodeRow[]
  readonly clusters: ClusterRow[]
  readonly edges: ClusterEdge[]
  readonly problems: Problem[]
  readonly past: Problem[]
  readonly health: FabricHealth
  readonly functions: FunctionRow[]
  readonly queues: QueueRow[]
  readonly caches: CacheRow[]
  readonly systems: SystemPage[]
  readonly calls: CallRow[]
  readonly changes: Change[]
}

export interface ModelOptions {
  readonly nodes: number
  readonly isTroubled?: boolean
  /** The current time of the model, in Unix seconds. */
  readonly now: number
}

/** The functions and the typical load of one kind of node. */
interface Kind {
  readonly calls: number
  readonly p95: number
  readonly loop: number
  readonly cpu: number
  readonly megabytes: number
  readonly functions: readonly string[]
}

const KINDS = {
  web: {
    calls: 182,
    p95: 11.8,
    loop: 3.1,
    cpu: 31,
    megabytes: 214,
    functions: ['shop.price', 'cart.total', 'search.query'],
  },
  pay: {
    calls: 58,
    p95: 27.5,
    loop: 2.2,
    cpu: 14,
    megabytes: 176,
    functions: ['pay.authorise', 'pay.capture', 'invoice.render'],
  },
  stock: {
    calls: 141,
    p95: 8.9,
    loop: 2.7,
    cpu: 24,
    megabytes: 232,
    functions: ['stock.of', 'stock.reserve', 'parcel.label'],
  },
  media: {
    calls: 34,
    p95: 164,
    loop: 6.4,
    cpu: 62,
    megabytes: 388,
    functions: ['image.resize', 'video.still'],
  },
  ml: {
    calls: 12,
    p95: 410,
    loop: 4.8,
    cpu: 71,
    megabytes: 910,
    functions: ['forecast', 'recommend', 'train'],
  },
  site: {
    calls: 6.5,
    p95: 4.2,
    loop: 1.6,
    cpu: 3,
    megabytes: 148,
    functions: ['till.total', 'till.refund', 'stock.count'],
  },
} as const satisfies Record<string, Kind>
type KindName = keyof typeof KINDS

type Place = readonly [cluster: string, region: string, kind: KindName, nodes: number]

const SMALL: readonly Place[] = [
  ['alpha', 'local', 'web', 2],
  ['beta', 'local', 'stock', 2],
  ['gamma', 'local', 'ml', 1],
]
const CORE: readonly Place[] = [
  ['eu-web', 'eu', 'web', 46],
  ['eu-pay', 'eu', 'pay', 12],
  ['eu-stock', 'eu', 'stock', 28],
  ['eu-media', 'eu', 'media', 22],
  ['us-web', 'us', 'web', 52],
  ['us-pay', 'us', 'pay', 12],
  ['us-stock', 'us', 'stock', 30],
  ['us-media', 'us', 'media', 24],
  ['ap-web', 'ap', 'web', 30],
  ['ap-pay', 'ap', 'pay', 8],
  ['ap-stock', 'ap', 'stock', 18],
  ['ml', 'eu', 'ml', 18],
]
const CORE_NODES = 300
const LINKS =
  'alpha beta,beta gamma,eu-web eu-pay,eu-web eu-stock,eu-web eu-media,eu-pay eu-stock,us-web us-pay,us-web us-stock,us-web us-media,us-pay us-stock,' +
  'ap-web ap-pay,ap-web ap-stock,eu-web us-web,us-web ap-web,eu-web ap-web,eu-pay us-pay,ml eu-stock,ml us-stock'
/** The cities of each region. Each city has four shops. */
const CITIES: Readonly<Record<string, string>> = {
  eu: 'ams ber bru cph dub fra ham hel lis lon lyo mad mil muc osl par prg rom sto vie',
  us: 'atl aus bos chi dal den det hou lax mia nyc phx sea sfo',
  ap: 'akl bkk bne del hkg jkt kul mel mnl osa sel sin syd',
}

/** Returns a random number generator that yields the same sequence for the same seed. */
function numbers(seed: number): () => number {
  let state = seed
  return () => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0
    return state / 2 ** 32
  }
}

export function modelFabric({ isTroubled = true, nodes: count, now }: ModelOptions): ModelFabric {
  const places = placesOf(count)
  const nodes = nodesOf(places, now, numbers(count))
  const there = new Set(places.map(([cluster]) => cluster))
  const sites = places
    .filter(([, , kind]) => kind === 'site')
    .map(([cluster, region]) => [cluster, region] as const)
  const links = [
    ...LINKS.split(',').map((pair) => pair.split(' ') as [string, string]),
    ...sites.flatMap(([site, region]) => [
      [site, `${region}-stock`] as const,
      [site, `${region}-pay`] as const,
    ]),
  ].filter(([a, b]) => there.has(a) && there.has(b))
  const next = numbers(7)
  const edges = links.map(
    ([a, b]): ClusterEdge => ({
      source_cluster: a < b ? a : b,
      target_cluster: a < b ? b : a,
      status: 'up',
      latency_ms:
        Math.round((a.slice(0, 2) === b.slice(0, 2) ? 1 + next() * 2 : 38 + next() * 90) * 10) / 10,
      since: null,
      known_by: 'route',
    }),
  )
  const fabric = {
    startedAt: now - 86_400 * 2,
    nodes,
    edges,
    queues: queuesOf(nodes, now),
    functions: functionsOf(nodes, places),
    calls: [] as CallRow[],
    changes: [
      change(
        now - 9_240,
        `shop.price 1.4.2 replaces 1.4.1 on ${nodes.filter(({ cluster_id: id }) => id.endsWith('-web')).length} nodes`,
        null,
      ),
      {
        ...change(now - 21_000, 'Queue mail holds 100,000 messages, before 10,000', 'eu-web'),
        actor: 'admin',
        undo: 'mpreg queue list',
      },
    ],
  }
  const problems = isTroubled ? troublesOf(fabric, now) : []
  const past = [
    { ...pastProblem('queue_full', 'Queue mail was full.', now - 22_000), until: now - 20_300 },
    {
      ...pastProblem('link_flapping', 'Links of eu-stock-17 kept breaking.', now - 47_000),
      until: now - 44_000,
    },
  ]
  const critical = problems.filter(({ severity }) => severity === 'critical')
  const warnings = problems.filter(({ severity }) => severity === 'warning')
  const worst = critical.length > 0 ? critical : warnings
  return {
    ...fabric,
    clusters: clustersOf(nodes),
    caches: cachesOf(nodes),
    systems: systemPages(),
    problems,
    past,
    health: {
      status: critical.length > 0 ? 'critical' : warnings.length > 0 ? 'warning' : 'healthy',
      since: worst.length > 0 ? Math.min(...worst.map(({ since }) => since)) : now - 20_300,
      known_since: fabric.startedAt,
      critical: critical.length,
      warnings: warnings.length,
      nodes: nodes.length,
      nodes_pending: 0,
      nodes_healthy: nodes.filter(({ status }) => status === 'healthy').length,
      last_problem: past[0] ?? null,
    },
  }
}

function placesOf(count: number): Place[] {
  if (count <= 5)
    return SMALL.map(
      ([cluster, region, kind, size], i): Place => [
        cluster,
        region,
        kind,
        Math.min(size, count - 2 * i),
      ],
    ).filter(([, , , size]) => size > 0)
  const core = CORE.map(
    ([cluster, region, kind, size]): Place => [
      cluster,
      region,
      kind,
      Math.max(1, Math.round(size * Math.min(1, count / CORE_NODES))),
    ],
  )
  let left = Math.max(0, count - CORE_NODES)
  const sites = Object.entries(CITIES).flatMap(([region, cities]) =>
    cities
      .split(' ')
      .flatMap((city) => [1, 2, 3, 4].map((shop) => [`${city}-${shop}`, region] as const)),
  )
  return [
    ...core,
    ...sites.flatMap(([cluster, region], i): Place[] => {
      const size = Math.min(left, i === sites.length - 1 ? left : 7 + ((i * 7) % 5))
      left -= size
      return size > 0 ? [[cluster, region, 'site', size]] : []
    }),
  ]
}

function nodesOf(places: readonly Place[], now: number, next: () => number): NodeRow[] {
  const vary = (value: number): number => Math.round(value * (0.82 + next() * 0.36) * 10) / 10
  return places.flatMap(([cluster, region, kindName, size], place) => {
    const kind: Kind = KINDS[kindName]
    const started = now - 86_400 * (5 + next() * 0.4)
    return Array.from(
      { length: size },
      (_, i): NodeRow => ({
        node_id: `ws://10.${place}.0.${i + 10}:7400`,
        name: `${cluster}-${String(i + 1).padStart(2, '0')}`,
        cluster_id: cluster,
        region,
        status: 'healthy',
        reason: '',
        problem_id: null,
        version: '0.2.0',
        last_seen: now - next() * 10,
        observed_at: now - next() * 28,
        calls_per_second: vary(kind.calls),
        failed_percent: next() < 0.3 ? Math.round(next() * 20) / 100 : 0,
        p95_ms: vary(kind.p95),
        loop_delay_ms: vary(kind.loop),
        cpu_percent: Math.round(vary(kind.cpu)),
        memory_bytes: Math.round(vary(kind.megabytes)) * 2 ** 20,
        messages_waiting: 0,
        started_at: started + i * 4,
      }),
    )
  })
}

const BADNESS: readonly ManagedStatus[] = [
  'healthy',
  'drained',
  'detached',
  'degraded',
  'critical',
  'unavailable',
]

function clustersOf(nodes: readonly NodeRow[]): ClusterRow[] {
  return [...Map.groupBy(nodes, ({ cluster_id: id }) => id)].map(([id, members]) => {
    const sum = (pick: (node: NodeRow) => number | null): number =>
      members.reduce((total, node) => total + (pick(node) ?? 0), 0)
    const worst = members.reduce((least, node) =>
      BADNESS.indexOf(node.status) > BADNESS.indexOf(least.status) ? node : least,
    )
    const isGone = members.every(({ status }) => status === 'unavailable')
    const calls = sum((node) => node.calls_per_second)
    return {
      cluster_id: id,
      region: members[0]?.region ?? null,
      status: isGone ? 'unavailable' : worst.status === 'unavailable' ? 'critical' : worst.status,
      reason:
        worst.status === 'healthy' ? '' : isGone ? worst.reason : `${worst.name}, ${worst.reason}`,
      nodes: members.length,
      nodes_by_status: Object.fromEntries(
        [...Map.groupBy(members, ({ status }) => status)].map(([status, some]) => [
          status,
          some.length,
        ]),
      ),
      calls_per_second: calls,
      failed_percent:
        calls === 0
          ? 0
          : sum((node) => (node.failed_percent ?? 0) * (node.calls_per_second ?? 0)) / calls,
      p95_ms: Math.max(...members.map((node) => node.p95_ms ?? 0)),
      messages_waiting: sum((node) => node.messages_waiting),
    }
  })
}

function functionsOf(nodes: readonly NodeRow[], places: readonly Place[]): FunctionRow[] {
  const kinds = new Map(places.map(([cluster, , kind]) => [cluster, KINDS[kind]]))
  const on = new Map<string, NodeRow[]>()
  for (const node of nodes)
    for (const name of kinds.get(node.cluster_id)?.functions ?? [])
      on.set(name, [...(on.get(name) ?? []), node])
  return [...on].sort().map(([name, members], i) => ({
    name,
    versions: [name === 'shop.price' ? '1.4.2' : name === 'image.resize' ? '2.1.0' : '1.0.0'],
    nodes: members.length,
    clusters: [...new Set(members.map(({ cluster_id: id }) => id))],
    status: 'healthy',
    calls_per_second: members.reduce((sum, node) => sum + (node.calls_per_second ?? 0) / 3, 0),
    failed_percent: i % 3 === 0 ? 0 : 0.02,
    p95_ms: Math.max(...members.map((node) => node.p95_ms ?? 0)) * (0.5 + (i % 5) / 8),
    refused: 0,
    resources: [],
    doc: '',
  }))
}

/** The columns are name, cluster, messages sent per second, consumers and dead letters. */
const QUEUES: readonly (readonly [string, string, number, number, number])[] = [
  ['orders', 'alpha', 1.1, 1, 0],
  ['invoices', 'eu-pay', 9.9, 3, 12],
  ['thumbnails', 'us-media', 38, 24, 0],
  ['restock', 'eu-stock', 22, 16, 0],
  ['orders', 'eu-stock', 212, 28, 4],
  ['orders', 'us-stock', 254, 30, 1],
  ['orders', 'ap-stock', 96, 18, 0],
  ['mail', 'eu-web', 14, 6, 31],
  ['mail', 'us-web', 17, 6, 9],
  ['returns', 'us-stock', 0, 4, 0],
  ['reminders', 'eu-web', 0.8, 4, 0],
]

function queuesOf(nodes: readonly NodeRow[], now: number): QueueRow[] {
  return QUEUES.flatMap(([name, cluster, pace, consumers, dead]): QueueRow[] => {
    const members = nodes.filter(({ cluster_id: id }) => id === cluster)
    const holder = members[1] ?? members[0]
    if (holder === undefined) return []
    const isLater = name === 'reminders'
    const [verdict, summary] = isLater
      ? (['later', 'all wait for their time'] as const)
      : pace === 0
        ? (['idle', 'nothing was sent for 3 h'] as const)
        : (['steady', 'taken as fast as they come'] as const)
    const waiting = isLater ? 41_870 : Math.round(pace / 6)
    return [
      {
        ...{
          name,
          cluster_id: cluster,
          nodes: [holder.node_id],
          status: 'healthy',
          paused: false,
          verdict,
          summary,
          since: null,
        },
        ...{
          waiting,
          waiting_max: 100_000,
          delayed: isLater ? waiting : 0,
          in_flight: Math.round(pace / 4),
          consumers,
        },
        ...{
          sent_per_second: pace,
          acknowledged_per_second: isLater ? 0 : pace,
          oldest_at: waiting === 0 ? null : now - (isLater ? 93_600 : 0.4),
        },
        ...{ dead_letters: dead, full_at: null, empty_at: null, problem_id: null },
      },
    ]
  })
}

/** The payment nodes cache prices and customers. The cache of one of them is too small. */
function cachesOf(nodes: readonly NodeRow[]): CacheRow[] {
  const having = nodes.filter(({ cluster_id: id }) => id === 'eu-pay' || id === 'alpha')
  return having.map(({ calls_per_second: calls, cluster_id, name, node_id }, i): CacheRow => {
    const isSmall = i === 1
    const known = calls !== null
    return {
      ...{ node_id, name, cluster_id },
      hit_percent: known ? (isSmall ? 41.3 : 92 + (i % 5)) : null,
      reads_per_second: known ? Math.round(calls * 40) / 10 : null,
      entries: known ? 18_200 + i * 411 : null,
      used_bytes: known ? (isSmall ? 409 : 190 + i * 7) * 2 ** 20 : null,
      limit_bytes: known ? 512 * 2 ** 20 : null,
      evictions_per_second: known ? (isSmall ? 84.2 : 0) : null,
      loads_per_second: known ? Math.round(calls * (isSmall ? 23 : 2)) / 10 : null,
    }
  })
}

function pastProblem(code: string, summary: string, since: number): Problem {
  return {
    ...{
      id: `${code}-${Math.floor(since)}`,
      code,
      severity: 'warning',
      summary,
      since,
      last_at: since,
      until: null,
      subjects: [],
    },
    ...{
      remedy: 'It is over.',
      command: 'mpreg doctor',
      nodes: [],
      nodes_count: 0,
      evidence: [],
      consequences: [],
      acknowledged: null,
    },
  }
}
