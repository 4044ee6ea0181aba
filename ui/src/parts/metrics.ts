/**
 * Defines the title and format of each chart metric, and the threshold above which it indicates a
 * problem.
 */
import type { TimelineMetric } from '../../../src/core/wire/monitoring/management-history.ts'
import { systems } from '../data/fabric.ts'
import { amount, capitalized, megabytes, percent, plainNumber, visible, whole } from '../words.ts'

export interface Shown {
  readonly title: string
  readonly write: (value: number | null | undefined) => string
  /** The minimum value at the top of the scale, so that noise does not look like a problem. */
  readonly least?: number
  /** Values at or above this threshold indicate a problem. */
  readonly limit?: number
  /** The size of the unit that the title names, such as the bytes of a megabyte. */
  readonly unit?: number
}

const METRICS: Readonly<Record<TimelineMetric, Shown>> = {
  calls_per_second: { title: 'Calls a second', write: amount },
  failed_percent: { title: 'Failed calls, %', write: percent, least: 0.5, limit: 1 },
  p95_ms: { title: 'Latency p95, ms', write: amount },
  messages_waiting: { title: 'Messages waiting', write: whole, least: 10 },
  loop_delay_ms: { title: 'Event loop delay, ms', write: amount, least: 10, limit: 100 },
  cpu_percent: { title: 'CPU, % of a core', write: whole, least: 100 },
  memory_bytes: { title: 'Memory, MB', write: megabytes, unit: 2 ** 20 },
  sent_per_second: { title: 'Sent a second', write: amount },
  acknowledged_per_second: { title: 'Acknowledged a second', write: amount },
  dead_letters: { title: 'Dead letters', write: whole, least: 10 },
}

const FAILED = METRICS.failed_percent

/** The overview's charts of routes and runs. `level` counts the unfinished ones. */
export const WORK_METRICS = {
  route: {
    per_second: { title: 'Requests a second', write: amount },
    failed_percent: { ...FAILED, title: 'Failed requests, %' },
    p95_ms: { title: 'Request p95, ms', write: amount },
    level: { title: 'Requests over 1 s old', write: whole, least: 10 },
  },
  run: {
    per_second: { title: 'Runs ended a second', write: amount },
    failed_percent: { ...FAILED, title: 'Failed runs, %' },
    p95_ms: { title: 'Run p95, s', write: (ms) => amount(ms && ms / 1000), unit: 1000 },
    level: { title: 'Open runs', write: whole, least: 10 },
  },
} satisfies Record<string, Record<string, Shown>>

/**
 * Returns how to display a metric. A node's additional systems can define their own metrics, which
 * use the declared title or one derived from the name.
 */
export function shownOf(metric: string): Shown {
  const own = METRICS[metric as TimelineMetric]
  if (own !== undefined) return own
  const declared = systems.value
    ?.flatMap(({ charts }) => charts)
    .find((chart) => chart.metric === metric)
  const title =
    declared?.title ??
    capitalized(
      metric
        .replace(/^[^.]*\./, '')
        .replace(/_per_second$/, '_a_second')
        .replaceAll('_', ' '),
    )
  return { title: visible(title), write: plainNumber }
}
