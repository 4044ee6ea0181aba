/**
 * What the process costs the machine. The numbers come from the runtime, so whoever owns the
 * process hands a probe in; without one they are absent.
 */
export interface ProcessReading {
  /**
   * Percent of one core since the reading before; null at the first. A node is one core's work, so
   * 100 is all it can use by itself.
   */
  readonly cpu_usage_percent: number | null
  /** Processor time used since the process began, seconds. */
  readonly cpu_seconds_total: number
  /** Resident memory in bytes. */
  readonly rss_bytes: number
  readonly heap_used_bytes: number
  /** What was in use after the last full garbage collection. Absent: there was none. */
  readonly heap_kept_bytes?: number
  /** With more than this, the process ends. */
  readonly heap_limit_bytes?: number
  /** Until then, at the rate at which it grows; null: it does not. */
  readonly heap_left_seconds?: number | null
  /** What the process may use at most: of its container where it has one, else of the machine. */
  readonly memory_limit_bytes: number
  /**
   * How late the event loop ran since the reading before, 99th percentile in ms; null without a
   * sample.
   */
  readonly event_loop_p99_ms: number | null
  /** Unix seconds. */
  readonly started_at: number
}

export interface ProcessProbe {
  start(): void
  stop(): void
  /** What happened since the last call: a probe has one reader. */
  read(): ProcessReading
  /** Returns the use of memory without affecting `read`. Needed only if `read` has effects. */
  readonly memory?:
    | (() => Pick<
        ProcessReading,
        'heap_kept_bytes' | 'heap_limit_bytes' | 'memory_limit_bytes' | 'rss_bytes'
      >)
    | undefined
}
