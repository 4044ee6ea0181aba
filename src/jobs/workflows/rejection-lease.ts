/**
 * A client's share of the patch `rejections`, which begins with its first run. It lasts until the
 * client has closed, its consumers of runs have stopped, and all attempts of steps are over.
 */
import { type Cancel, type Env, interceptRejections } from '../../core/base/index.ts'

export class RejectionLease {
  readonly #env: Env
  #undo: Cancel | undefined
  #holders = 0
  /** Ends the hold of the client itself. */
  readonly close: Cancel = this.hold()

  constructor(env: Env) {
    this.#env = env
  }

  /** Intercepts the rejections of the process until the last hold has ended. */
  take(): void {
    this.#undo ??= interceptRejections(this.#env.log.scope('client.api'))
  }

  hold(): Cancel {
    let isHeld = true
    this.#holders++
    return () => {
      if (isHeld) this.#holders--
      isHeld = false
      if (this.#holders > 0) return
      this.#undo?.()
      this.#undo = undefined
    }
  }
}
