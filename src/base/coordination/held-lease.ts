/**
 * Holding a lock that somebody else grants for a time: waits for it, renews it, and says in time
 * that it is lost.
 *
 * Its time counts from when the last request for it was sent, not from its answer, so that it ends
 * here before anybody else can get the lock. At four fifths of it the signal aborts: what is left
 * is for work that stops.
 */
import type { Cancel, Env } from '../env.ts'
import { backOff, isTransientError, unlessAborted } from '../time/retry.ts'
import { withTimeLimit } from '../time/time-limit.ts'

export interface LeaseOptions {
  /** How many programs may hold the lock at once. Default 1. */
  readonly holders?: number | undefined
  /** The lock is free again when this program was silent for so long. Default 10. */
  readonly leaseSeconds?: number | undefined
  /** Gives up waiting after this. Default: never. */
  readonly timeoutMs?: number | undefined
  /** Stops waiting. */
  readonly signal?: AbortSignal | undefined
  /** For people who ask who has the lock. */
  readonly info?: string | undefined
}

export interface HeldLease {
  readonly name: string
  /**
   * Greater than that of all who held the lock before. Whatever it protects can refuse smaller ones
   * than it has seen.
   */
  readonly token: number
  /** Aborts when the lock is lost, or may be soon: stop what needs it. */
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
   * Waits for at most `waitMs`.
   * @returns its token; 0: others hold the lock, ask again
   */
  acquire(holder: string, options: AcquireOptions): Promise<number>
  /** False: it is lost. */
  renew(holder: string): Promise<boolean>
  release(holder: string): Promise<unknown>
}

/** The lock was not free within `timeoutMs`, or nobody could tell. */
export class LockTimeoutError extends Error {
  override readonly name = 'LockTimeoutError'
  readonly code = 'lock_timeout'
}

const LEASE_SECONDS = 10
/** Renewals within a lease: some may be lost. */
const RENEWALS = 5
const ABORTED_AT = 0.8
/** Of one request. */
const WAIT_MS_MAX = 20_000
/** After the time to wait, ms: for the answer, and for the election of who gives it. */
const ANSWER_MS = 3_000

type LeaseEnv = Pick<Env, 'clock' | 'random' | 'timers'>

/**
 * Resolves when this program holds the lock.
 * @throws LockTimeoutError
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
 * Waits for the release of a lock, but not for members without a majority: the lock ends with its
 * lease anyway. Never rejects.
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
 * Only the program of a member gets this error. Its locks, leaders and watches end with the node.
 */
export function isNodeStopped(error: unknown): boolean {
  return (error as { readonly code?: unknown }).code === 'node_stopped'
}

class Lease {
  readonly #env: LeaseEnv
  readonly #service: LeaseService
  readonly #name: string
  readonly #options: LeaseOptions
  /** Names this program to the service. */
  readonly #holder: string
  readonly #leaseMs: number
  readonly #timeoutMs: number
  readonly #startMs: number
  /** Its signal aborts when the lock is lost. */
  readonly #aborter = new AbortController()
  #cancelRenewal: Cancel = () => {}
  #cancelEnd: Cancel = () => {}

  constructor(env: LeaseEnv, service: LeaseService, name: string, options: LeaseOptions) {
    const { leaseSeconds = LEASE_SECONDS, timeoutMs = Number.POSITIVE_INFINITY } = options
    this.#env = env
    this.#service = service
    this.#name = name
    this.#options = options
    this.#holder = env.random.ulid()
    this.#leaseMs = 1000 * leaseSeconds
    this.#timeoutMs = timeoutMs
    this.#startMs = env.clock.monotonic()
  }

  async acquire(): Promise<HeldLease> {
    const { signal } = this.#options
    const unanswered = new AbortController()
    const text = `nobody has answered for lock ${this.#name}: its members may have no majority, mpreg raft status shows them`
    const cancelLimit = this.#isLimited
      ? this.#env.timers.after(this.#timeoutMs + ANSWER_MS, () =>
          unanswered.abort(new LockTimeoutError(text)),
        )
      : () => {}
    const ended =
      signal === undefined ? unanswered.signal : AbortSignal.any([signal, unanswered.signal])
    try {
      const token = await this.#waitForToken(ended)
      // The answer may have waited for long: the time of the lock counts from a renewal.
      if (token !== undefined) return this.#held(token)
    } finally {
      cancelLimit()
    }
    const timeoutMs = Math.max(0, this.#leftMs)
    return holdLease(this.#env, this.#service, this.#name, { ...this.#options, timeoutMs })
  }

  /** Undefined: the lock was granted, and lost before it could be renewed. */
  async #waitForToken(ended: AbortSignal): Promise<number | undefined> {
    let wasAnswered = false
    for (let failures = 0; ; ) {
      try {
        if (failures > 0) await backOff(this.#env, failures, ended)
        const token = await unlessAborted(this.#ask(), ended)
        wasAnswered = true
        failures = 0
        if (token > 0) return (await this.#renew()) ? token : undefined
      } catch (error) {
        const isOver = ended.aborted || this.#leftMs <= 0
        if (isOver || !this.#mayPass(error, wasAnswered)) {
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
    // Who waits is heard of again before its place is given up.
    const waitMs = Math.max(0, Math.min(this.#leaseMs / 2, WAIT_MS_MAX, this.#leftMs))
    return this.#service.acquire(this.#holder, { holders, leaseMs: this.#leaseMs, info, waitMs })
  }

  #mayPass(error: unknown, wasAnswered: boolean): boolean {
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
    } else this.#lose('was given to somebody else')
    return isHeld
  }

  #renewLater(): void {
    this.#cancelRenewal = this.#env.timers.after(this.#leaseMs / RENEWALS, () => {
      this.#renew()
        .catch((error: unknown) => {
          if (isNodeStopped(error)) this.#lose('ends, since its node has stopped')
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
   * Waits for nobody where the lock can not be asked for: giving it back would only take as long
   * again.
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
