/**
 * Keeps the rejections that a workflow's function has not handled, so that no process ends. It also
 * links the async contexts of the function and its steps to their execution, until that is over.
 */

import {
  type Env,
  hasRejectionListener,
  loggedError,
  macroTurn,
  runLinked,
  type WorkLink,
} from '../../core/base/index.ts'
import { storedError, storedErrorText } from '../../core/wire/browser.ts'
import type { RejectionLease } from './rejection-lease.ts'
import type { RunningAttempt } from './running-attempts.ts'
import { isCancellation, StepFailedError } from './workflow-errors.ts'

/** The function of a run, or an attempt of one of its steps. */
export interface RejectionOwner {
  readonly followsRaces: boolean
  /** Returns false if the work is over, so that the rejection is the application's. */
  unhandled(promise: Promise<unknown>, reason: unknown): boolean
  handled?(promise: Promise<unknown>): void
}

interface RejectionDeps {
  readonly env: Env
  readonly rejectionLease: RejectionLease
  report(error: unknown, runId: string): void
}

/** All that the links of one execution keep once it is over. */
interface Owners {
  byLink: WeakMap<RunLink, RejectionOwner> | undefined
  readonly runId: string
  readonly report: RejectionDeps['report']
}

export class RunLink implements WorkLink {
  /** Whether the work was stopped before its end. It might still have handled its rejections. */
  isCutOff = false
  readonly #owners: Owners

  constructor(owners: Owners) {
    this.#owners = owners
  }

  get owner(): RejectionOwner | undefined {
    return this.#owners.byLink?.get(this)
  }

  get followsRaces(): boolean {
    return this.owner?.followsRaces === true
  }

  unhandled(promise: Promise<unknown>, reason: unknown): boolean {
    if (this.owner?.unhandled(promise, reason) === true || isCancellation(reason)) return true
    // The rejection of a callback that has outlived its work belongs to the application.
    if (!this.isCutOff && !(reason instanceof StepFailedError)) return false
    this.#owners.report(reason, this.#owners.runId)
    return true
  }

  handled(promise: Promise<unknown>): void {
    this.owner?.handled?.(promise)
  }
}

export class RunRejections implements RejectionOwner {
  readonly followsRaces = true
  readonly #deps: RejectionDeps
  readonly #owners: Owners
  readonly #ofFunction: RunLink
  readonly #unhandled = new Map<Promise<unknown>, unknown>()
  #isOver = false
  /** The execution itself, and the attempts whose work has not ended. */
  #holders = 1

  constructor(deps: RejectionDeps, runId: string) {
    deps.rejectionLease.take()
    this.#deps = deps
    this.#owners = { byLink: new WeakMap(), runId, report: deps.report }
    this.#ofFunction = this.#link(this)
  }

  runFunction(work: () => void): void {
    runLinked(this.#ofFunction, work)
  }

  /** Returns the link for an attempt. Call {@link endAttempt} when its work has ended. */
  beginAttempt(owner: RejectionOwner, attempt: RunningAttempt): RunLink {
    const link = this.#link(owner)
    const release = this.#deps.rejectionLease.hold()
    this.#holders++
    // Work that has been given up may never end.
    void attempt.over.then(() => {
      link.isCutOff = attempt.isAborted
      this.#afterTurn(release)
    })
    return link
  }

  /** @param onEnded It is called once the runtime has reported the rejections of the work. */
  endAttempt(onEnded: () => void): void {
    this.#afterTurn(() => {
      onEnded()
      this.#letGo()
    })
  }

  unhandled(promise: Promise<unknown>, reason: unknown): boolean {
    if (this.#isOver) return false
    if (isCancellation(reason)) return true
    this.#unhandled.set(promise, reason)
    // The failure of a step has been logged already. The run may wait for weeks before it ends.
    if (reason instanceof StepFailedError) return true
    const { log } = this.#deps.env
    const text = storedErrorText(storedError(loggedError(log, reason)))
    const outlook = hasRejectionListener() ? 'has not awaited' : 'will fail unless it awaits'
    log.scope('client.api').warn(`run ${this.#owners.runId} ${outlook} this rejection: ${text}`)
    return true
  }

  handled(promise: Promise<unknown>): void {
    this.#unhandled.delete(promise)
  }

  /** Says that the function will not go on. Its later rejections are only reported. */
  cutOff(): void {
    if (this.#isOver) return
    this.#ofFunction.isCutOff = true
    this.#afterTurn(this.#deps.rejectionLease.hold())
    this.#end()
  }

  /**
   * Returns the errors with which the run fails, now that its function has ended. In a process with
   * a listener of its own, the function would have outlived them, so they are only reported. That
   * listener is not called, because it may end the process.
   */
  conclude(): Iterable<unknown> {
    this.#end()
    if (!hasRejectionListener()) return this.#unhandled.values()
    for (const error of this.#unhandled.values()) this.#deps.report(error, this.#owners.runId)
    return []
  }

  /** The runtime reports unhandled rejections at the end of a real turn, also in virtual time. */
  #afterTurn(then: () => void): void {
    void macroTurn().then(then)
  }

  #link(owner: RejectionOwner): RunLink {
    const link = new RunLink(this.#owners)
    this.#owners.byLink?.set(link, owner)
    return link
  }

  #end(): void {
    if (!this.#isOver) this.#letGo()
    this.#isOver = true
  }

  #letGo(): void {
    if (--this.#holders === 0) this.#owners.byLink = undefined
  }
}
