import type { Metric } from '../../../src/core/telemetry/index.ts'
import {
  type ExpositionFormat,
  renderReadings,
} from '../../../src/observe/http-api/prometheus/render.ts'

/** Renders the given metrics as a scraper would receive them. */
export function renderMetrics<Source>(
  metrics: readonly Metric<Source>[],
  sources: Source,
  format: ExpositionFormat,
): string {
  return renderReadings(
    metrics.map((metric) => ({ metric, samples: metric.read(sources) })),
    format,
  )
}
