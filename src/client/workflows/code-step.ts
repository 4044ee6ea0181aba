/** A step that runs code: the function of `run.step`, or the call of `run.call`. */
import {
  backoffMs,
  currentContext,
  currentOwner,
  describeThrown,
  type InContext,
  runOwningRejections,
} from '../../base/index.ts'
import {
  encodeJson,
  encodeValidated,
  JOB_RESULT_CHARACTERS_MAX,
  RawJson,
  type StepLimit,
  type StepRecord,
  type StoredError,
  storedError,
  storedErrorText,
  workflowQueue,
} from '../../wire/browser.ts'
import { DeliveryEndedError } from '../errors.ts'
import { AttemptOutput } from '../output/attempt-output.ts'
import { runHandler } from '../queue/run-handler.ts'
import type { Cancellation } from './branches.ts'
import { LimitGate } from './limit-gate.ts'
import { type Move, OpenStep, type StepChange, type StepInit, type StepWait } from './open-step.ts'
import type { Permit } from './permit.ts'
import type { RunningAttempt } from './running-attempts.ts'
import { StepScope } from './step-scope.ts'
import type { Step, StepOptions } from './workflow-api.ts'
import { WorkflowDefinitionError } from './workflow-errors.ts'

const RETRIES = 3
const RETRY_DELAYS = { initialMs: 1_000, maxMs: 300_000 }
const ABORT_GRACE_MS = 3_000
/** Later attempts, apart from the last one, are stored without a stack trace and not logged. */
const TRACED_ATTEMPTS = 3

export class CodeStep extends OpenStep {
  readonly #work: (step: Step) => unknown
  readonly #options: StepOptions
  readonly #gate: LimitGate | undefined
  /** The names of the limits of this step, and of the steps inside which it has begun. */
  readonly #heldLimits: readonly string[]
  /** The work runs in the async context in which the function asked for it. */
  #inContext: InContext | undefined
  /** This step's own attempt, or the one of an earlier delivery for which it waits. */
  #attempt: RunningAttempt | undefined

  constructor(init: StepInit, work: (step: Step) => unknown, options: StepOptions) {
    super(init)
    this.#work = work
    this.#options = options
    this.#heldLimits = limitsHeldIn(this.name, options.limit)
    this.#gate = options.limit && new LimitGate(init.host, options.limit)
  }

  override get awaited(): StepWait {
    const limit = this.latest?.record.limit
    if (limit === undefined) return { kind: 'retry', names: [this.name] }
    return { kind: 'limit', names: [limit.name, limit.trouble ?? ''] }
  }

  override open(): Promise<unknown> {
    if (this.latest?.record.state !== 'completed') this.#inContext = currentContext()
    return super.open()
  }

  nextMove(waiting: StepRecord | undefined): Move {
    const earlier = this.host.deps.attempts.get(this.#key)
    if (earlier !== undefined && !this.isLeft)
      return { to: 'act', act: () => this.#outwait(earlier) }
    const isFirst = waiting === undefined && earlier === undefined && this.#gate === undefined
    const withdrawal = this.withdrawal(waiting)
    if (withdrawal !== undefined && !(isFirst && this.cancellation?.isEnd !== false)) {
      this.#gate?.leave(waiting)
      return withdrawal
    }
    const { attempt: failures = waiting?.limit?.failures ?? 0, wake_at: until = 0 } = waiting ?? {}
    if (this.host.store.readAt < until) return { to: 'pause', until }
    const act = (permit?: Permit) => this.#try(failures + 1, permit)
    return this.#gate?.nextMove(waiting, act) ?? { to: 'act', act }
  }

  override cancel(cancellation: Cancellation): void {
    super.cancel(cancellation)
    this.#gate?.abort()
    this.#attempt?.abort(cancellation.error, this.#graceMs)
  }

  override abort(reason: unknown, isForced: boolean): void {
    this.#gate?.abort()
    this.#attempt?.abort(reason, isForced ? this.#graceMs : undefined)
  }

  protected resultOf({ result }: StepRecord): unknown {
    const { client, workflow } = this.host.deps
    return client.checks === undefined
      ? result
      : client.checks.decodeFor(workflowQueue(workflow), result)
  }

  get #key(): string {
    const { history, message } = this.host.store
    const generation = history.start?.generation
    // No id of a run has a space.
    const run = `${message.messageId}${generation === undefined ? '' : ` #${generation}`}`
    return `${this.host.deps.workflow}/${run}/${this.name}`
  }

  get #graceMs(): number {
    return this.#options.abortGraceMs ?? ABORT_GRACE_MS
  }

  /** After a retry of the run, an attempt that ignores its signal is not waited for any longer. */
  async #outwait(earlier: RunningAttempt): Promise<undefined> {
    const isUnwanted = this.cancellation || earlier.retryKey !== this.host.store.history.retryKey
    if (isUnwanted) earlier.abort(new DeliveryEndedError('the run has gone on'), this.#graceMs)
    this.#attempt = earlier
    await earlier.over
    return undefined
  }

  async #try(attempt: number, permit: Permit | undefined): Promise<StepChange | undefined> {
    const { deps, store } = this.host
    const delivery = deps.scopes.get(store.message)
    const scope = delivery && new StepScope(delivery)
    const started_at = store.now()
    const output = new AttemptOutput(store.message, store.storedLists)
    // A step that was cancelled has kept its chunks, and runs again after a retry of the run.
    output.replace(store.history.outputs.get(this.name))
    let value: unknown
    try {
      value = await this.#run(attempt, scope, output, permit)
      if (output.complete()) await output.keep()
    } catch (error) {
      const isCancelled = this.cancellation !== undefined
      if (output.end()) await (isCancelled ? output.keep().catch(() => {}) : output.discard())
      const nested_ms = scope?.close()
      // The error of an aborted attempt says nothing about the step.
      if (store.failure !== undefined) return undefined
      if (this.cancellation !== undefined)
        return { ...this.cancelled({ started_at }), output: output.id }
      const pauseMs = permit === undefined ? 0 : await permit.reportPause()
      const failure = await this.#failed(attempt, error, pauseMs, output)
      // A compensation must not run beside an attempt that has timed out.
      if (failure.state === 'failed') await this.#attempt?.over
      return { ...failure, started_at, attempt, nested_ms }
    }
    const nested_ms = scope?.close()
    const result = this.#encoded(value)
    return { state: 'completed', started_at, attempt, nested_ms, result, output: output.id }
  }

  /**
   * Rejects if the work does, if it times out, or if it outlasts its grace after a cancellation.
   */
  #run(
    number: number,
    scope: StepScope | undefined,
    output: AttemptOutput,
    permit: Permit | undefined,
  ): Promise<unknown> {
    const { host } = this
    const { deps, store } = host
    const idempotencyKey = this.#key
    const attempt = deps.attempts.begin(idempotencyKey, store.history.retryKey)
    this.#attempt = attempt
    const step: Step = {
      idempotencyKey,
      attempt: number,
      output: output.writer,
      get signal() {
        host.watchRun()
        return attempt.signal
      },
    }
    // The work may leave promises behind, and its result must count although one of them fails.
    const owner = {
      heldLimits: this.#heldLimits,
      unhandled: (_: unknown, error: unknown) => deps.report(error, store.message.messageId),
    }
    const owned = async () => runOwningRejections(owner, callStepWork.bind(null, this.#work, step))
    const work = () => scope?.run(deps.workflow, this.name, owned) ?? owned()
    const { promise, reject, resolve } = Promise.withResolvers()
    const handle = () => {
      const working = work()
      permit?.hold(working, attempt.over)
      void working.then(resolve, reject).then(attempt.end)
      return promise
    }
    void attempt.over.then(() => reject(this.cancellation?.error))
    const onGiveUp = (error: Error) => attempt.abort(error, this.#graceMs)
    const start = () =>
      runHandler(deps.env, { timeoutMs: this.#options.timeoutMs, handle, onGiveUp })
    const outcome = this.#inContext?.(start) ?? start()
    if (this.cancellation !== undefined) attempt.abort(this.cancellation.error, this.#graceMs)
    return outcome as Promise<unknown>
  }

  async #failed(
    attempt: number,
    thrown: unknown,
    pauseMs: number,
    output: AttemptOutput,
  ): Promise<Pick<StepChange, 'error' | 'state' | 'wake_at'>> {
    const { deps, store } = this.host
    const delayMs = output.isRefusedForGood ? false : this.#retryDelayMs(attempt, thrown)
    const { cause: _, stack: __, ...brief } = storedError(thrown, 1)
    const isTraced = delayMs === false || attempt <= TRACED_ATTEMPTS
    const error = isTraced ? withoutOwnFrames(storedError(thrown)) : brief
    if (isTraced) {
      const next = delayMs === false ? 'for good' : 'and is tried again'
      const run = `run ${store.message.messageId} of workflow ${deps.workflow}`
      deps.env.log
        .scope('client.api')
        .warn(
          `step '${this.name}' of ${run} failed in attempt ${attempt} ${next}: ${storedErrorText(error)}`,
        )
    }
    if (delayMs === false) return { state: 'failed', error }
    const waitMs = Math.max(delayMs, pauseMs)
    const wake_at = waitMs > 0 ? (await store.readTime()) + waitMs / 1000 : store.readAt
    return { state: 'waiting', error, wake_at }
  }

  /** @throws {WorkflowDefinitionError} If the option's function throws or returns nonsense. */
  #retryDelayMs(attempt: number, error: unknown): number | false {
    const { retries = RETRIES, retryDelayMs: delay } = this.#options
    if (attempt > retries || breaksRule(storedError(error))) return false
    if (typeof delay !== 'function')
      return delay ?? backoffMs(RETRY_DELAYS, attempt, this.host.deps.env.random.next())
    const option = `retryDelayMs of step '${this.name}'`
    let ms: number | false
    try {
      ms = delay(attempt, error)
    } catch (cause) {
      const problem = `${option} has thrown (${describeThrown(cause).message}): correct it`
      throw new WorkflowDefinitionError(problem, { cause })
    }
    if (ms === false || Number.isFinite(ms)) return ms
    throw new WorkflowDefinitionError(
      `${option} returned ${String(ms)}: return milliseconds or false`,
    )
  }

  /** @throws {WorkflowDefinitionError} If the value cannot be stored. */
  #encoded(value: unknown): RawJson | undefined {
    if (value === undefined) return undefined
    const { client, hasExactTypes, workflow } = this.host.deps
    if (Object.prototype.toString.call(value).endsWith('Generator]'))
      this.host.deps.adviseOnce(
        'generator',
        `step '${this.name}' returned a generator, whose code never runs. To stream, use an async function that calls output.write(chunk)`,
      )
    else if (!hasExactTypes)
      client.valueWarnings.sample('a step result of workflow', workflow, value)
    let text: string
    try {
      text = encodeValidated(
        encodeJson,
        client.checks?.encodeFor(workflowQueue(workflow), value) ?? value,
      )
    } catch (cause) {
      const problem = `the result of step '${this.name}' cannot be stored (${describeThrown(cause).message}): return plain data`
      throw new WorkflowDefinitionError(problem, { cause })
    }
    if (text.length <= JOB_RESULT_CHARACTERS_MAX) return new RawJson(text)
    throw new WorkflowDefinitionError(
      `the result of step '${this.name}' has ${text.length} characters as JSON, and the limit is ${JOB_RESULT_CHARACTERS_MAX}: return a reference to the data instead`,
    )
  }
}

/**
 * @throws {WorkflowDefinitionError} If the caller is an attempt that has a permit of this limit.
 */
function limitsHeldIn(step: string, limit: StepLimit | undefined): readonly string[] {
  const { heldLimits = [] } = (currentOwner() ?? {}) as { heldLimits?: readonly string[] }
  if (limit === undefined) return heldLimits
  const { concurrency, name } = limit
  if (concurrency !== undefined && heldLimits.includes(name))
    throw new WorkflowDefinitionError(
      `step '${step}' begins inside another step with limit '${name}', and could wait forever for that step's permit: begin it outside that step`,
    )
  return [...heldLimits, name]
}

/** Whether the attempt, or a step inside it, has made a mistake that each retry would repeat. */
function breaksRule({ cause, name }: StoredError): boolean {
  return name === 'StepFailedError' && cause
    ? breaksRule(cause)
    : name === 'WorkflowDefinitionError'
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
