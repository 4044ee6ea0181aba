/** A step that runs code: the function of `run.step`, or the call of `run.call`. */

import {
  type Cancel,
  callerLabel,
  claimsOf,
  closeScope,
  currentContext,
  foldIds,
  type InContext,
  loggedError,
  type NestedWork,
  onceResolved,
  runInScope,
  runLinked,
  type WorkScope,
  WorkSite,
} from '../../core/base/index.ts'
import { DeliveryEndedError } from '../../core/client/errors.ts'
import { isNonRetryable } from '../../core/client/non-retryable.ts'
import {
  copyValue,
  type RawJson,
  type StoredError,
  storedError,
  storedErrorText,
  workflowQueue,
} from '../../core/wire/browser.ts'
import type { AttemptEnding, HookedAttempt } from '../client/hooks/hooked-attempt.ts'
import { markErrorOfStep } from '../client/hooks/step-errors.ts'
import { JobCancelledError, WorkTimeLimitError } from '../client/job-errors.ts'
import { AttemptOutput } from '../client/output/attempt-output.ts'
import { problemText } from '../client/problem-texts.ts'
import { HandledMessage } from '../client/queued-message.ts'
import { type HandlerEnv, runHandler } from '../client/run-handler.ts'
import { firstIdOf, RUN_INSTANCE_HEADER, type StepRecord } from '../wire/browser.ts'
import type { Cancellation } from './branches.ts'
import { deliveryScopes } from './delivery-scopes.ts'
import { type GateOptions, LimitGate } from './limit-gate.ts'
import {
  OpenStep,
  type StepChange,
  type StepHost,
  type StepInit,
  type StepMove,
  type StepWait,
} from './open-step.ts'
import { OuterAttempt } from './outer-attempt.ts'
import type { Permit } from './permit.ts'
import { attributesOfAttempt } from './run-attributes.ts'
import type { RunningAttempt } from './running-attempts.ts'
import { withSignal } from './step-argument.ts'
import {
  type FailedAttempt,
  isLastAttempt,
  retryAfterFailure,
  retryAfterTimeLimit,
} from './step-retries.ts'
import { storedResult } from './stored-result.ts'
import type { Step, StepLimits, StepOptions } from './workflow-api.ts'
import { CancelledError, WorkflowDefinitionError } from './workflow-errors.ts'

/** Later attempts, apart from the last one, are stored without a stack trace and not logged. */
const TRACED_ATTEMPTS = 3

type Encoded = { readonly result: RawJson | undefined } | { readonly error: unknown }

interface AttemptParts {
  readonly scope: StepScope | undefined
  readonly output: AttemptOutput
  readonly permits: readonly Permit[] | undefined
  readonly hooked: HookedAttempt | undefined
}

type StepFailure = Pick<StepChange, 'error' | 'postponed' | 'state' | 'wake_at'>

export class CodeStep extends OpenStep {
  readonly #work: (step: Step) => unknown
  readonly #options: StepOptions<StepLimits>
  readonly #gate: LimitGate | undefined
  /** The names of the limits of this step, and of the steps inside which it has begun. */
  readonly #heldLimits: readonly string[]
  /** The work runs in the async context in which the function asked for it. */
  #inContext: InContext | undefined
  /** This step's own attempt, or the one of an earlier delivery for which it waits. */
  #attempt: RunningAttempt | undefined
  /** The length of the history when the latest attempt began. */
  #firstPlace = 0

  constructor(
    init: StepInit,
    work: (step: Step) => unknown,
    options: StepOptions<StepLimits> & GateOptions,
  ) {
    super(init)
    this.#work = work
    this.work = work
    this.#options = options
    this.#heldLimits = limitsHeldIn(this, options.limit)
    this.#gate = LimitGate.of(init.host, options)
  }

  override get awaited(): StepWait {
    const limit = this.latest?.record.limit
    if (limit === undefined) return { kind: 'retry', names: [this.name] }
    return { kind: 'limit', names: [limit.name, limit.trouble ?? ''] }
  }

  override get graceMs(): number {
    return this.#options.abortGraceMs ?? super.graceMs
  }

  override open(): Promise<unknown> {
    if (this.latest?.record.state !== 'completed') this.#inContext = currentContext()
    return super.open()
  }

  nextMove(waiting: StepRecord | undefined): StepMove {
    const earlier = this.host.deps.attempts.get(this.#key)
    if (earlier !== undefined) return { to: 'act', act: () => this.#outwait(earlier) }
    const isUntried = waiting === undefined || waiting.is_begun === true
    const isFirst = isUntried && earlier === undefined && this.#gate === undefined
    const withdrawal = this.withdrawal(waiting)
    if (withdrawal !== undefined && !(isFirst && this.cancellation?.isEnd !== false)) {
      this.#gate?.leave(waiting)
      return withdrawal
    }
    if (waiting === undefined && this.storesBeginning)
      return {
        to: 'record',
        change: { state: 'waiting', started_at: this.host.store.now(), is_begun: true },
      }
    const { attempt: failures = waiting?.limit?.failures ?? 0, wake_at: until = 0 } = waiting ?? {}
    if (this.host.store.readAt < until) return { to: 'pause', until }
    const act = (permits?: readonly Permit[]) =>
      this.awaitStepAttempt(failures + 1, waiting?.postponed, permits)
    return this.#gate?.nextMove(waiting, act) ?? { to: 'act', act }
  }

  override cancel(cancellation: Cancellation): void {
    super.cancel(cancellation)
    this.#gate?.abort()
    this.#attempt?.abort(cancellation.error, this.graceMs)
  }

  override abort(reason: unknown, isForced: boolean): void {
    this.#gate?.abort()
    this.#attempt?.abort(reason, isForced ? this.graceMs : undefined)
  }

  resultOf(record: StepRecord): unknown {
    const result = copyValue(record.result)
    const { client, workflow } = this.host.deps
    return client.checks === undefined
      ? result
      : client.checks.decodeFor(workflowQueue(workflow), result)
  }

  protected override failureOf(error: StoredError): Error {
    return markErrorOfStep(super.failureOf(error))
  }

  /** Whether the latest attempt has stored something that the next one need not do again. */
  protected get hasProgressed(): boolean {
    return this.host.store.history.records
      .slice(this.#firstPlace)
      .some(({ record }) => record.inside === this.name && record.state === 'completed')
  }

  get #key(): string {
    const { history, message } = this.host.store
    const generation = history.start?.generation
    const instance = message.headers[RUN_INSTANCE_HEADER]
    // No id of a run has a space.
    const run = [firstIdOf(message), instance, generation && `#${generation}`]
      .filter(Boolean)
      .join(' ')
    return `${this.host.deps.workflow}/${run}/${this.name}`
  }

  /** After a retry of the run, an attempt that ignores its signal is not waited for any longer. */
  async #outwait(earlier: RunningAttempt): Promise<undefined> {
    const isUnwanted = this.cancellation || earlier.retryKey !== this.host.store.history.retryKey
    if (isUnwanted) earlier.abort(new DeliveryEndedError('the run has gone on'), this.graceMs)
    this.#attempt = earlier
    await earlier.over
    return undefined
  }

  /** await-probe.ts looks for the name of this method in stack traces. */
  private async awaitStepAttempt(
    attempt: number,
    postponed: StepRecord['postponed'],
    permits: readonly Permit[] | undefined,
  ): Promise<StepChange | undefined> {
    const { store } = this.host
    const delivery = deliveryScopes.get(store.message)
    const scope = delivery && new StepScope(delivery)
    const started_at = store.now()
    this.#firstPlace = store.history.length
    const output = new AttemptOutput(store.message, store.storedLists)
    // A step that was cancelled has kept its chunks, and runs again after a retry of the run.
    output.replace(store.history.outputs.get(this.name))
    const hooked = HandledMessage.hooksOf(store.message)?.step({
      step: this.name,
      attempt,
      isLastAttempt: isLastAttempt(this.#options, { attempt, postponed }),
    })
    let encoded: Encoded
    try {
      encoded = await this.#run(attempt, { scope, output, permits, hooked })
      if (output.complete()) await output.keep()
    } catch (error) {
      const isCancelled = this.cancellation !== undefined
      if (output.end()) await (isCancelled ? output.keep().catch(() => {}) : output.discard())
      const nested_ms = scope?.close()
      if (hooked !== undefined) this.#tellOfAbort(hooked)
      // The error of an aborted attempt says nothing about the step.
      if (this.host.hasHalted) return undefined
      if (this.cancellation !== undefined)
        return { ...this.cancelled({ started_at }), output: output.id }
      const failed = { step: this.name, attempt, error, postponed }
      const deciding = this.#failed(failed, permits, output)
      if (hooked !== undefined) void endingOf(failed, deciding).then((ending) => hooked.end(ending))
      const failure = await deciding
      // A compensation must not run beside an attempt that has timed out.
      if (failure.state === 'failed') await this.#attempt?.over
      const change = { ...failure, started_at, attempt, nested_ms }
      return described(change, this.host, scope)
    }
    const nested_ms = scope?.close(true)
    hooked?.end('error' in encoded ? { ...encoded, isFinal: true } : { status: 'completed' })
    if ('error' in encoded) throw markErrorOfStep(encoded.error)
    const { result } = encoded
    const change: StepChange = {
      state: 'completed',
      started_at,
      attempt,
      nested_ms,
      result,
      output: output.id,
    }
    return described(change, this.host, scope)
  }

  /**
   * Ends the attempt for the hooks if the run or the worker has aborted it, which is no failure.
   */
  #tellOfAbort(hooked: HookedAttempt): void {
    const reason = this.cancellation?.error ?? this.#attempt?.signal.reason
    if (reason instanceof CancelledError || reason instanceof JobCancelledError)
      hooked.end({ status: 'cancelled' })
    else if (this.host.hasHalted) hooked.end({ status: 'interrupted' })
  }

  /**
   * Rejects if the work does, if it times out, or if it outlasts its grace after a cancellation.
   */
  #run(number: number, { hooked, output, permits, scope }: AttemptParts): Promise<Encoded> {
    const { host } = this
    const { deps, store } = host
    const idempotencyKey = this.#key
    const attempt = deps.attempts.begin(idempotencyKey, store.history.retryKey)
    this.#attempt = attempt
    const step = withSignal(
      { idempotencyKey, attempt: number, output: output.writer },
      () => attempt.signal,
    )
    const owner = new OuterAttempt(host, {
      step: this,
      running: attempt,
      heldLimits: this.#heldLimits,
    })
    const link = host.rejections.beginAttempt(owner, attempt)
    const owned = async () =>
      onceResolved(runLinked(link, callStepWork.bind(null, this.#work, step)), (value) =>
        this.#encodeAtOnce(value),
      )
    // A hook may call `next` in another async context, so `owned` sets the link once more.
    const inScope = hooked
      ? () => runLinked(link, () => hooked.run(() => this.#ifWanted(attempt, owned)))
      : owned
    const work = () => scope?.run(deps.workflow, this.name, inScope) ?? inScope()
    const { promise, reject, resolve } = Promise.withResolvers()
    const ended = () => {
      const place = store.history.length
      attempt.end()
      host.rejections.endAttempt(() => {
        if (!link.isCutOff) owner.endPlace = place
      })
    }
    const handle = () => {
      const working = work()
      if (permits !== undefined) for (const permit of permits) permit.hold(working, attempt.over)
      void working.then(resolve, reject).then(ended)
      return promise
    }
    void attempt.over.then(() => reject(this.cancellation?.error))
    const onGiveUp = (error: Error) => {
      attempt.abort(error, this.graceMs)
      // The process is about to be frozen, so there is no time for a grace.
      if (error instanceof WorkTimeLimitError) attempt.end()
    }
    const { timeLimit }: HandlerEnv = deps.env
    const task = timeLimit && { queue: workflowQueue(deps.workflow), step: this.name }
    const start = () =>
      runHandler(deps.env, { timeoutMs: this.#options.timeoutMs, task, handle, onGiveUp })
    const outcome = this.#inContext?.(start) ?? start()
    if (this.cancellation !== undefined) attempt.abort(this.cancellation.error, this.graceMs)
    return outcome as Promise<Encoded>
  }

  /** Does not begin work that has been aborted while a hook was awaiting. */
  #ifWanted<T>({ signal }: RunningAttempt, work: () => T): T {
    const isUnwanted = signal.aborted && this.cancellation?.isEnd !== true
    if (isUnwanted || this.host.hasHalted) throw signal.reason
    return work()
  }

  async #failed(
    failed: FailedAttempt,
    permits: readonly Permit[] | undefined,
    output: AttemptOutput,
  ): Promise<StepFailure> {
    const { deps, store } = this.host
    const { attempt, error: thrown } = failed
    // A limit does the waiting for all its steps, so that an operator can end the pause.
    const limitPauseMs =
      permits && Math.max(...(await Promise.all(permits.map((one) => one.reportPause()))))
    const hasProgressed = thrown instanceof WorkTimeLimitError && this.hasProgressed
    const retry = output.isRefusedForGood
      ? undefined
      : (retryAfterTimeLimit(failed, hasProgressed) ??
        retryAfterFailure(deps.env, this.#options, failed))
    const { cause: _, stack: __, ...brief } = storedError(thrown, 1)
    if (retry !== undefined && hasProgressed) {
      const error = { ...brief, message: 'it continues in the next call of work' }
      return { state: 'waiting', error, wake_at: store.readAt, postponed: retry.postponed }
    }
    const isTraced = retry === undefined || attempt <= TRACED_ATTEMPTS
    const error = isTraced ? withoutOwnFrames(storedError(thrown)) : brief
    if (isTraced) {
      const next = retry === undefined ? 'for good' : 'and is tried again'
      const run = `run ${store.message.messageId} of workflow ${deps.workflow}`
      const logged = storedError(loggedError(deps.env.log, thrown))
      deps.env.log
        .scope('client.api')
        .warn(
          `step '${this.name}' of ${run} failed in attempt ${attempt} ${next}: ${storedErrorText(withoutOwnFrames(logged))}`,
        )
    }
    // The code tells an outer step not to retry either. The error of a call does not have it yet.
    if (isNonRetryable(thrown))
      return { state: 'failed', error: { ...error, code: 'non_retryable' } }
    if (retry === undefined) return { state: 'failed', error }
    const pauseMs = this.#gate?.skipsPause ? retry.pauseMs : (limitPauseMs ?? retry.pauseMs)
    const waitMs = Math.max(retry.delayMs, pauseMs)
    const wake_at = waitMs > 0 ? (await store.readTime()) + waitMs / 1000 : store.readAt
    return { state: 'waiting', error, wake_at, postponed: retry.postponed }
  }

  /**
   * Encodes a result before other work can change it. An error is kept for later, because it must
   * not count as a failed attempt.
   */
  #encodeAtOnce(value: unknown): Encoded {
    try {
      return { result: this.#encoded(value) }
    } catch (error) {
      return { error }
    }
  }

  /** @throws {WorkflowDefinitionError} If the value cannot be stored. */
  #encoded(value: unknown): RawJson | undefined {
    if (value === undefined) return undefined
    const { client, workflow } = this.host.deps
    if (Object.prototype.toString.call(value).endsWith('Generator]'))
      throw new WorkflowDefinitionError(problemText('result is a generator', this.name))
    return storedResult(
      this.name,
      () => client.checks?.encodeFor(workflowQueue(workflow), value) ?? value,
    )
  }
}

/**
 * @throws {WorkflowDefinitionError} If the caller is an attempt that has a permit of this limit.
 */
function limitsHeldIn(
  { name: step, outer }: OpenStep,
  limit: StepLimits | undefined,
): readonly string[] {
  const heldLimits = outer?.heldLimits ?? []
  if (limit === undefined) return heldLimits
  const own = [limit].flat()
  for (const { concurrency, name } of own)
    if (concurrency !== undefined && heldLimits.includes(name))
      throw new WorkflowDefinitionError(
        `step '${step}' begins inside another step with limit '${name}', and could wait forever for that step's permit: begin it outside that step`,
      )
  return [...heldLimits, ...own.map(({ name }) => name)]
}

/** Returns what the hooks learn of an attempt that has thrown. Never rejects. */
async function endingOf(
  { error, postponed }: FailedAttempt,
  deciding: Promise<StepFailure>,
): Promise<AttemptEnding> {
  try {
    const failure = await deciding
    const usesNoRetry = (failure.postponed?.count ?? 0) > (postponed?.count ?? 0)
    if (error instanceof WorkTimeLimitError && usesNoRetry) return { status: 'interrupted' }
    return { error, isFinal: failure.state === 'failed' }
  } catch (other) {
    return { error, isFinal: other instanceof WorkflowDefinitionError }
  }
}

function described(change: StepChange, { deps, store }: StepHost, scope?: StepScope): StepChange {
  return { ...change, ...attributesOfAttempt(store.history, deps.client.release, scope) }
}

function callStepWork(work: (step: Step) => unknown, step: Step): unknown {
  return work(step)
}

/** The frames from {@link callStepWork} on are the same for every step. */
function withoutOwnFrames({ cause, stack = '', ...rest }: StoredError): StoredError {
  const [own = ''] = `\n${stack}`.split(`\n    at ${callStepWork.name} `, 1)
  return {
    ...rest,
    ...(own.length > 1 && { stack: own.slice(1) }),
    ...(cause && { cause: withoutOwnFrames(cause) }),
  }
}

/** Makes an attempt of a step the `caller` of the work that its code starts. */
class StepScope implements WorkScope {
  site: WorkSite | undefined
  nested: NestedWork | undefined
  isFollowed = false
  cell: WorkScope['cell'] = undefined
  readonly outer: WorkScope
  readonly startedMs: number
  #endClaim: Cancel | undefined

  /** @param outer The scope of the run's delivery. */
  constructor(outer: WorkScope) {
    this.outer = outer
    this.startedMs = outer.now()
  }

  get traceKey(): string | undefined {
    return this.outer.traceKey
  }

  get job(): WorkScope['job'] {
    return this.outer.job
  }

  now(): number {
    return this.outer.now()
  }

  run<T>(workflow: string, step: string, work: () => T): T {
    const site = new WorkSite(
      callerLabel({ kind: 'step', name: `${workflow}/${foldIds(step)}` }),
      this.outer.site?.env,
    )
    const run = {
      kind: 'job',
      name: workflowQueue(workflow),
      id: `${this.outer.requestId}`,
    } as const
    this.#endClaim = claimsOf(site.env)?.begin(this, 'hold', run)
    return runInScope(this, site, work)
  }

  /** Returns the time that the attempt has waited for nested work, if it started any. */
  close(hasSucceeded = false): number | undefined {
    this.#endClaim?.()
    closeScope(this, hasSucceeded)
    return this.nested && Math.round(this.nested.unionMs(this.now() - this.startedMs))
  }
}
