import { type ExpositionFormat, renderReadings } from '../../src/http-api/prometheus/render.ts'
import type { Metric } from '../../src/telemetry/index.ts'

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
