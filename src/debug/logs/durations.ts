/**
 * Percentiles of any number of durations, to the microsecond. Logs give milliseconds, so there are
 * few different ones to keep.
 */
export type DurationSummary = NonNullable<ReturnType<ReturnType<typeof createDurations>['summary']>>

export function createDurations() {
  const counts = new Map<number, number>()
  let count = 0

  /**
   * Seconds; 0 without any.
   * @param share 0.95: the value that 95 % do not exceed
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
    /** Seconds; null without any. */
    summary: () => (count === 0 ? null : { p50: at(0.5), p90: at(0.9), p99: at(0.99), max: at(1) }),
  }
}
