/** The right to make one attempt under a limit. The worker renews it while the attempt runs. */
import { backOff, type Cancel, type Env } from '../../core/base/index.ts'
import { retryAfterMs } from '../../core/wire/browser.ts'
import { mayPass } from '../client/delivery-requests.ts'
import {
  type LimitAnswer,
  type LimitRequest,
  type LimitWaiter,
  PERMIT_LEASE_MS,
  type StepLimit,
} from '../wire/browser.ts'
import type { RunClient, RunDeps } from './open-step.ts'

/** An attempt reports its beginning this late, so that its request has reached the provider. */
const TRAVEL_MS = 200
const RENEW_MS = 2_000
/** The timeout of a request, and the time within which a permit must be used. */
const ANSWER_MS = PERMIT_LEASE_MS / 2

export class Permit {
  readonly #env: Env
  readonly #client: RunClient
  readonly #limit: StepLimit
  readonly #id: string
  /** Both times are in monotonic milliseconds. */
  readonly #askedMs: number
  #pausedUntilMs = Number.NEGATIVE_INFINITY
  #cancelRenewal: Cancel | undefined
  #isReleased = false

  constructor({ client, env }: RunDeps, limit: StepLimit) {
    this.#env = env
    this.#client = client
    this.#limit = limit
    this.#id = env.random.ulid()
    this.#askedMs = env.clock.monotonic()
  }

  take(waiter: LimitWaiter): Promise<LimitAnswer> {
    return this.#ask({ to: 'take', permit: this.#id, ...waiter })
  }

  /** Never rejects. If the reservation fails, the permit is given back. */
  async reserve(waiter: LimitWaiter): Promise<void> {
    await this.#ask({ to: 'reserve', permit: this.#id, ...waiter }).catch(() => void this.release())
  }

  /** Whether the attempt may still begin. After a freeze, another step may have the place. */
  get isFresh(): boolean {
    return this.#env.clock.monotonic() - this.#askedMs < ANSWER_MS
  }

  /** What is left of the pause that the attempt's error has asked for. */
  get #pauseMs(): number {
    return Math.max(0, this.#pausedUntilMs - this.#env.clock.monotonic())
  }

  /**
   * Makes sure that the limit is paused before the step asks again. Resolves with the time for
   * which the step must pause by itself, which is 0 unless the limit is unreachable.
   */
  async reportPause(): Promise<number> {
    const pauseMs = this.#pauseMs
    if (pauseMs === 0) return 0
    return this.#ask({ to: 'release', permit: this.#id, pauseMs }).then(
      () => 0,
      () => this.#pauseMs,
    )
  }

  /** Keeps the permit for an attempt that has begun, until it is over. */
  hold(work: Promise<unknown>, over: Promise<void>): void {
    const { clock } = this.#env
    this.#renewAfter(TRAVEL_MS)
    work.catch((error: unknown) => {
      this.#pausedUntilMs = clock.monotonic() + retryAfterMs(error, clock.wall() * 1000)
    })
    void over.then(() => this.release())
  }

  /** Never rejects. If the limit stays unreachable, the lease expires. */
  async release(): Promise<void> {
    const { clock } = this.#env
    this.#isReleased = true
    this.#cancelRenewal?.()
    const endMs = Math.max(clock.monotonic() + PERMIT_LEASE_MS, this.#pausedUntilMs)
    for (let failures = 1; clock.monotonic() < endMs; failures++) {
      try {
        await this.#ask({ to: 'release', permit: this.#id, pauseMs: this.#pauseMs })
        return
      } catch (error) {
        if (!mayPass(error)) return
        await backOff(this.#env, failures)
      }
    }
  }

  #renewAfter(ms: number): void {
    this.#cancelRenewal = this.#env.timers.after(ms, () => void this.#renew())
  }

  async #renew(): Promise<void> {
    this.#renewAfter(RENEW_MS)
    try {
      await this.#ask({ to: 'renew', permit: this.#id })
    } catch (error) {
      if (!mayPass(error)) this.#cancelRenewal?.()
      return
    }
    if (this.#limit.concurrency === undefined) this.#cancelRenewal?.()
    // The release may have overtaken this request.
    else if (this.#isReleased) await this.release()
  }

  #ask(request: LimitRequest): Promise<LimitAnswer> {
    return askLimit(this.#client, this.#limit, request)
  }
}

export async function askLimit(
  client: RunClient,
  limit: StepLimit,
  request: LimitRequest,
): Promise<LimitAnswer> {
  const options = { kwargs: { limit, request }, timeoutMs: ANSWER_MS, idempotent: true }
  return (await client.callWith(options, 'queue_limit')) as LimitAnswer
}
