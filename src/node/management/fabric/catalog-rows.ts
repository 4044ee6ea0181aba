/** Builds the rows for the functions and topics of all nodes from the catalog. */

import type { Catalog } from '../../../cluster/fabric/index.ts'
import { compareVersions, parseVersion, threeDigits } from '../../../core/base/index.ts'
import type {
  FunctionEntry,
  FunctionRow,
  ManagedStatus,
  NodeRow,
  TopicRow,
} from '../../../core/wire/index.ts'
import type { FunctionNumbers, WorkRates } from '../history/work-rates.ts'

export interface CatalogSources {
  readonly catalog: Pick<Catalog, 'list'>
  isBuiltin(name: string): boolean
  row(nodeId: string): NodeRow | undefined
}

/**
 * Returns one row per function, sorted by name. Built-in functions are omitted.
 * @param numbers The statistics from all nodes that responded.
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
  // Include functions that are called but that no node offers, because operators look for exactly
  // these.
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
        // Without calls there is no failure rate.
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
 * Averages the 95th percentiles, weighted by each node's call rate, so that one slow node with few
 * calls does not make the function look slow.
 */
function p95Of(numbers: readonly FunctionNumbers[]): number | null {
  const measured = numbers.filter(({ p95_ms }) => typeof p95_ms === 'number')
  const calls = sum(measured.map((one) => one.calls_per_second))
  // Very recent calls have no rate yet, so weight the nodes equally in that case.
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
 * Returns one row per topic pattern, sorted by pattern.
 * @param rates The message rates from all nodes that responded.
 */
export function topicRows(
  { catalog }: Pick<CatalogSources, 'catalog'>,
  rates: ReturnType<WorkRates['topics']>,
): TopicRow[] {
  // Every subscriber receives the same messages, so use the highest rate and not the sum.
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

/** The statuses in which a node accepts no calls, least severe first. */
const NOT_SERVING: readonly ManagedStatus[] = ['drained', 'detached', 'unavailable']

/**
 * Returns a function's status, which depends on its own calls. A node can be critical because of
 * another function and still serve this one.
 * @param ofNodes The statuses of the nodes that offer the function.
 * @param failing The number of these nodes on which it is failing.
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
