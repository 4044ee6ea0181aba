/**
 * Remembers, from one scrape to the next, which series of a counter are exposed individually and
 * which are merged into the `other` series.
 *
 * Prometheus interprets a decreasing counter as a reset, and counts its whole value again. So
 * whatever a series has contributed to `other` stays there after the series disappears, and an
 * individually exposed series keeps its slot until it disappears.
 */
import { Histogram } from '../../../core/base/index.ts'
import type { MetricValue, Sample } from '../../../core/telemetry/index.ts'

export type SeriesBook = ReturnType<typeof createSeriesBook>

interface MetricState {
  /** The label keys of the series that are exposed individually. */
  readonly own: Set<string>
  /** The last values of the series that are merged into `other`. */
  others: Map<string, MetricValue>
  /** The total that removed or reset series have contributed to `other`. */
  left: MetricValue | undefined
}

export function createSeriesBook(seriesMax: number, otherLabel: string) {
  const pages = new Map<string, MetricState>()

  return {
    /** Returns at most `seriesMax` series, with no duplicate labels. */
    bounded(metric: string, samples: readonly Sample[]): readonly Sample[] {
      const series = mergeDuplicates(samples)
      const page = pages.get(metric) ?? { own: new Set(), others: new Map(), left: undefined }
      pages.set(metric, page)
      const { own } = page
      for (const key of own) if (!series.has(key)) own.delete(key)
      const labels = (samples[0]?.labels ?? ['']).map(() => otherLabel)
      const otherKey = JSON.stringify(labels)
      // A series whose label really is `other` is merged from the start. Otherwise `other` would
      // decrease when that series disappears.
      const hasOther = page.others.size > 0 || page.left !== undefined || series.has(otherKey)
      if (series.size <= seriesMax && !hasOther) {
        for (const key of series.keys()) own.add(key)
        return [...series.values()]
      }

      fillOwn(page, series, seriesMax - 1, otherKey)
      const value = overflowValue(page, series)
      const shown = [...series].filter(([key]) => own.has(key)).map(([, sample]) => sample)
      return value === undefined ? shown : [...shown, { labels, value }]
    },
  }
}

/**
 * Chooses the series to expose individually: first those that already were, and then new ones while
 * there is room.
 */
function fillOwn(
  { others, own }: MetricState,
  series: ReadonlyMap<string, Sample>,
  max: number,
  otherKey: string,
): void {
  for (const key of [...own].slice(max)) own.delete(key)
  for (const key of series.keys()) {
    if (own.size < max && !others.has(key) && key !== otherKey) own.add(key)
  }
}

/** Groups samples by their labels, and sums the samples that have the same labels. */
function mergeDuplicates(samples: readonly Sample[]): ReadonlyMap<string, Sample> {
  const series = new Map<string, Sample>()
  for (const sample of samples) {
    const key = JSON.stringify(sample.labels)
    const value = summed(series.get(key)?.value, sample.value)
    series.set(key, { ...sample, value })
  }
  return series
}

/**
 * Computes the value of `other`, including the past contributions of series that have disappeared
 * or been reset.
 */
function overflowValue(
  page: MetricState,
  series: ReadonlyMap<string, Sample>,
): MetricValue | undefined {
  const others = new Map(
    [...series].filter(([key]) => !page.own.has(key)).map(([key, { value }]) => [key, value]),
  )
  for (const [key, last] of page.others) {
    const now = others.get(key)
    if (now === undefined || sizeOf(now) < sizeOf(last)) page.left = summed(page.left, last)
  }
  page.others = others
  return [...others.values()].reduce<MetricValue | undefined>(summed, page.left)
}

export function summed(a: MetricValue | undefined, b: MetricValue): MetricValue {
  if (a === undefined) return b
  if (typeof a === 'number' && typeof b === 'number') return a + b
  const sum = new Histogram()
  for (const part of [a, b]) if (part instanceof Histogram) sum.merge(part)
  return sum
}

function sizeOf(value: MetricValue): number {
  return typeof value === 'number' ? value : value.count
}
