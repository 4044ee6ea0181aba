/** Computes how much a connection's latencies contribute to its health score. */

/** The minimum number of samples needed to judge how steady the latency is. */
const SAMPLES_MIN = 10

/**
 * Returns the latency part of the health score. It is 0.30 for a mean below 10 ms or no samples,
 * 0.25 below 50 ms, 0.15 below 200 ms, and 0.05 otherwise.
 */
export function latencyShare(latenciesMs: readonly number[]): number {
  if (latenciesMs.length === 0) return 0.3
  const meanMs = mean(latenciesMs)
  if (meanMs < 10) return 0.3
  if (meanMs < 50) return 0.25
  return meanMs < 200 ? 0.15 : 0.05
}

/**
 * Returns 1 minus the coefficient of variation of the latencies. Returns 1 if the coefficient is
 * below 0.1 or there are fewer than ten samples.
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
