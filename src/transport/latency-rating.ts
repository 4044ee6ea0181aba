/** How much the latencies of a connection add to its health. */

/** Fewer say nothing about steadiness. */
const SAMPLES_MIN = 10

/** 0.30 below 10 ms mean (and without samples), 0.25 below 50, 0.15 below 200, else 0.05. */
export function latencyShare(latenciesMs: readonly number[]): number {
  if (latenciesMs.length === 0) return 0.3
  const meanMs = mean(latenciesMs)
  if (meanMs < 10) return 0.3
  if (meanMs < 50) return 0.25
  return meanMs < 200 ? 0.15 : 0.05
}

/**
 * 1 minus the coefficient of variation, with everything below 0.1 counted as steady; 1 while there
 * are fewer than ten samples.
 */
export function steadiness(latenciesMs: readonly number[]): number {
  if (latenciesMs.length < SAMPLES_MIN) return 1
  const meanMs = mean(latenciesMs)
  if (meanMs === 0) return 1
  const variance = mean(latenciesMs.map((latencyMs) => (latencyMs - meanMs) ** 2))
  const variation = Math.sqrt(variance) / meanMs
  return variation < 0.1 ? 1 : Math.max(0, 1 - variation)
}

export function mean(values: readonly number[]): number {
  let sum = 0
  for (const value of values) sum += value
  return sum / values.length
}
