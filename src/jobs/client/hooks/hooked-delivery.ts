/** What the hooks learn of one delivery of a message, a job or a run. */

import { onceResolved, traceIdOf } from '../../../core/base/index.ts'
import { DeliveryEndedError } from '../../../core/client/errors.ts'
import { copyValue } from '../../../core/wire/browser.ts'
import { isPassingOrLost, mayPass } from '../delivery-requests.ts'
import { JobCancelledError, JobRemovedError, WorkTimeLimitError } from '../job-errors.ts'
import type { WorkOutcome } from './hook-api.ts'
import {
  type AttemptEnding,
  type HookDeps,
  HookedAttempt,
  type OpenInfo,
} from './hooked-attempt.ts'
import { infoOfBatch } from './work-info.ts'

/** What a message or a job knows of the end of its delivery. */
interface Delivered {
  abortReason(): unknown
  /** Whether the queue would refuse an outcome. */
  isOver(): boolean
  /** Until this monotonic time, a failure with `Retry-After` uses no retry. */
  readonly postponesUntilMs: number
}

export class HookedDelivery {
  readonly #attempt: HookedAttempt
  readonly #deps: HookDeps
  readonly #message: Delivered
  /** Hooks may write into their description, so the engine keeps its own. */
  #info: Readonly<OpenInfo>
  /** It is set for a member of a batch, because the hooks are called once for all members. */
  #endInBatch: ((ending: AttemptEnding) => void) | undefined
  #hasEnded = false

  constructor(deps: HookDeps, message: Delivered, info: OpenInfo) {
    this.#deps = deps
    this.#message = message
    this.#info = info
    this.#attempt = new HookedAttempt(deps, copyOf(info))
  }

  /** A run's later generation has a trace of its own. */
  moveToTrace(traceKey: string): void {
    this.#info = { ...this.#info, traceId: traceIdOf(traceKey) }
    this.#attempt.info.traceId = this.#info.traceId
  }

  get isLastAttempt(): boolean {
    return this.#info.isLastAttempt
  }

  /** Whether the queue would still grant a request to postpone the job. */
  get mayPostpone(): boolean {
    return this.#deps.env.clock.monotonic() < this.#message.postponesUntilMs
  }

  /** Runs the handler of a message or a job, unless that has been aborted while a hook awaited. */
  handle(handle: () => unknown): Promise<unknown> {
    return this.#attempt.run(() => {
      const abortReason = this.#message.abortReason()
      if (abortReason !== undefined) throw abortReason
      // The handler of the next job may change the result before the consumer has encoded it.
      return this.#info.kind === 'job' ? onceResolved(handle(), copyValue) : handle()
    })
  }

  /** Runs one execution of a run. */
  execute<T>({ isReplay }: Pick<OpenInfo, 'isReplay'>, execute: () => Promise<T>): Promise<T> {
    this.#attempt.info.isReplay = isReplay
    return this.#attempt.run(execute)
  }

  /** Returns the attempt of a step of this run. */
  step(own: Pick<OpenInfo, 'attempt' | 'isLastAttempt' | 'step'>): HookedAttempt {
    return new HookedAttempt(this.#deps, { ...copyOf(this.#info), ...own, kind: 'step' })
  }

  /** Runs the handler of a batch. Its attempt ends when the consumer has ended each member. */
  batch(members: readonly HookedDelivery[], handle: () => unknown): Promise<unknown> {
    const infos = members.map((member) => member.#attempt.info)
    const attempt = new HookedAttempt(this.#deps, infoOfBatch(infos))
    const endings: AttemptEnding[] = []
    const collect = (ending: AttemptEnding): void => {
      if (endings.push(ending) === members.length) attempt.end(endingOfBatch(endings))
    }
    for (const member of members) member.#endInBatch = collect
    return attempt.run(handle)
  }

  /** Only the first call counts. */
  end(ending: AttemptEnding): void {
    if (this.#hasEnded) return
    this.#hasEnded = true
    if ('error' in ending) this.#attempt.info.isLastAttempt = ending.isFinal
    if (this.#endInBatch === undefined) this.#attempt.end(ending)
    else this.#endInBatch(ending)
  }

  returned(): void {
    this.end({ status: this.#takenStatus(undefined) ?? 'completed' })
  }

  /** The handler has thrown, and the queue would refuse to hear of that. */
  lost(error: unknown): void {
    this.end({ status: this.#takenStatus(error) ?? 'interrupted' })
  }

  failed(error: unknown, { isFinal }: { readonly isFinal: boolean }): void {
    // An error of a workflow's function is final, so these come from the engine's own requests.
    const isOfEngine = this.#info.kind === 'run' && !isFinal && !this.#attempt.isHeldByHooks
    if ((isOfEngine && isLoss(error)) || this.#takenStatus(undefined)) this.lost(error)
    else this.end({ error, isFinal })
  }

  /** An aborted handler may throw anything, so the reason of the abort counts first. */
  #takenStatus(error: unknown): WorkOutcome['status'] | undefined {
    const reason = this.#message.abortReason() ?? error
    if (isCancelled(reason)) return 'cancelled'
    return this.#message.isOver() || reason instanceof DeliveryEndedError
      ? 'interrupted'
      : undefined
  }
}

/** Whether the worker has lost its run, its time or its way to the queue. */
function isLoss(error: unknown): boolean {
  const isTaken = isCancelled(error) || error instanceof WorkTimeLimitError
  return isTaken || isPassingOrLost(error) || mayPass(error)
}

function isCancelled(error: unknown): boolean {
  return error instanceof JobCancelledError || error instanceof JobRemovedError
}

function copyOf(info: Readonly<OpenInfo>): OpenInfo {
  return { ...info, tags: { ...info.tags }, headers: { ...info.headers } }
}

function endingOfBatch(endings: readonly AttemptEnding[]): AttemptEnding {
  const failures = endings.filter((one) => 'error' in one)
  if (failures.length === 0)
    return (
      endings.find((one) => 'status' in one && one.status === 'completed') ??
      (endings[0] as AttemptEnding)
    )
  const errors = [...new Set(failures.map(({ error }) => error))]
  const summary = `${failures.length} of the ${endings.length} messages of a batch have failed`
  return {
    error: errors.length === 1 ? errors[0] : new AggregateError(errors, summary),
    isFinal: failures.some(({ isFinal }) => isFinal),
  }
}
