/** Functions and topics of all nodes, as the catalog has them. */

import { compareVersions, parseVersion, threeDigits } from '../../../base/index.ts'
import type { Catalog } from '../../../fabric/index.ts'
import type {
  FunctionEntry,
  FunctionRow,
  ManagedStatus,
  NodeRow,
  TopicRow,
} from '../../../wire/index.ts'
import type { FunctionNumbers, WorkRates } from '../history/work-rates.ts'

export interface CatalogSources {
  readonly catalog: Pick<Catalog, 'list'>
  isBuiltin(name: string): boolean
  row(nodeId: string): NodeRow | undefined
}

/**
 * By their names. Those that every node has by itself are left out.
 * @param numbers of all nodes that answered
 */
export function functionRows(
  { catalog, isBuiltin, row }: CatalogSources,
  numbers: readonly FunctionNumbers[],
): FunctionRow[] {
  const counted = Map.groupBy(numbers, ({ name }) => name)
  const byName = Map.groupBy(
    catalog.list('functions').filter(({ identity }) => !isBuiltin(identity.name)),
    ({ identity }) => identity.name,
  )
  // A function that is asked for and that nobody has is what an operator looks for.
  for (const { name, refused } of numbers)
    if (refused > 0 && !byName.has(name) && !isBuiltin(name)) byName.set(name, [])
  return [...byName]
    .map(([name, entries]): FunctionRow => {
      const nodes = new Set(entries.map(({ node_id }) => node_id))
      const all = counted.get(name) ?? []
      const calls = sum(all.map((one) => one.calls_per_second))
      const [latest] = all.flatMap((one) => one.last_error ?? []).sort((a, b) => b.at - a.at)
      return {
        name,
        versions: [...new Set(entries.map(({ identity }) => identity.version))].sort((a, b) =>
          compareVersions(parseVersion(b), parseVersion(a)),
        ),
        nodes: nodes.size,
        clusters: [...new Set(entries.map(({ cluster_id }) => cluster_id))].sort(),
        status: statusOf(
          [...nodes].map((id) => row(id)?.status ?? 'healthy'),
          all.filter((one) => one.is_failing === true).length,
        ),
        calls_per_second: threeDigits(calls),
        // Of no calls none has failed.
        failed_percent:
          calls === 0
            ? null
            : threeDigits((100 * sum(all.map((one) => one.failed_per_second))) / calls),
        p95_ms: p95Of(all),
        refused: sum(all.map((one) => one.refused)),
        resources: [...new Set(entries.flatMap(({ resources }) => resources))].sort(),
        doc: docOf(entries[0]),
        ...(latest && { last_error: latest }),
      }
    })
    .sort((a, b) => (a.name < b.name ? -1 : 1))
}

/**
 * Each node counts as much as calls came to it: one that is slow and has few is no slow function.
 */
function p95Of(numbers: readonly FunctionNumbers[]): number | null {
  const measured = numbers.filter(({ p95_ms }) => typeof p95_ms === 'number')
  const calls = sum(measured.map((one) => one.calls_per_second))
  // Calls of a moment ago are no rate yet.
  const weights = measured.map((one) =>
    calls === 0 ? 1 / measured.length : one.calls_per_second / calls,
  )
  return measured.length === 0
    ? null
    : threeDigits(sum(measured.map((one, at) => (weights[at] as number) * (one.p95_ms as number))))
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, one) => total + one, 0)
}

/**
 * By their patterns.
 * @param rates of all nodes that answered
 */
export function topicRows(
  { catalog }: Pick<CatalogSources, 'catalog'>,
  rates: ReturnType<WorkRates['topics']>,
): TopicRow[] {
  // Each subscriber gets the same messages.
  const fastest = new Map<string, number>()
  for (const [pattern, rate] of rates)
    fastest.set(pattern, Math.max(rate, fastest.get(pattern) ?? 0))
  const subscriptions = catalog
    .list('topics')
    .flatMap((entry) => entry.patterns.map((pattern) => ({ pattern, entry })))
  return [...Map.groupBy(subscriptions, ({ pattern }) => pattern)]
    .map(
      ([pattern, all]): TopicRow => ({
        pattern,
        subscribers: all.length,
        nodes: new Set(all.map(({ entry }) => entry.node_id)).size,
        clusters: [...new Set(all.map(({ entry }) => entry.cluster_id))].sort(),
        messages_per_second: shortOrNull(fastest.get(pattern)),
      }),
    )
    .sort((a, b) => (a.pattern < b.pattern ? -1 : 1))
}

function shortOrNull(rate: number | undefined): number | null {
  return rate === undefined ? null : threeDigits(rate)
}

/** In which a node takes no calls, the least bad first. */
const NOT_SERVING: readonly ManagedStatus[] = ['drained', 'detached', 'unavailable']

/**
 * A function is as well as its own calls: a node can be critical because of another function, and
 * serve this one.
 * @param ofNodes those that have it
 * @param failing on how many of them it fails
 */
function statusOf(ofNodes: readonly ManagedStatus[], failing: number): ManagedStatus {
  const serving = ofNodes.filter((status) => !NOT_SERVING.includes(status)).length
  if (serving === 0) return NOT_SERVING.find((status) => ofNodes.includes(status)) ?? 'unavailable'
  if (failing === 0) return 'healthy'
  return failing >= serving ? 'critical' : 'degraded'
}

function docOf(entry: FunctionEntry | undefined): string {
  const { summary } = (entry?.rpc_summary?.parse() ?? {}) as { readonly summary?: unknown }
  return typeof summary === 'string' ? summary : ''
}
