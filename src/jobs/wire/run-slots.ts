/** What runs that wait for a slot carry, and how the runs that wait for them offer their own. */
import { JOB_RELAY_PREFIX } from './job-steps.ts'

/** The `replaceKey` of a run, percent-encoded. */
export const RUN_REPLACES_HEADER = 'x-mpreg-run-replaces'

/** A stored child that has this header begins above the limit. */
export const RUN_NESTED_HEADER = 'x-mpreg-run-nested'

/**
 * Marks a child whose ancestors may have slots. In a stored run, it may list their queues and keys.
 */
export const RUN_ANCESTORS_HEADER = 'x-mpreg-run-ancestors'

/**
 * The lenders that a child has at its start, as JSON. It also shows that the parent will name later
 * ones, so that the child need not rely on its ancestors.
 */
export const RUN_LENT_HEADER = 'x-mpreg-run-lent'

/** An open run that waits for another one, directly or through its children. */
export interface Lender {
  readonly queue_name: string
  /** It is null for an ancestor that is known only from {@link RUN_ANCESTORS_HEADER}. */
  readonly job_id: string | null
  readonly fair_key: string
  /** Whether it cannot go on without the other run, not even after a timeout. */
  readonly is_firm: boolean
}

/** The most lenders that a run passes on. It keeps the nearest ones. */
export const LENDERS_MAX = 100

/** The signal that tells a run of its lenders. Its value is a {@link LendersSignal}. */
export const LENDERS_SIGNAL = `${JOB_RELAY_PREFIX}lend slots`

export interface LendersSignal {
  readonly relay: string
  /** They replace those of earlier signals with the same relay. */
  readonly lenders: readonly Lender[]
}

/** A job that another one waits for. */
export interface Obstacle {
  readonly queue_name: string
  readonly job_id: string
  /** Set for a detached job that the waiting run is not known to await. */
  readonly is_aside?: true
}

/** What a job waits for. */
export interface JobWaits {
  /** It is null if the job may go on while all other jobs stay as they are. */
  readonly wait: JobObstacles | null
  /** What a suspended run has begun to wait for. */
  readonly open?: {
    readonly jobs: readonly Pick<Obstacle, 'job_id' | 'queue_name'>[]
    /** Whether it waits for a signal or a request. */
    readonly has_signal: boolean
  }
}

/** A job that cannot go on until one of its obstacles has. */
export interface JobObstacles {
  readonly obstacles: readonly Obstacle[]
  /** Whether it is a run that waits for its turn to begin. */
  readonly is_held: boolean
  /** Unix seconds. */
  readonly submitted_at: number
}
