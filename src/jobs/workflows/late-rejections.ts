/**
 * Decides about the rejections of callbacks that have outlived their run or step, such as the timer
 * of a client that a step has created. It also holds a worker's share of the patch `rejections`.
 */
import {
  type Cancel,
  type DefaultFlags,
  type Env,
  hasRejectionListener,
  interceptRejections,
} from '../../core/base/index.ts'

interface LateRejectionsDeps {
  readonly env: Env
  readonly workflow: string
  readonly flags: Pick<DefaultFlags, 'leavesLateRejections'>
  /** Whether {@link report} calls the application's `onError`. */
  readonly hasOnError?: boolean
  report(error: unknown, runId: string): void
}

const leases = /* @__PURE__ */ new FinalizationRegistry<Cancel>((undo) => undo())

export class LateRejections {
  readonly #deps: LateRejectionsDeps
  #lease: { readonly token: object; readonly undo: Cancel } | undefined
  #holders = 0

  constructor(deps: LateRejectionsDeps) {
    this.#deps = deps
  }

  /**
   * Returns false if the rejection takes its usual way, to a listener or the end of the process.
   */
  take(reason: unknown, runId: string): boolean {
    const { env, flags, hasOnError, workflow } = this.#deps
    if (flags.leavesLateRejections) return false
    const hasListener = hasRejectionListener()
    if (hasOnError) this.report(reason, runId)
    else if (!hasListener)
      env.log
        .scope('client.api')
        .error(
          `no code has handled a rejection in a callback that has outlived run ${runId} of workflow ${workflow}`,
          reason,
        )
    return !hasListener
  }

  report(reason: unknown, runId: string): void {
    this.#deps.report(reason, runId)
  }

  /** Intercepts the rejections of the process, and returns the token that keeps it so. */
  lease(): object {
    if (this.#lease === undefined) {
      const undo = interceptRejections(this.#deps.env.log.scope('client.api'))
      this.#lease = { token: {}, undo }
      leases.register(this.#lease.token, undo)
    }
    return this.#lease.token
  }

  /** Each consumer of the worker holds the lease until it has stopped, and each running attempt. */
  hold(): void {
    this.#holders++
  }

  /**
   * Without the flag, a late rejection must not end the process even after the stop. The patch then
   * stays until the garbage collector has found that no callback of any run is left.
   */
  release(): void {
    if (--this.#holders > 0) return
    if (this.#deps.flags.leavesLateRejections) this.#lease?.undo()
    this.#lease = undefined
  }

  /** The runtime reports unhandled rejections at the end of a turn. Virtual time has no turns. */
  releaseAfterTurn(before?: () => void): void {
    const release = (): void => {
      before?.()
      this.release()
    }
    const turn = this.#deps.env.timers.nextTurn?.()
    if (turn === undefined) release()
    else void turn.then(release)
  }
}
