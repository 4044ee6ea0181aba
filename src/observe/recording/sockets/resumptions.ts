/**
 * Tells answers from deliveries on a socket that carries both. Work that has been waiting takes its
 * next step in the turn of the event loop in which bytes arrive. Work that has only published takes
 * it at any other time. A step is the end of the work, or anything measured that it begins.
 */
import type { WorkScope } from '../../../core/base/index.ts'
import type { Expectations, Occasion } from './expectations.ts'
import type { SocketWait } from './socket-wait.ts'

/** Further work is not followed meanwhile. */
const FOLLOWED_MAX = 16
/** Work that takes no step for so long has not been woken by any bytes. */
const FOLLOWED_MS_MAX = 10_000

interface Followed {
  readonly occasion: Occasion
  readonly sinceMs: number
  readonly stepCount: number
  hasWritten: boolean
}

export class Resumptions {
  readonly #expectations: Expectations
  readonly #followed = new Map<WorkScope, Followed>()
  /** It is set until the end of a turn in which bytes have arrived. */
  #turn: NodeJS.Immediate | undefined

  constructor(expectations: Expectations) {
    this.#expectations = expectations
  }

  /** @param doubtful The waits that these bytes may or may not answer. */
  received(doubtful: readonly SocketWait[]): void {
    this.#review()
    for (const { occasion, scope } of doubtful) {
      if (this.#followed.size >= FOLLOWED_MAX) break
      if (scope.site === undefined || this.#followed.has(scope)) continue
      const stepCount = scope.nested?.steps.length ?? 0
      this.#followed.set(scope, { occasion, sinceMs: scope.now(), stepCount, hasWritten: false })
    }
    if (this.#followed.size === 0) return
    this.#turn ??= setImmediate(() => {
      this.#review()
      this.#turn = undefined
    })
  }

  /**
   * A write between two turns counts only once the peer sends again. Otherwise the retries after a
   * timeout would teach that no work waits for a peer that hangs.
   */
  wrote(scope: WorkScope): void {
    const followed = this.#followed.get(scope)
    if (followed === undefined) return
    if (this.#turn === undefined) followed.hasWritten = true
    else this.#stepped(scope, followed.occasion)
  }

  #stepped(scope: WorkScope, occasion: Occasion): void {
    this.#followed.delete(scope)
    this.#expectations.learn(occasion, this.#turn === undefined ? 'delivery' : 'answer')
  }

  #review(): void {
    for (const [scope, { hasWritten, occasion, sinceMs, stepCount }] of this.#followed) {
      // The steps of this peer are guesses themselves.
      const latest = scope.nested?.steps.findLastIndex(({ name }) => name !== occasion.peer) ?? -1
      const isIdle = this.#turn === undefined && scope.now() - sinceMs > FOLLOWED_MS_MAX
      if (scope.site === undefined || hasWritten || latest >= stepCount || isIdle)
        this.#stepped(scope, occasion)
    }
  }
}
