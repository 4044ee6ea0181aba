/**
 * All metrics of the node itself, in exposition order. Systems declare their own metrics, and
 * docs/reference/metrics.md is generated from both.
 *
 * Names include the unit, and counters end in `_total`, which is added on output. A metric is
 * omitted on a node that has no source for it. The values match those of the JSON endpoints,
 * because metrics read the same snapshots and keep no counts of their own.
 */
import type { Metric, MetricSection } from '../../../core/telemetry/index.ts'
import { fabricMetrics } from './fabric-metrics.ts'
import { nodeMetrics } from './node-metrics.ts'
import type { MetricSources } from './sources.ts'
import { trafficMetrics } from './traffic-metrics.ts'
import { workMetrics } from './work-metrics.ts'

export const metricSections: readonly MetricSection<MetricSources>[] = [
  ...nodeMetrics,
  ...trafficMetrics,
  ...workMetrics,
  ...fabricMetrics,
]

export const metricCatalogue: readonly Metric<MetricSources>[] = metricSections.flatMap(
  ({ metrics }) => metrics,
)
