/**
 * Renders the two text formats that Prometheus reads: its own (version 0.0.4) and OpenMetrics 1.0.
 *
 * The formats differ only slightly. OpenMetrics names a counter's family without `_total`, has UNIT
 * lines, escapes quotes in help texts, and ends with `# EOF`, which lets a reader detect
 * truncation. See https://prometheus.io/docs/instrumenting/exposition_formats/ and the OpenMetrics
 * specification, section "Text format".
 */
import { Histogram } from '../../../core/base/index.ts'
import type { MetricReading, MetricValue, Overflow, Sample } from '../../../core/telemetry/index.ts'
import { createSeriesBook, type SeriesBook, summed } from './series-book.ts'

export type ExpositionFormat = 'prometheus' | 'openmetrics'

export const EXPOSITION_TYPES: Readonly<Record<ExpositionFormat, string>> = {
  prometheus: 'text/plain; version=0.0.4; charset=utf-8',
  openmetrics: 'application/openmetrics-text; version=1.0.0; charset=utf-8',
}

/**
 * The maximum number of series per metric. Further series are merged into one with the label value
 * `other`, so that no peer can make a scrape grow without limit.
 */
export const SERIES_MAX = 100
export const OVERFLOW_LABEL = 'other'

/**
 * The upper bucket bounds of most histograms, in seconds. They range from a local call to a call
 * that waits for a slow remote node.
 */
export const BUCKET_BOUNDS_SECONDS = [
  0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30,
] as const

/**
 * Renders metric readings in an exposition format.
 * @param book The series state from the previous scrape, which keeps a counter's `other` series
 *   from decreasing.
 */
export function renderReadings(
  readings: readonly MetricReading[],
  format: ExpositionFormat,
  book: SeriesBook = createSeriesBook(SERIES_MAX, OVERFLOW_LABEL),
): string {
  const lines: string[] = []
  for (const { metric, samples: read } of readings) {
    const samples =
      metric.type === 'gauge' ? bounded(read, metric.overflow) : book.bounded(metric.name, read)
    if (samples.length === 0) continue
    const total = metric.type === 'counter' ? '_total' : ''
    const family = format === 'openmetrics' ? metric.name : metric.name + total
    lines.push(
      `# HELP ${family} ${escapeHelp(metric.help, format)}`,
      `# TYPE ${family} ${metric.type}`,
    )
    if (format === 'openmetrics' && metric.unit !== undefined)
      lines.push(`# UNIT ${family} ${metric.unit}`)
    for (const sample of samples) {
      const labels = metric.labels.map((name, at) => labelPair(name, sample.labels[at] ?? ''))
      if (sample.value instanceof Histogram) pushHistogram(lines, metric, labels, sample.value)
      else lines.push(`${metric.name}${total}${braced(labels)} ${numberText(sample.value)}`)
    }
  }
  if (format === 'openmetrics') lines.push('# EOF')
  return lines.map((line) => `${line}\n`).join('')
}

function pushHistogram(
  lines: string[],
  { boundsSeconds = BUCKET_BOUNDS_SECONDS, name }: MetricReading['metric'],
  labels: readonly string[],
  histogram: Histogram,
): void {
  const counts = histogram.cumulative(boundsSeconds.map((bound) => bound * 1000))
  for (const [at, bound] of boundsSeconds.entries()) {
    lines.push(
      `${name}_bucket${braced([...labels, labelPair('le', boundText(bound))])} ${counts[at]}`,
    )
  }
  lines.push(
    `${name}_bucket${braced([...labels, labelPair('le', '+Inf')])} ${histogram.count}`,
    `${name}_sum${braced(labels)} ${numberText(histogram.sum / 1000)}`,
    `${name}_count${braced(labels)} ${histogram.count}`,
  )
}

/**
 * Limits the samples to `SERIES_MAX` series. Samples with equal labels are merged too, because a
 * duplicate series would invalidate the whole exposition.
 */
function bounded(samples: readonly Sample[], overflow: Overflow): readonly Sample[] {
  const kept = new Map<string, Sample>()
  for (const sample of samples) {
    const key = JSON.stringify(sample.labels)
    const fits = kept.has(key) || kept.size < SERIES_MAX - 1 || samples.length <= SERIES_MAX
    const labels = fits ? sample.labels : sample.labels.map(() => OVERFLOW_LABEL)
    const slot = fits ? key : JSON.stringify(labels)
    const known = kept.get(slot)
    kept.set(slot, {
      labels,
      value: known === undefined ? sample.value : combined(known.value, sample.value, overflow),
    })
  }
  return [...kept.values()]
}

function combined(a: MetricValue, b: MetricValue, overflow: Overflow): MetricValue {
  if (typeof a !== 'number' || typeof b !== 'number') return summed(a, b)
  if (overflow === 'sum') return a + b
  return overflow === 'lowest' ? Math.min(a, b) : Math.max(a, b)
}

function labelPair(name: string, value: string): string {
  return `${name}="${value.replaceAll('\\', '\\\\').replaceAll('\n', '\\n').replaceAll('"', '\\"')}"`
}

function braced(labels: readonly string[]): string {
  return labels.length === 0 ? '' : `{${labels.join(',')}}`
}

function escapeHelp(text: string, format: ExpositionFormat): string {
  const escaped = text.replaceAll('\\', '\\\\').replaceAll('\n', '\\n')
  return format === 'openmetrics' ? escaped.replaceAll('"', '\\"') : escaped
}

/** Formats a bucket bound with a decimal point, such as `1.0`, as OpenMetrics requires. */
function boundText(bound: number): string {
  return Number.isInteger(bound) ? `${bound}.0` : String(bound)
}

function numberText(value: number): string {
  if (value === Number.POSITIVE_INFINITY) return '+Inf'
  if (value === Number.NEGATIVE_INFINITY) return '-Inf'
  return String(value)
}
