/**
 * Every metric of the node itself, in the order of the exposition; its systems declare theirs.
 * docs/metrics.md is generated from both.
 *
 * Names say the unit, counters end in `_total` (added when printed), and a metric without a source
 * in some node is absent there. The numbers are those of the JSON endpoints: a metric reads the
 * same snapshots and keeps no count of its own.
 */
import type { Metric, MetricSection } from '../../telemetry/index.ts'
import { fabricMetrics } from './fabric-metrics.ts'
import { nodeMetrics } from './node-metrics.ts'
import type { MetricSources } from './sources.ts'
import { trafficMetrics } from './traffic-metrics.ts'

export const metricSections: readonly MetricSection<MetricSources>[] = [
  ...nodeMetrics,
  ...trafficMetrics,
  ...fabricMetrics,
]

export const metricCatalogue: readonly Metric<MetricSources>[] = metricSections.flatMap(
  ({ metrics }) => metrics,
)
