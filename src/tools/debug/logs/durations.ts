/**
 * Computes percentiles of any number of durations, with microsecond precision. Logs record
 * milliseconds, so only a few distinct values need to be stored.
 */
export type DurationSummary = NonNullable<ReturnType<ReturnType<typeof createDurations>['summary']>>

export function createDurations() {
  const counts = new Map<number, number>()
  let count = 0

  /**
   * Returns a percentile in seconds, or 0 if no durations were added.
   *
   * @param share The percentile as a fraction. For example, 0.95 gives the value that 95 % of the
   *   durations do not exceed.
   */
  function at(share: number): number {
    const index = Math.round((count - 1) * share)
    let passed = 0
    for (const [microseconds, times] of [...counts].sort(([a], [b]) => a - b)) {
      passed += times
      if (passed > index) return microseconds / 1e6
    }
    return 0
  }

  return {
    get count(): number {
      return count
    },
    add(seconds: number): void {
      const microseconds = Math.round(1e6 * seconds)
      counts.set(microseconds, (counts.get(microseconds) ?? 0) + 1)
      count++
    },
    at,
    /** Returns the main percentiles in seconds, or null if no durations were added. */
    summary: () => (count === 0 ? null : { p50: at(0.5), p90: at(0.9), p99: at(0.99), max: at(1) }),
  }
}
