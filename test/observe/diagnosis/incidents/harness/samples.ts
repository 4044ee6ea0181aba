/** What the users of a fabric have seen, by series and time. */
import type { Sample } from './messages.ts'

export interface Summary {
  readonly values: readonly number[]
  readonly count: number
  readonly failures: number
  readonly firstError: string | undefined
  readonly sum: number
  /** Zero if there are no values. */
  readonly median: number
  readonly seconds: number
}

/** Summarises one series over a fixed period. */
export type Period = (series: string) => Summary

export class Samples {
  readonly #series = new Map<string, (Sample & { readonly atMs: number })[]>()

  add(sample: Sample): void {
    const samples = this.#series.get(sample.series) ?? []
    samples.push({ ...sample, atMs: performance.now() })
    this.#series.set(sample.series, samples)
  }

  names(): string[] {
    return [...this.#series.keys()]
  }

  /** Returns the period from a time of `performance.now()` until now. */
  since(fromMs: number): Period {
    const untilMs = performance.now()
    return (series) => {
      const samples = (this.#series.get(series) ?? []).filter(
        ({ atMs }) => atMs >= fromMs && atMs <= untilMs,
      )
      const values = samples.map(({ value }) => value).sort((a, b) => a - b)
      const failed = samples.filter(({ error }) => error !== undefined)
      return {
        values,
        count: values.length,
        failures: failed.length,
        firstError: failed[0]?.error,
        sum: values.reduce((sum, value) => sum + value, 0),
        median: values[values.length >> 1] ?? 0,
        seconds: (untilMs - fromMs) / 1000,
      }
    }
  }
}
