/**
 * The calls that a node's application makes to its own job service pass no executor. They still
 * count among the node's requests, are listed if they fail, and are waited for when the node stops.
 */
import { errorFrom, LinkedList, loggedError, loggingFor } from '../../base/index.ts'
import { errorLine } from '../../wire/index.ts'
import type { CallEnd, CallLedger, RunningCall } from '../call.ts'
import { isNotable } from './call-examples.ts'
import { FailedElsewhere } from './failed-elsewhere.ts'
import type { RunHost } from './run.ts'

type Open = Parameters<CallLedger['begin']>[0]

export class DirectRequests implements CallLedger {
  readonly #host: RunHost
  readonly #open = new LinkedList<Open>()

  constructor(host: RunHost) {
    this.#host = host
  }

  get size(): number {
    return this.#open.size
  }

  begin(open: Open): (end: CallEnd) => void {
    const { counters } = this.#host
    counters.requests++
    counters.commands++
    const handle = this.#open.add(open)
    return (end) => {
      this.#open.remove(handle)
      this.#record(open.call, this.#errorOf(open.call, end))
    }
  }

  stop(): void {
    for (const open of this.#open.values()) open.stop()
  }

  /** Counts a failure, and returns the error that the records show. */
  #errorOf(call: RunningCall, end: CallEnd): unknown {
    const { fun, requestId } = call
    if (end.is === 'answered') return undefined
    if (end.is === 'failedElsewhere') return new FailedElsewhere(end.failure)
    if (end.is === 'abandoned') return end.error
    const { deps, log, options } = this.#host
    if (end.is === 'expired') {
      deps.errors.timedOut()
      deps.errors.overran(fun, options.deadlineMs)
    }
    deps.errors.failed()
    if (log.debugOn)
      loggingFor(call, () =>
        log.debug(`request failed u=${requestId} ${errorLine(loggedError(log, end.error))}`),
      )
    return errorFrom(end.error)
  }

  #record(call: RunningCall, error: unknown): void {
    const { meters, observer } = this.#host.deps
    if (observer === undefined) return
    const { caller, fun, requestId: u, startedMs, traceKey } = call
    const nowMs = call.now()
    const ms = nowMs - startedMs
    const request = { u, cmds: [{ fun }] }
    if (isNotable(ms, error) && !(error instanceof FailedElsewhere))
      meters?.examples.list({ request, traceKey, call, caller, ms, error, isEntry: true })
    observer.ended(request, ms, nowMs, error)
  }
}
