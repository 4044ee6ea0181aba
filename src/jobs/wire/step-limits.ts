/** The requests with which workers share the limits of steps. */

/**
 * This queue never has a message. The nodes that have it keep the limits of its cluster, so that
 * limits are placed and found in the same way as queues.
 */
export const LIMITS_QUEUE = 'mpreg.limits'

/** A permit ends if its worker has not renewed it for this long. */
export const PERMIT_LEASE_MS = 10_000
/** The highest rate and concurrency. Each change of a limit rewrites all of its permits. */
export const LIMIT_MAX = 1_000
/** A ticket begins with its lane, which is a hash of the run's tenant of this length. */
export const LANE_CHARACTERS = 8
/**
 * The lane of the cleanups that do not wait for a pause. It sorts before all others.
 */
export const CLEANUP_LANE = '.cleanup'

export interface StepLimit {
  /** All steps that give this name share the limit, in all workflows of the cluster. */
  readonly name: string
  /** How many attempts may begin within any second. 0.1 allows one in ten seconds. */
  readonly perSecond?: number | undefined
  /** How many attempts may run at the same time. */
  readonly concurrency?: number | undefined
}

export const STEP_LIMIT_RULES = {
  name: {
    holds: (value: unknown) => typeof value === 'string' && /^[!-~]{1,128}$/.test(value),
    wanted: '1 to 128 visible ASCII characters',
  },
  perSecond: {
    holds: (value: unknown) => typeof value === 'number' && value >= 0.001 && value <= LIMIT_MAX,
    wanted: `a number from 0.001 to ${LIMIT_MAX}`,
  },
  concurrency: {
    holds: (value: unknown) =>
      Number.isInteger(value) && Number(value) >= 1 && Number(value) <= LIMIT_MAX,
    wanted: `a whole number from 1 to ${LIMIT_MAX}`,
  },
}

/** A step that waits. When its turn comes, its run gets a signal with the name of its ticket. */
export interface LimitWaiter {
  /** Lanes take turns, and each serves its waiters in the order of their tickets. */
  readonly ticket: string
  readonly queue: string
  readonly run: string
  /** Set if another limit of the step keeps a place for it. */
  readonly holdsOthers?: boolean | undefined
}

/** Each request can be repeated. The worker chooses the id of its `permit`. */
export type LimitRequest =
  /** Asks for a permit. If none is free, the step joins the line. */
  | ({ readonly to: 'take'; readonly permit: string } & LimitWaiter)
  /** Returns an unused permit, and keeps its place while the step waits for its next limit. */
  | ({ readonly to: 'reserve'; readonly permit: string } & LimitWaiter)
  /** Reports that the attempt has begun, and is still running. */
  | { readonly to: 'renew'; readonly permit: string }
  | { readonly to: 'release'; readonly permit: string; readonly pauseMs: number }
  | { readonly to: 'leave'; readonly ticket: string }

export interface LimitAnswer {
  readonly isGranted: boolean
  readonly isPaused: boolean
}

/** A limit that is in use, as operators see it. */
export interface LimitStatus extends StepLimit {
  /** The permits that are out. Without `concurrency`, a permit ends once its attempt has begun. */
  readonly permits: number
  /** The runs that have held their permits longest, oldest first. It needs `concurrency`. */
  readonly holders: readonly {
    readonly workflow: string
    readonly run: string
    readonly heldMs: number
  }[]
  readonly hasWaiters: boolean
  /** For how much longer a provider's `Retry-After` pauses the limit, or 0. */
  readonly pausedMs: number
}
