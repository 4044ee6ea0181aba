/**
 * Limits the deliveries that a dispatcher runs at a time. A workflow whose deliveries hang, as they
 * do while its node is frozen, is *stuck*. It then has a limit of its own, like a bulkhead.
 */
import type { Env } from '../../../core/base/index.ts'

interface Share {
  count: number
  /** When its first delivery began, or its latest one succeeded, in monotonic milliseconds. */
  progressMs: number
}

const RUNNING_MAX = 256
const STUCK_MS = 2_000

export class RunningDeliveries {
  readonly #env: Env
  readonly #all = new Set<Promise<void>>()
  readonly #shares = new Map<string, Share>()
  #onEnded: (() => void) | undefined

  constructor(env: Env) {
    this.#env = env
  }

  get all(): ReadonlySet<Promise<void>> {
    return this.#all
  }

  /** Waits until further deliveries may begin, and resolves with their number. */
  async room(): Promise<number> {
    for (;;) {
      let room = RUNNING_MAX - this.#all.size
      for (const share of this.#shares.values()) if (this.#isStuck(share)) room += share.count
      if (room > 0) return room
      const { promise, resolve } = Promise.withResolvers<void>()
      this.#onEnded = resolve
      await promise.finally(this.#env.timers.after(STUCK_MS, resolve))
    }
  }

  admits(workflow: string): boolean {
    const share = this.#shares.get(workflow)
    return share === undefined || share.count < RUNNING_MAX || !this.#isStuck(share)
  }

  /**
   * @param work Resolves with whether it has succeeded, and never rejects.
   * @param workflow It is undefined if the work needs only the queue of events.
   */
  add(work: Promise<boolean>, workflow?: string): void {
    const leave = workflow === undefined ? undefined : this.#enter(workflow)
    const running: Promise<void> = work.then((hasSucceeded) => {
      leave?.(hasSucceeded)
      this.#all.delete(running)
      this.#onEnded?.()
    })
    this.#all.add(running)
  }

  #enter(workflow: string): (hasSucceeded: boolean) => void {
    const { clock } = this.#env
    const share = this.#shares.get(workflow) ?? { count: 0, progressMs: clock.monotonic() }
    share.count++
    this.#shares.set(workflow, share)
    return (hasSucceeded) => {
      if (hasSucceeded) share.progressMs = clock.monotonic()
      if (--share.count === 0) this.#shares.delete(workflow)
    }
  }

  #isStuck({ progressMs }: Share): boolean {
    return this.#env.clock.monotonic() - progressMs >= STUCK_MS
  }
}
