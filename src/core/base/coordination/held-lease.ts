/**
 * The holder's side of a lock that a service grants for a limited time (a lease). This code waits
 * for the lock, renews it, and warns the holder before it is lost.
 *
 * The lease is timed from when the last request was sent, not from when the reply arrived, so it
 * expires here before another holder can get the lock. The signal aborts after four fifths of the
 * lease, which leaves the last fifth for the work to stop.
 */
import type { Cancel, Env } from '../env.ts'
import { backOff, isTransientError, unlessAborted } from '../time/retry.ts'
import { withTimeLimit } from '../time/time-limit.ts'

export interface LeaseOptions {
  /** How many applications may hold the lock at once. The default is 1. */
  readonly holders?: number | undefined
  /**
   * The lock is released automatically if this application has not renewed it for this many
   * seconds. The default is 10.
   */
  readonly leaseSeconds?: number | undefined
  /** How long to wait for the lock, in ms. By default there is no limit. */
  readonly timeoutMs?: number | undefined
  /** Cancels the wait for the lock when it aborts. */
  readonly signal?: AbortSignal | undefined
  /** A description of this holder, shown to people who look up who holds the lock. */
  readonly info?: string | undefined
}

export interface HeldLease {
  readonly name: string
  /**
   * A fencing token, which is greater than the token of every earlier holder of the lock. The
   * protected resource can reject requests whose token is smaller than one it has already seen.
   */
  readonly token: number
  /**
   * Aborts when the lock is lost or may soon be lost. Stop all work that needs the lock when it
   * does.
   */
  readonly signal: AbortSignal
  release(): Promise<void>
}

export interface AcquireOptions {
  readonly holders: number
  readonly leaseMs: number
  readonly info: string
  readonly waitMs: number
}

export interface LeaseService {
  /**
   * Requests the lock and waits for at most `waitMs`.
   * @returns The fencing token, or 0 if others still hold the lock and the caller should ask again.
   */
  acquire(holder: string, options: AcquireOptions): Promise<number>
  /** Renews the lease. Returns false if the holder has lost the lock. */
  renew(holder: string): Promise<boolean>
  release(holder: string): Promise<unknown>
}

/**
 * Thrown when the lock did not become free within `timeoutMs`, or no node answered in that time.
 */
export class LockTimeoutError extends Error {
  override readonly name = 'LockTimeoutError'
  readonly code = 'lock_timeout'
}

const LEASE_SECONDS = 10
/**
 * The number of renewals per lease period. There are several, so that the lease survives if some
 * are lost.
 */
const RENEWALS = 5
const ABORTED_AT = 0.8
/** The longest time that a single acquire request waits for the lock. */
const WAIT_MS_MAX = 20_000
/**
 * Extra time allowed after the timeout, in ms, for the reply to arrive and for the election of the
 * leader that sends it.
 */
const ANSWER_MS = 3_000

type LeaseEnv = Pick<Env, 'clock' | 'random' | 'timers'>

/**
 * Resolves when this application holds the lock. Rejects with LockTimeoutError if `timeoutMs`
 * passes first.
 */
export function holdLease(
  env: LeaseEnv,
  service: LeaseService,
  name: string,
  options: LeaseOptions = {},
): Promise<HeldLease> {
  return new Lease(env, service, name, options).acquire()
}

/**
 * Waits a limited time for a lock to be released, so that the caller does not hang while the Raft
 * members have no majority. The lock expires with its lease anyway. Never rejects.
 */
export async function awaitRelease(
  { timers }: Pick<Env, 'timers'>,
  released: Promise<unknown>,
): Promise<void> {
  await withTimeLimit(
    timers,
    ANSWER_MS,
    () => released,
    () => new Error('no answer'),
  ).catch(() => {})
}

/**
 * Returns whether the error says that the local node has stopped. Only an application that embeds a
 * member node gets this error. Its locks, leaderships and watches end with the node.
 */
export function isNodeStopped(error: unknown): boolean {
  return (error as { readonly code?: unknown }).code === 'node_stopped'
}

class Lease {
  readonly #env: LeaseEnv
  readonly #service: LeaseService
  readonly #name: string
  readonly #options: LeaseOptions
  /** The id by which the service knows this holder. */
  readonly #holder: string
  readonly #leaseMs: number
  readonly #timeoutMs: number
  readonly #startMs: number
  /** The controller whose signal aborts when the lock is lost. */
  readonly #aborter = new AbortController()
  #cancelRenewal: Cancel = () => {}
  #cancelEnd: Cancel = () => {}

  constructor(env: LeaseEnv, service: LeaseService, name: string, options: LeaseOptions) {
    const { leaseSeconds = LEASE_SECONDS, timeoutMs = Number.POSITIVE_INFINITY } = options
    this.#env = env
    this.#service = service
    this.#name = name
    this.#options = { ...options }
    this.#holder = env.random.ulid()
    this.#leaseMs = 1000 * leaseSeconds
    this.#timeoutMs = timeoutMs
    this.#startMs = env.clock.monotonic()
  }

  async acquire(): Promise<HeldLease> {
    const { signal } = this.#options
    const unanswered = new AbortController()
    const text = `the request for lock ${this.#name} got no answer: the database may be unavailable, or the coordination group may have no majority. Run mpreg doctor to see which`
    const cancelLimit = this.#isLimited
      ? this.#env.timers.after(this.#timeoutMs + ANSWER_MS, () =>
          unanswered.abort(new LockTimeoutError(text)),
        )
      : () => {}
    const ended =
      signal === undefined ? unanswered.signal : AbortSignal.any([signal, unanswered.signal])
    try {
      const token = await this.#waitForToken(ended)
      // The grant may have been delayed for a long time, so the lease is timed from a renewal. If
      // that renewal found the lock lost, there is no token, and the code below starts again.
      if (token !== undefined) return this.#held(token)
    } finally {
      cancelLimit()
    }
    const timeoutMs = Math.max(0, this.#leftMs)
    return holdLease(this.#env, this.#service, this.#name, { ...this.#options, timeoutMs })
  }

  /**
   * Returns the fencing token, or undefined if the lock was granted but then lost before it could
   * be renewed.
   */
  async #waitForToken(ended: AbortSignal): Promise<number | undefined> {
    let wasAnswered = false
    for (let failures = 0; ;) {
      try {
        if (failures > 0) await backOff(this.#env, failures, ended)
        const token = await unlessAborted(this.#ask(), ended)
        wasAnswered = true
        failures = 0
        if (token > 0) return (await this.#renew()) ? token : undefined
      } catch (error) {
        const isOver = ended.aborted || this.#leftMs <= 0
        if (isOver || !this.#isRetryable(error, wasAnswered)) {
          await this.#withdraw()
          throw error
        }
        failures++
        continue
      }
      if (this.#leftMs <= 0) {
        await this.#giveBack()
        throw new LockTimeoutError(`lock ${this.#name} was not free within ${this.#timeoutMs} ms`)
      }
    }
  }

  #ask(): Promise<number> {
    const { holders = 1, info = '' } = this.#options
    // Wait for at most half a lease, so that the next request arrives before the service drops this
    // holder from the waiting list.
    const waitMs = Math.max(0, Math.min(this.#leaseMs / 2, WAIT_MS_MAX, this.#leftMs))
    return this.#service.acquire(this.#holder, { holders, leaseMs: this.#leaseMs, info, waitMs })
  }

  #isRetryable(error: unknown, wasAnswered: boolean): boolean {
    const hasNoMajority = (error as { readonly code?: unknown }).code === 'no_majority'
    return (hasNoMajority && this.#isLimited) || isTransientError(error, wasAnswered)
  }

  #held(token: number): HeldLease {
    this.#renewLater()
    return {
      name: this.#name,
      token,
      signal: this.#aborter.signal,
      release: async () => {
        if (!this.#aborter.signal.aborted) this.#lose('was released')
        await this.#service.release(this.#holder)
      },
    }
  }

  async #renew(): Promise<boolean> {
    const { clock, timers } = this.#env
    const sentMs = clock.monotonic()
    const isHeld = await this.#service.renew(this.#holder)
    if (this.#aborter.signal.aborted) return false
    if (isHeld) {
      this.#cancelEnd()
      const leftMs = sentMs + ABORTED_AT * this.#leaseMs - clock.monotonic()
      this.#cancelEnd = timers.after(Math.max(0, leftMs), () =>
        this.#lose('could not be renewed in time'),
      )
    } else this.#lose('was given to another holder')
    return isHeld
  }

  #renewLater(): void {
    this.#cancelRenewal = this.#env.timers.after(this.#leaseMs / RENEWALS, () => {
      this.#renew()
        .catch((error: unknown) => {
          if (isNodeStopped(error)) this.#lose('has ended because its node has stopped')
        })
        .finally(() => {
          if (!this.#aborter.signal.aborted) this.#renewLater()
        })
    })
  }

  #lose(reason: string): void {
    this.#cancelRenewal()
    this.#cancelEnd()
    this.#aborter.abort(new Error(`lock ${this.#name} ${reason}`))
  }

  /**
   * Withdraws the request for the lock. It waits for the release only if the caller aborted. In the
   * other cases the request itself has failed, and the release would take just as long to fail.
   */
  async #withdraw(): Promise<void> {
    this.#cancelEnd()
    const isGivenBack = this.#giveBack()
    if (this.#options.signal?.aborted === true) await awaitRelease(this.#env, isGivenBack)
  }

  async #giveBack(): Promise<void> {
    await this.#service.release(this.#holder).catch(() => {})
  }

  get #leftMs(): number {
    return this.#startMs + this.#timeoutMs - this.#env.clock.monotonic()
  }

  get #isLimited(): boolean {
    return this.#timeoutMs !== Number.POSITIVE_INFINITY
  }
}
