/** One wait of some work on a socket: for the connection, for a greeting or for an answer. */
import { type ConnectionPhases, NestedWork, type WorkScope } from '../../../core/base/index.ts'
import { type Caller, type EndOperation, UNRECORDED } from '../dependency-meters.ts'
import { CANCELLED, type RequestWait } from '../outgoing-requests.ts'
import type { RequestStep } from '../request-step.ts'
import type { Occasion } from './expectations.ts'
import type { SetupTimes } from './setup-times.ts'

/** After several writes in a row, the `rest` of their answers may follow the first bytes. */
export type Awaiting = 'greeting' | 'answer' | 'rest'

interface SocketWaitOptions extends Occasion {
  readonly awaiting: Awaiting
  readonly waitsFor: RequestWait
  /** It is set if the wait is for the connection. */
  readonly phases: ConnectionPhases | undefined
  readonly setupTimes: SetupTimes
  /** It is called if the work succeeds first, which shows that it has not been waiting. */
  readonly onNeedless: (wait: SocketWait) => void
}

/** A wait is only a guess, and leaves no trace, until {@link confirm} is called. */
export class SocketWait {
  readonly caller: Caller
  readonly scope: WorkScope
  readonly awaiting: Awaiting
  unansweredWrites = 0
  readonly #options: SocketWaitOptions
  readonly #sinceMs: number
  #end: EndOperation | undefined
  #step: RequestStep | undefined

  constructor(caller: Caller, scope: WorkScope, options: SocketWaitOptions) {
    this.caller = caller
    this.scope = scope
    this.awaiting = options.awaiting
    this.#options = options
    this.#sinceMs = caller.node.env.clock.monotonic()
    scope.nested ??= new NestedWork()
    scope.nested.failures ??= []
    scope.nested.failures.push(this)
  }

  get occasion(): Occasion {
    return this.#options
  }

  get ms(): number {
    return this.caller.node.env.clock.monotonic() - this.#sinceMs
  }

  /** The scope calls this when its work has succeeded. */
  tolerated(): void {
    this.#options.onNeedless(this)
  }

  /** Makes this an open request, as of the time at which it began. */
  confirm(): void {
    const { node } = this.caller
    const { peer, phases, waitsFor } = this.#options
    if (node.isWrapped(this.scope)) return
    this.#end ??= node.open(this.caller, peer, 'request', {
      waitsFor,
      agoMs: this.ms,
      summary: phases && 'connect',
      onStep:
        phases &&
        ((step) => {
          this.#step = step
          step.setConnection(phases)
        }),
    })
  }

  end(failure?: string): void {
    if (this.#isCounted) {
      const setupMs = this.#options.setupTimes.take(this.scope)
      this.#end?.(failure, setupMs === 0 ? undefined : { setupMs })
      this.#end = undefined
    }
    this.drop()
  }

  /** Ends the wait for a connection or a greeting, whose time counts for the next request. */
  endSetup(): void {
    if (this.#isCounted) {
      this.#options.setupTimes.add(this.scope, this.caller, this.ms)
      this.#end?.(UNRECORDED)
    }
    this.drop()
  }

  /** Ends a wait that the application has given up. A shorter one was merely a last write. */
  abandon(msMin: number): void {
    if (this.ms >= msMin) this.end(CANCELLED)
    else this.drop()
  }

  drop(): void {
    // The socket may have turned out to be that of a driver, whose request shows the phases.
    if (this.#step?.hasEnded === false) this.#step.setConnection(undefined)
    this.#end?.(UNRECORDED, { agoMs: this.ms })
    stopListening(this.scope, this)
  }

  /** A span becomes known only after the write that it describes. */
  get #isCounted(): boolean {
    return this.#end !== undefined && !this.caller.node.isWrapped(this.scope)
  }
}

/** Removes a listener for the success of some work. */
export function stopListening(scope: WorkScope, listener: { tolerated(): void }): void {
  const listeners = scope.nested?.failures ?? []
  const index = listeners.lastIndexOf(listener)
  if (index !== -1) listeners.splice(index, 1)
}
