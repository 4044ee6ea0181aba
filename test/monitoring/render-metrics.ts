import { type ExpositionFormat, renderReadings } from '../../src/http-api/prometheus/render.ts'
import type { Metric } from '../../src/telemetry/index.ts'

/** What a scraper would get of some metrics. */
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
