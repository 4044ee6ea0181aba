/** What systems declare for the charts of their node: each metric with the sum of its series. */
import type { Clock } from '../../../base/index.ts'
import type { SystemView } from '../../../http-api/index.ts'
import { createCountRates, type MetricReading } from '../../../telemetry/index.ts'
import type { Numbers } from './minute-history.ts'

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
    /** As `SYSTEM.NAME`. */
    names: () => [...read()].map(([name]) => name),
    /** To be called every few seconds: counters are charted by how fast they rise. */
    look(): Numbers {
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
 * The sum of its series. Undefined: it has labels and no series, so this node has no such thing.
 */
function sumOf({ metric, samples }: MetricReading): number | null | undefined {
  if (samples.length === 0) return metric.labels.length > 0 ? undefined : null
  const values = samples.map(({ value }) => (typeof value === 'number' ? value : 0))
  return values.reduce((sum, value) => sum + value, 0)
}

/** By which the timeline of a node knows a metric. */
export function chartName(
  system: string,
  { name, type }: { readonly name: string; readonly type: string },
): string {
  return `${system}.${shortName(name)}${type === 'counter' ? '_per_second' : ''}`
}

function shortName(name: string): string {
  return name.replace(/^mpreg_/, '')
}
