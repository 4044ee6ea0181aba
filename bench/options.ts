/** The options that every benchmark accepts. They control how thoroughly it measures. */
export interface BenchOptions {
  /** The number of runs of each contender. */
  readonly runs: number
  /** The length of one run, in seconds. */
  readonly seconds: number
  /** The folder of another checkout, for benchmarks that compare two checkouts. */
  readonly beside?: string | undefined
  /** Runs only the measurements whose name contains this text. By default, all of them run. */
  readonly only?: string | undefined
  /** Adds MPREG without monitoring as a further contender, for benchmarks that support it. */
  readonly monitoringCost?: boolean | undefined
  /** The length of a sustained run, for benchmarks that have one. */
  readonly minutes?: number | undefined
  /** The number of workflows that each application defines, for `ordinary`. */
  readonly workflows?: number | undefined
  /** Holds a snapshot of the database during a sustained run, as a long report would. */
  readonly snapshot?: boolean | undefined
}
