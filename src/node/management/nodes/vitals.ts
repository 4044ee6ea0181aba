/** The key metrics that summarise a node's condition. */

import type { SystemMeter } from '../../../cluster/contract/index.ts'
import { threeDigits } from '../../../core/base/index.ts'
import { mergeCells, WORK_INTERVAL_SECONDS } from '../../../core/telemetry/index.ts'
import type { NodeRow, Vitals } from '../../../core/wire/index.ts'
import { vitals } from '../../../core/wire/index.ts'
import type { NodeTelemetry } from '../../diagnosis/index.ts'
import type { OwnWork } from '../work/own-work.ts'
import { numbersOf } from '../work/work-numbers.ts'

export const VITALS = Object.keys(vitals.properties) as readonly (keyof Vitals)[]

/**
 * Returns a function that reads this node's vitals. The call metrics cover the calls that ran on it
 * in the last interval, wherever they entered the fabric.
 * @param meters The meters of the systems. Some of them count waiting messages.
 * @param startedAt When the node started, in Unix seconds.
 */
export function ownVitals(
  { performance }: Pick<NodeTelemetry, 'performance'>,
  work: Pick<OwnWork, 'latest'>,
  meters: ReadonlyMap<string, SystemMeter>,
  startedAt: number,
): () => Vitals {
  return () => {
    const ran = (work.latest?.rows ?? []).filter(
      ({ kind, labels }) => kind === 'call' && labels.operation === undefined,
    )
    const calls = numbersOf(mergeCells(ran.map(({ cell }) => cell)), WORK_INTERVAL_SECONDS)
    const { process } = performance
    const delayMs = process?.event_loop_p99_ms ?? null
    const cpu = process?.cpu_usage_percent ?? null
    const waiting = [...meters.values()].flatMap((meter) => meter.waiting?.() ?? [])
    return {
      calls_per_second: calls.per_second,
      failed_percent: calls.failed_percent,
      p95_ms: calls.p95_ms,
      loop_delay_ms: delayMs === null ? null : threeDigits(delayMs),
      cpu_percent: cpu === null ? null : threeDigits(cpu),
      memory_bytes: process && threeDigits(process.rss_bytes),
      // The value is null if the node has no queues.
      messages_waiting:
        waiting.length === 0 ? null : waiting.reduce((sum, count) => sum + count, 0),
      started_at: Math.round(startedAt),
    }
  }
}

/**
 * Combines the vitals of several nodes. A value that none of them reports is null. Percentages and
 * durations are weighted by call rate.
 * @param self The id of this node.
 */
export function together(
  all: readonly NodeRow[],
  self: string,
): Pick<Vitals, 'calls_per_second' | 'failed_percent' | 'p95_ms' | 'messages_waiting'> {
  let calls: number | null = null
  let failed = 0
  let p95 = 0
  let judged = 0
  for (const { calls_per_second, failed_percent, p95_ms } of all) {
    if (calls_per_second !== null) calls = (calls ?? 0) + calls_per_second
    if (failed_percent === null || p95_ms === null) continue
    // A node whose last call was minutes ago still gets a tiny weight.
    const weight = Math.max(calls_per_second ?? 0, 0.001)
    judged += weight
    failed += weight * failed_percent
    p95 += weight * p95_ms
  }
  return {
    calls_per_second: calls && threeDigits(calls),
    failed_percent: judged === 0 ? null : threeDigits(failed / judged),
    p95_ms: judged === 0 ? null : threeDigits(p95 / judged),
    messages_waiting: waitingOn(all, self),
  }
}

/**
 * Nodes that share their queues all report the same messages, so only the latest report counts.
 * That is this node's own, if it has one: a report that has just arrived may be seconds old.
 */
function waitingOn(all: readonly NodeRow[], self: string): number | null {
  const timeOf = (row: NodeRow) =>
    row.node_id === self ? Number.MAX_VALUE : (row.observed_at ?? 0)
  const reporting = all.filter(({ messages_waiting }) => messages_waiting !== null)
  if (reporting.length === 0) return null
  const sharing = reporting.filter((row) => row.shares_queues).sort((a, b) => timeOf(a) - timeOf(b))
  const latest = new Map(sharing.map((row) => [row.cluster_id, row]))
  const counted = [...latest.values(), ...reporting.filter((row) => !row.shares_queues)]
  return counted.reduce((sum, row) => sum + (row.messages_waiting ?? 0), 0)
}
