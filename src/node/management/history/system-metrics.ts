/**
 * The metrics that systems declare for their node's charts. Each is charted as the sum of its
 * series.
 */
import type { Clock } from '../../../core/base/index.ts'
import type { Gauges } from '../../../core/telemetry/index.ts'
import { createCountRates, type MetricReading } from '../../../core/telemetry/index.ts'
import type { SystemView } from '../../../observe/http-api/index.ts'

export type SystemNumbers = ReturnType<typeof createSystemNumbers>

export function createSystemNumbers(clock: Pick<Clock, 'monotonic'>, views: readonly SystemView[]) {
  const counters = createCountRates(clock)

  function* read(): Generator<readonly [name: string, isCounter: boolean, value: number | null]> {
    for (const { charts, isEnabled, metrics, name: system } of views) {
      if (charts !== undefined && (charts.length === 0 || !isEnabled())) continue
      for (const reading of metrics()) {
        const { metric } = reading
        if (metric.type === 'histogram' || charts?.includes(shortName(metric.name)) === false)
          continue
        const value = sumOf(reading)
        if (value !== undefined) yield [chartName(system, metric), metric.type === 'counter', value]
      }
    }
  }

  return {
    /** Returns the chart names, in the form `SYSTEM.NAME`. */
    names: () => [...read()].map(([name]) => name),
    /** Samples the metrics. Call it every few seconds, because counters are charted as rates. */
    look(): Gauges {
      const all = [...read()]
      counters.look(
        all.flatMap(([name, isCounter, value]) =>
          isCounter && value !== null ? [[name, value] as const] : [],
        ),
      )
      const rates = new Map([...counters.rates()].map(([name, rate = null]) => [name, rate]))
      return Object.fromEntries(
        all.map(([name, isCounter, value]) => [
          name,
          isCounter ? (rates.get(name) ?? null) : value,
        ]),
      )
    },
  }
}

/**
 * Returns the sum of a metric's series. A labelled metric without series does not apply to this
 * node and yields undefined.
 */
function sumOf({ metric, samples }: MetricReading): number | null | undefined {
  if (samples.length === 0) return metric.labels.length > 0 ? undefined : null
  const values = samples.map(({ value }) => (typeof value === 'number' ? value : 0))
  return values.reduce((sum, value) => sum + value, 0)
}

/** Returns the name of a metric in a node's timeline. */
export function chartName(
  system: string,
  { name, type }: { readonly name: string; readonly type: string },
): string {
  return `${system}.${shortName(name)}${type === 'counter' ? '_per_second' : ''}`
}

function shortName(name: string): string {
  return name.replace(/^mpreg_/, '')
}
