/** The time series of the model: gentle waves, plus the effects of the model's problems. */
import type { Timeline, TimelineMetric } from '../../../src/core/wire/index.ts'
import type { ModelFabric } from './model-fabric.ts'

type Curve = (at: number) => number | null

export function timelineOf(
  fabric: ModelFabric,
  query: URLSearchParams,
  now: number,
): Timeline | undefined {
  const until = Number(query.get('to') ?? now)
  const since = Number(query.get('from') ?? until - Number(query.get('last') ?? 10_800))
  const step = Math.max(5, Math.ceil((until - since) / 180))
  const times = Array.from(
    { length: Math.floor((until - since) / step) + 1 },
    (_, i) => since + i * step,
  )
  const scope = query.get('scope') ?? 'fabric'
  const metrics = (query.get('metric') ?? 'calls_per_second').split(',') as TimelineMetric[]
  const curves = metrics.map(
    (metric, i) => [metric, curveOf(fabric, scope, metric, i * 31 + scope.length)] as const,
  )
  if (curves.some(([, curve]) => curve === undefined)) return undefined
  const rounded = (value: number | null | undefined): number | null =>
    value == null ? null : Number(value.toPrecision(4))
  return {
    scope,
    known_since: fabric.startedAt,
    step_seconds: step,
    times,
    series: Object.fromEntries(
      curves.map(([metric, curve]) => [
        metric,
        times.map((at) => (at < fabric.startedAt ? null : rounded(curve?.(at)))),
      ]),
    ),
  }
}

function curveOf(
  fabric: ModelFabric,
  scope: string,
  metric: TimelineMetric,
  seed: number,
): Curve | undefined {
  const [kind, ...rest] = scope.split(':')
  const id = rest.join(':')
  if (kind === 'queue') return queueCurve(fabric, id, metric, seed)
  const gone =
    fabric.problems.find(({ code }) => code === 'peer_vanished')?.since ?? Number.POSITIVE_INFINITY
  const calm =
    (level: number, height: number): Curve =>
    (at) =>
      Math.max(0, level * (1 + height * wave(seed, at)))
  if (kind === 'node') {
    const node = fabric.nodes.find(({ node_id }) => node_id === id)
    if (node === undefined) return undefined
    // A node that is down takes its earlier values from another node of its cluster.
    const alike =
      node.status === 'unavailable'
        ? fabric.nodes.find((one) => one.cluster_id === node.cluster_id && one !== node)
        : node
    const cache = fabric.caches.find((one) => one.node_id === id)
    const levels: Readonly<Record<string, unknown>> = {
      ...alike,
      'cache.cache_hit_ratio': (cache?.hit_percent ?? 0) / 109,
      'cache.cache_entries': cache?.entries,
      'cache.cache_used_bytes': cache?.used_bytes,
    }
    const curve = calm(Number(levels[metric] ?? 0), 0.09)
    return (at) => (node.status === 'unavailable' && at > gone ? null : curve(at))
  }
  const since = (at: number, then: (minutes: number) => number): number =>
    at < gone ? 0 : then((at - gone) / 60)
  const sum = (pick: 'calls_per_second' | 'messages_waiting'): number =>
    fabric.clusters.reduce((total, row) => total + (row[pick] ?? 0), 0)
  switch (metric) {
    case 'calls_per_second':
      return calm(sum('calls_per_second'), 0.035)
    case 'failed_percent':
      return (at) =>
        0.05 +
        0.03 * Math.abs(wave(seed, at)) +
        since(at, (minutes) => 1.5 * Math.exp(-minutes / 1.6) + (minutes > 24 ? 0.1 : 0))
    case 'p95_ms':
      return (at) =>
        14.6 * (1 + 0.07 * wave(seed, at)) + since(at, (minutes) => 9 * Math.exp(-minutes / 4))
    case 'messages_waiting': {
      const stuck = fabric.queues.find(({ verdict }) => verdict === 'stuck')?.waiting ?? 0
      const calmOnes = fabric.queues.reduce(
        (total, one) => total + (one.verdict === 'steady' ? one.waiting : 0),
        0,
      )
      return (at) =>
        calmOnes * (1 + 0.4 * wave(seed, at)) +
        since(at, (minutes) => Math.min(1, minutes / 31) * stuck)
    }
    default:
      return calm(10, 0.1)
  }
}

function queueCurve(
  { queues }: ModelFabric,
  id: string,
  metric: TimelineMetric,
  seed: number,
): Curve | undefined {
  const queue = queues.find(({ cluster_id, name }) => `${cluster_id}/${name}` === id)
  if (queue === undefined) return undefined
  const { since, verdict, waiting } = queue
  const stuckAt = verdict === 'stuck' ? (since ?? 0) : Number.POSITIVE_INFINITY
  const pace = queue.sent_per_second ?? 0
  switch (metric) {
    case 'messages_waiting':
      return (at) =>
        at < stuckAt
          ? Math.round(Math.max(0, pace * 0.3 * (1 + wave(seed, at))))
          : Math.min(1, (at - stuckAt) / 1_860) * waiting
    case 'dead_letters':
      return () => queue.dead_letters
    case 'acknowledged_per_second':
      return (at) => (at < stuckAt ? pace * (1 + 0.06 * wave(seed, at)) : 0)
    default:
      return (at) => pace * (1 + 0.06 * wave(seed, at))
  }
}

/**
 * Returns smooth noise between -1 and 1. A point in time has the same value regardless of the
 * queried range.
 */
function wave(seed: number, at: number): number {
  return (
    0.5 * noise(seed, at / 1_380) + 0.3 * noise(seed + 1, at / 300) + 0.2 * noise(seed + 2, at / 60)
  )
}

function noise(seed: number, at: number): number {
  const whole = Math.floor(at)
  const part = at - whole
  const smooth = part * part * (3 - 2 * part)
  return (random(seed, whole) * (1 - smooth) + random(seed, whole + 1) * smooth) * 2 - 1
}

function random(a: number, b: number): number {
  let hash = Math.imul(a ^ 0x9e3779b9, 0x85ebca6b) ^ Math.imul(b + 0x7f4a7c15, 0xc2b2ae35)
  hash = Math.imul(hash ^ (hash >>> 15), 0x2c1b3c6d)
  return ((hash ^ (hash >>> 12)) >>> 0) / 2 ** 32
}
