/**
 * Decides whether the bytes of a socket have woken some work, which tells answers from deliveries.
 * Work that has been waiting takes its next step in the turn of the event loop in which bytes
 * arrive. Other work takes it at any other time. A step is a write, a close, the end of the work,
 * or anything measured that it begins.
 */
import type { WorkScope } from '../../../core/base/index.ts'
import { stopListening } from './socket-wait.ts'

/** Further work is not followed meanwhile. */
const FOLLOWED_MAX = 16
/** Work that takes no step for so long has not been woken by any bytes. */
const FOLLOWED_MS_MAX = 10_000

interface Follower {
  /** The requests to this peer are no steps, because they are guesses themselves. */
  readonly ignoredPeer?: string
  onStep(isWoken: boolean): void
}

interface Followed {
  readonly follower: Follower
  readonly sinceMs: number
  readonly stepCount: number
  hasStepped: boolean
  /** The scope calls this when its work succeeds, while time can still be charged to it. */
  tolerated(): void
}

export class Resumptions {
  readonly #followed = new Map<WorkScope, Followed>()
  /** It is set until the end of a turn in which bytes have arrived. */
  #turn: NodeJS.Immediate | undefined

  received(): void {
    if (this.#followed.size === 0) return
    this.#review()
    this.#beginTurn()
  }

  /** Reports the next step of work that the bytes which have just arrived may be meant for. */
  follow(scope: WorkScope, follower: Follower): void {
    if (this.#followed.size >= FOLLOWED_MAX || !scope.site || this.#followed.has(scope)) return
    const followed = {
      follower,
      sinceMs: scope.now(),
      stepCount: scope.nested?.steps.length ?? 0,
      hasStepped: false,
      tolerated: () => this.stepped(scope),
    }
    this.#followed.set(scope, followed)
    scope.nested?.failures?.push(followed)
    this.#beginTurn()
  }

  /**
   * A step between two turns counts only once the peer sends again. Otherwise the retries after a
   * timeout would teach that no work waits for a peer that hangs.
   */
  stepped(scope: WorkScope): void {
    const followed = this.#followed.get(scope)
    if (followed === undefined) return
    if (this.#turn === undefined) followed.hasStepped = true
    else this.#report(scope, followed)
  }

  /** Work may outlive many sockets, so it must not keep a listener for each. */
  close(): void {
    for (const [scope, followed] of this.#followed) stopListening(scope, followed)
  }

  #beginTurn(): void {
    this.#turn ??= setImmediate(() => {
      this.#review()
      this.#turn = undefined
    })
  }

  #report(scope: WorkScope, followed: Followed): void {
    this.#followed.delete(scope)
    stopListening(scope, followed)
    followed.follower.onStep(this.#turn !== undefined)
  }

  #review(): void {
    for (const [scope, followed] of this.#followed) {
      const { follower, hasStepped, sinceMs, stepCount } = followed
      const latest = scope.nested?.steps.findLastIndex(({ name }) => name !== follower.ignoredPeer)
      const isIdle = this.#turn === undefined && scope.now() - sinceMs > FOLLOWED_MS_MAX
      if (scope.site === undefined || hasStepped || (latest ?? -1) >= stepCount || isIdle)
        this.#report(scope, followed)
    }
  }
}
