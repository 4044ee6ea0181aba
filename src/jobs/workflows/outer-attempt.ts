/**
 * An attempt of a step, as the steps see it that its work begins. Such *inner* steps are stored
 * like any other, so a later attempt of the outer step gets their outcomes as a replay would.
 */

import { currentOwner } from '../../core/base/index.ts'
import type { OpenStep, StepHost } from './open-step.ts'
import type { RejectionOwner } from './run-rejections.ts'
import type { RunningAttempt } from './running-attempts.ts'

/** Returns the attempt of this execution whose work is calling, if any. */
export function outerAttemptOf(host: StepHost): OuterAttempt | undefined {
  const owner = currentOwner()
  return owner instanceof OuterAttempt && owner.host === host ? owner : undefined
}

export class OuterAttempt implements RejectionOwner {
  readonly host: StepHost
  readonly step: OpenStep
  readonly running: RunningAttempt
  /** The names of the limits of this step, and of the steps inside which it has begun. */
  readonly heldLimits: readonly string[]
  /** The length of the history when the work ended by itself. */
  endPlace = Number.POSITIVE_INFINITY
  /** The names of the steps that this attempt has asked for. Most attempts ask for none. */
  #names: Set<string> | undefined
  #aborted: Promise<never> | undefined

  constructor(
    host: StepHost,
    { heldLimits, running, step }: Pick<OuterAttempt, 'heldLimits' | 'running' | 'step'>,
  ) {
    this.host = host
    this.step = step
    this.running = running
    this.heldLimits = heldLimits
  }

  /** Work without inner steps has no waits, so it keeps the native races. */
  get followsRaces(): boolean {
    return this.#aborted !== undefined
  }

  /**
   * The work may leave promises behind, and its result must count although one of them fails. So
   * they are the application's only once the outcome of the attempt has been stored.
   */
  unhandled(_: Promise<unknown>, error: unknown): boolean {
    const { deps, store } = this.host
    const { place = -1 } = this.step.latest ?? {}
    const isStored = place >= this.endPlace && store.storedLength > place
    if (isStored) return false
    if (this.#aborted === undefined || error !== this.running.signal.reason)
      deps.report(error, store.message.messageId)
    return true
  }

  /** Returns false if this attempt has asked for a step of that name before. */
  take(name: string): boolean {
    this.#names ??= new Set()
    const isNew = !this.#names.has(name)
    this.#names.add(name)
    return isNew
  }

  /**
   * Begins an inner step or group, unless the attempt has been aborted. The promise rejects as soon
   * as it is, because an execution that has halted settles nothing, and the work must be able to
   * end.
   */
  guard(begin: () => Promise<unknown>): Promise<unknown> {
    const { signal } = this.running
    this.#aborted ??= new Promise((_, reject) => {
      if (signal.aborted) reject(signal.reason)
      else signal.addEventListener('abort', () => reject(signal.reason))
    })
    this.#aborted.catch(() => {})
    const { deps, store } = this.host
    if (signal.aborted && this.step.cancellation !== undefined)
      deps.adviseOnce('inner step is too late', {
        run: store.message.messageId,
        step: this.step.name,
      })
    if (signal.aborted) return this.#aborted
    const { promise, reject, resolve } = Promise.withResolvers()
    function fail(error: unknown): void {
      // An earlier handler would hide from the probe of a wait who awaits it.
      promise.catch(() => {})
      reject(error)
    }
    const begun = begin()
    this.#aborted.catch(fail)
    begun.then(resolve, fail)
    return promise
  }
}
