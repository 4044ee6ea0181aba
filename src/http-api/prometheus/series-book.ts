/**
 * Which series of a counter stand by themselves, and which are one called `other`, from one
 * exposition to the next.
 *
 * A reader takes a counter that falls for one that began anew, and adds all of it once more. So
 * what a series has brought into `other` stays there when it goes, and one that stands by itself
 * gives its place away only by disappearing.
 */
import { Histogram } from '../../base/index.ts'
import type { MetricValue, Sample } from '../../telemetry/index.ts'

export type SeriesBook = ReturnType<typeof createSeriesBook>

interface Page {
  /** Series that stand by themselves, by their labels. */
  readonly own: Set<string>
  /** Those in `other`, as they were read last. */
  others: Map<string, MetricValue>
  /** What series that are gone have left in `other`. */
  left: MetricValue | undefined
}

export function createSeriesBook(seriesMax: number, otherLabel: string) {
  const pages = new Map<string, Page>()

  return {
    /** At most so many series as the book allows, none twice. */
    bounded(metric: string, samples: readonly Sample[]): readonly Sample[] {
      const series = withoutTwins(samples)
      const page = pages.get(metric) ?? { own: new Set(), others: new Map(), left: undefined }
      pages.set(metric, page)
      const { own } = page
      for (const key of own) if (!series.has(key)) own.delete(key)
      const labels = (samples[0]?.labels ?? ['']).map(() => otherLabel)
      const otherKey = JSON.stringify(labels)
      // A series that is really called so is part of `other` from the start, or that would fall
      // when it goes.
      const hasOther = page.others.size > 0 || page.left !== undefined || series.has(otherKey)
      if (series.size <= seriesMax && !hasOther) {
        for (const key of series.keys()) own.add(key)
        return [...series.values()]
      }

      fillOwn(page, series, seriesMax - 1, otherKey)
      const value = addedUp(page, series)
      const shown = [...series].filter(([key]) => own.has(key)).map(([, sample]) => sample)
      return value === undefined ? shown : [...shown, { labels, value }]
    },
  }
}

/**
 * Chooses the series that stand by themselves: those that did, then new ones while there is room.
 */
function fillOwn(
  { others, own }: Page,
  series: ReadonlyMap<string, Sample>,
  max: number,
  otherKey: string,
): void {
  for (const key of [...own].slice(max)) own.delete(key)
  for (const key of series.keys()) {
    if (own.size < max && !others.has(key) && key !== otherKey) own.add(key)
  }
}

/** Series by their labels; what has the same ones is added up. */
function withoutTwins(samples: readonly Sample[]): ReadonlyMap<string, Sample> {
  const series = new Map<string, Sample>()
  for (const sample of samples) {
    const key = JSON.stringify(sample.labels)
    const value = summed(series.get(key)?.value, sample.value)
    series.set(key, { ...sample, value })
  }
  return series
}

/** The value of `other`, with what series that are gone, or began anew, have left there. */
function addedUp(page: Page, series: ReadonlyMap<string, Sample>): MetricValue | undefined {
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
