/**
 * The resource usage of the process. The numbers come from the runtime, so the owner of the process
 * supplies a probe. Without a probe they are absent.
 */
export interface ProcessReading {
  /**
   * CPU usage since the previous reading as a percentage of one core, or null for the first
   * reading. A node runs on one core, so by itself it can use at most 100.
   */
  readonly cpu_usage_percent: number | null
  /** The CPU time used since the process started. */
  readonly cpu_seconds_total: number
  /** Resident memory in bytes. */
  readonly rss_bytes: number
  readonly heap_used_bytes: number
  /** The heap in use after the last full garbage collection. Absent if there has been none. */
  readonly heap_kept_bytes?: number
  /** The heap size at which the process crashes. */
  readonly heap_limit_bytes?: number
  /**
   * Time until the heap limit is reached at the current growth rate. Null if the heap is not
   * growing.
   */
  readonly heap_left_seconds?: number | null
  /**
   * The memory available to the process: its container's limit if there is one, otherwise the
   * host's memory.
   */
  readonly memory_limit_bytes: number
  /**
   * The 99th percentile of event loop delay since the previous reading, or null if there is no
   * sample.
   */
  readonly event_loop_p99_ms: number | null
  /** When the process started, in Unix seconds. */
  readonly started_at: number
}

/** What the process used during one interval of the table of measurements. */
export interface IntervalUsage {
  /** An estimate of the heap without its garbage, if the runtime reports its collections. */
  readonly heapBytes: number | undefined
  /** The share of one core that the node's thread used. */
  readonly cpuPercent: number
  /** Samples of how long work that arrived at a random moment waited for the event loop. */
  readonly loopDelaysMs: readonly number[]
}

export interface ProcessProbe {
  start(): void
  stop(): void
  /** Returns the usage since the previous call. A probe therefore supports only one reader. */
  read(): ProcessReading
  /** Returns the usage since its own previous call, or undefined unless the probe is started. */
  readonly interval?: (() => IntervalUsage | undefined) | undefined
  /** Returns the use of memory without affecting `read`. Needed only if `read` has effects. */
  readonly memory?:
    | (() => Pick<
        ProcessReading,
        'heap_kept_bytes' | 'heap_limit_bytes' | 'memory_limit_bytes' | 'rss_bytes'
      >)
    | undefined
}
