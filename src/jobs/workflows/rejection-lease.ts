/**
 * A client's share of the patch `rejections`, which begins with its first run. It lasts until the
 * client has closed, its consumers of runs have stopped, and all attempts of steps are over.
 */
import {
  type Cancel,
  type DefaultFlags,
  type Env,
  interceptRejections,
} from '../../core/base/index.ts'

const abandoned = /* @__PURE__ */ new FinalizationRegistry<Cancel>((undo) => undo())

export class RejectionLease {
  readonly #env: Env
  readonly #endsAtOnce: boolean
  #taken: { readonly token: object; readonly undo: Cancel } | undefined
  #holders = 0
  /** Ends the hold of the client itself. */
  readonly close: Cancel = this.hold()

  constructor(env: Env, flags: Pick<DefaultFlags, 'leavesLateRejections'>) {
    this.#env = env
    this.#endsAtOnce = flags.leavesLateRejections
  }

  /** Intercepts the rejections of the process, and returns the token that keeps it so. */
  take(): object {
    if (this.#taken === undefined) {
      const undo = interceptRejections(this.#env.log.scope('client.api'))
      this.#taken = { token: {}, undo }
      abandoned.register(this.#taken.token, undo)
    }
    return this.#taken.token
  }

  /**
   * Without `leavesLateRejections`, a late rejection must not end the process even after the last
   * hold. The patch then stays until the garbage collector has found that no callback of any run is
   * left.
   */
  hold(): Cancel {
    let isHeld = true
    this.#holders++
    return () => {
      if (isHeld) this.#holders--
      isHeld = false
      if (this.#holders > 0) return
      if (this.#endsAtOnce) this.#taken?.undo()
      this.#taken = undefined
    }
  }
}
