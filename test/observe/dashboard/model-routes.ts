/**
 * Routing decisions of the model: the cheapest route between two clusters, and the node on which a
 * call would run.
 */
import type {
  CandidateGroup,
  NodeRow,
  Resolution,
  RouteAnswer,
  RouteOption,
} from '../../../src/core/wire/index.ts'
import type { ModelFabric } from './model-fabric.ts'

const HOP_COST = 10
const OTHERS_MAX = 2

export function routeOf(fabric: ModelFabric, from: string, to: string): RouteAnswer {
  const best = cheapest(fabric, from, to)
  const others = (best ?? []).slice(1).flatMap((cluster, i) => {
    const other = cheapest(fabric, from, to, [best?.[i] ?? '', cluster])
    return other === undefined ? [] : [other]
  })
  const different = [...new Map(others.map((path) => [path.join(), path])).values()].slice(
    0,
    OTHERS_MAX,
  )
  const option = (path: readonly string[], chosen: boolean): RouteOption => {
    const latency = latencyOf(fabric, path)
    const reason = chosen
      ? 'it has the best score'
      : `score ${Math.round(latency + HOP_COST * (path.length - 1))}`
    return { path, hops: path.length - 1, latency_ms: latency, chosen, reason }
  }
  return {
    from,
    to,
    path: best ?? null,
    reason: best === undefined ? 'All links to it are broken.' : 'Taken: it has the best score.',
    seen_by: fabric.nodes[0]?.name ?? '',
    options:
      best === undefined
        ? []
        : [option(best, true), ...different.map((path) => option(path, false))],
    commands: [`mpreg explain route ${to}`],
  }
}

function latencyOf({ edges }: ModelFabric, path: readonly string[]): number {
  return path.slice(1).reduce((sum, to, i) => {
    const pair = [path[i], to]
    const edge = edges.find(
      (one) => pair.includes(one.source_cluster) && pair.includes(one.target_cluster),
    )
    return sum + (edge?.latency_ms ?? 0)
  }, 0)
}

/** Finds the cheapest path with Dijkstra's algorithm, optionally excluding one link. */
function cheapest(
  { edges }: ModelFabric,
  from: string,
  to: string,
  without: readonly string[] = [],
): string[] | undefined {
  const usable = edges.filter(
    (edge) =>
      edge.status === 'up' &&
      !(without.includes(edge.source_cluster) && without.includes(edge.target_cluster)),
  )
  const known = new Map([[from, { cost: 0, path: [from] }]])
  const open = new Set([from])
  while (open.size > 0) {
    const here = [...open].reduce((a, b) =>
      (known.get(a)?.cost ?? 0) <= (known.get(b)?.cost ?? 0) ? a : b,
    )
    open.delete(here)
    const { cost, path } = known.get(here) as { cost: number; path: string[] }
    if (here === to) return path
    for (const { latency_ms, source_cluster: a, target_cluster: b } of usable) {
      if (a !== here && b !== here) continue
      const next = a === here ? b : a
      const total = cost + HOP_COST + (latency_ms ?? 0)
      if (total >= (known.get(next)?.cost ?? Number.POSITIVE_INFINITY)) continue
      known.set(next, { cost: total, path: [...path, next] })
      open.add(next)
    }
  }
  return undefined
}

/** @returns The resolution, or undefined if no node has the function. */
export function resolutionOf(
  fabric: ModelFabric,
  name: string,
  query: URLSearchParams,
): Resolution | undefined {
  const row = fabric.functions.find((one) => one.name === name)
  if (row === undefined) return undefined
  const version = query.get('version') ?? ''
  const home = query.get('from') ?? fabric.nodes[0]?.cluster_id
  const all = fabric.nodes.filter(({ cluster_id: id }) => row.clusters.includes(id))
  const has = row.versions[0] ?? ''
  const isRefused = /^>=\s*[2-9]/.test(version) && has.startsWith('1.')
  const near = (node: NodeRow): number => (node.cluster_id === home ? 0 : 1)
  const able = isRefused
    ? []
    : all.filter(({ status }) => status !== 'unavailable').sort((a, b) => near(a) - near(b))
  const [best, ...others] = able
  const groups = [
    ...(best === undefined ? [] : [group([best], true, 'least load of those that are near')]),
    ...others
      .slice(0, 4)
      .map((node, i) =>
        group([node], false, `has ${8 + i} connections, ${best?.name} has 7`, true),
      ),
    ...(others.length > 4
      ? [group(others.slice(4), false, `further away than ${best?.cluster_id}`, true)]
      : []),
    ...(isRefused ? [group(all, false, `version ${has} does not satisfy ${version}`)] : []),
    ...(isRefused
      ? []
      : all
          .filter(({ status }) => status === 'unavailable')
          .map((node) => group([node], false, 'is gone'))),
  ]
  const refusal = fabric.calls.find((call) => call.outcome === 'refused' && call.function === name)
  return {
    kind: 'function',
    name,
    verdict: best === undefined ? 'refused' : 'runs',
    reason:
      best === undefined
        ? `No node can run it: version ${has} does not satisfy ${version}.`
        : `It runs on ${best.name}.`,
    since: null,
    candidates: groups,
    callers: fabric.nodes.slice(0, 3).map((node, i) => ({
      caller: node.name,
      node_id: node.node_id,
      calls: 18_000 - i * 4_100,
      failed: 0,
      last_at: Date.now() / 1000,
    })),
    refusals:
      refusal === undefined
        ? []
        : [
            {
              code: 'version_unsatisfied',
              text: refusal.reason,
              count: row.refused,
              caller: refusal.caller,
              since: refusal.at,
              last_at: refusal.at,
            },
          ],
    commands: [`mpreg explain function ${name}`],
  }
}

/** Explains a cache key. Two nodes hold every requested key, except keys named `none`. */
export function entryOf({ caches, nodes }: ModelFabric, key: string): Resolution {
  const holders = key.endsWith(':none')
    ? []
    : nodes.filter(({ node_id: id }) => caches.slice(0, 2).some((one) => one.node_id === id))
  const text = `has it, written 12 s ago by ${holders[0]?.node_id}; it expires in 48 s`
  return {
    ...{
      kind: 'cache',
      name: key,
      verdict: holders.length > 0 ? 'here' : 'never_stored',
      since: null,
      callers: [],
      refusals: [],
      commands: [],
    },
    reason:
      holders.length > 0
        ? `${holders[0]?.node_id} ${text}.`
        : 'No node has it, and this one never had it, or not for a long time.',
    candidates: holders.map((node, i) => group([node], i === 0, text, true)),
  }
}

function group(
  nodes: readonly NodeRow[],
  chosen: boolean,
  text: string,
  qualifies = chosen,
): CandidateGroup {
  return {
    nodes: nodes
      .slice(0, 5)
      .map(({ cluster_id, name, node_id }) => ({ cluster_id, name, node_id })),
    count: nodes.length,
    qualifies,
    chosen,
    reasons: [{ code: 'reason', text }],
    facts: {},
  }
}
