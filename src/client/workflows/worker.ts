/** Consumes the queue of one workflow, and gives each delivery to an {@link Execution}. */
import { backOff, currentScope, describeThrown, isTransientError } from '../../base/index.ts'
import {
  InvalidOptionError,
  SchemaError,
  thrownClassOf,
  workflowQueue,
} from '../../wire/browser.ts'
import { CHECKS_OWN_PAYLOAD } from '../contract/own-payload.ts'
import { ClientClosedError, DeliveryEndedError } from '../errors.ts'
import type { ConsumeOptions, Consumer } from '../queue/consumer-api.ts'
import type { FailedJob } from '../queue/job-api.ts'
import { JobCancelledError } from '../queue/job-errors.ts'
import { JobMessage } from '../queue/job-message.ts'
import type { QueueOptions } from '../queue/management-api.ts'
import type { QueuedMessage } from '../queue/queued-message.ts'
import { SPARE_RECEIVES, SpareReceives } from '../queue/spare-receives.ts'
import { conclude } from './conclusion.ts'
import { handleEndedRun } from './ended-runs.ts'
import { Execution, type Verdict } from './execution.ts'
import type { HandBack } from './execution-state.ts'
import { handBack } from './hand-back.ts'
import { HISTORY_CHARACTERS_MAX } from './history.ts'
import type { Misfit } from './history-fit.ts'
import type { RunClient, RunDeps } from './open-step.ts'
import type { Reading } from './patch-answers.ts'
import { Run, type RunState, UNRETURNED } from './run.ts'
import { inputOf } from './run-input.ts'
import { RunStore } from './run-store.ts'
import { RunningAttempts } from './running-attempts.ts'
import type { Trials } from './trials.ts'
import type { WorkflowOptions, WorkflowWorker } from './workflow-api.ts'
import { WorkflowCrashError, WorkflowDefinitionError } from './workflow-errors.ts'

export interface WorkerClient extends RunClient {
  declareQueue(queue: string, options: QueueOptions): Promise<unknown>
  consume(
    queue: string,
    handle: (message: QueuedMessage) => unknown,
    options: ConsumeOptions,
  ): Consumer
}

export interface WorkerDeps extends Pick<RunDeps, 'env' | 'workflow'> {
  readonly client: WorkerClient
  readonly trials: Trials
}

export type Definition = (run: Run, input: unknown) => unknown

const CONCURRENCY = 10
/** A delivery fails only if its worker or the storage does, so a run gets many of them. */
const QUEUE: QueueOptions = { maxRetries: 20, maxSize: 100_000, deadLettersMax: 1_000 }
const REDELIVERY_SECONDS_MAX = 30
/**
 * A suspended run with this many steps stays in memory, and continues without a replay if it comes
 * back to this worker. Otherwise a run that sleeps after each step would take quadratic time.
 */
const KEPT_STEPS_MIN = 32
const KEPT_RUNS_MAX = 100
/** Another delivery would end with the same error. */
const FINAL_ERRORS = [SchemaError, WorkflowCrashError, WorkflowDefinitionError]

export class Worker implements WorkflowWorker {
  readonly ready: Promise<void>
  readonly #deps: RunDeps & WorkerDeps
  readonly #define: Definition
  readonly #options: WorkflowOptions
  readonly #stopping = new AbortController()
  #consumer: Consumer | undefined
  /** It takes cancelled runs while the consumer is full. */
  #spare: Consumer | undefined
  /** The suspended executions by the id of their run, oldest first. */
  readonly #kept = new Map<string, Execution>()
  /** The topics on which this worker has given advice. */
  readonly #advised = new Set<string>()

  constructor(deps: WorkerDeps, define: Definition, options: WorkflowOptions) {
    this.#deps = {
      ...deps,
      defaults: options.steps,
      unwinds: options.cancellation === 'unwind',
      hasExactTypes: Boolean(options.exactTypes),
      attempts: new RunningAttempts(deps.env.timers),
      scopes: new WeakMap(),
      knownChanges: new Set(),
      report: (error, runId) => this.#report(error, runId),
      adviseOnce: (topic, text) => this.#adviseOnce(topic, text),
    }
    this.#define = define
    this.#options = options
    if (options.queue?.maxInFlightPerKey && options.queue.maxOpenPerKey === undefined)
      this.#adviseOnce('open runs', ONLY_ON_WORKERS)
    this.ready = this.#declare().finally(() => this.#consume())
    this.ready.catch((error: unknown) => {
      if (!(error instanceof ClientClosedError || this.#stopping.signal.aborted))
        this.#report(error)
    })
  }

  async stop(): Promise<void> {
    this.#stopping.abort()
    await Promise.all([this.#consumer?.stop(), this.#spare?.stop()])
    this.#kept.clear()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }

  async #declare(): Promise<void> {
    const { client, env, unwinds, workflow } = this.#deps
    const reports = unwinds || this.#options.onCancelled !== undefined
    let cancellation: QueueOptions | undefined = reports
      ? { reportCancelledJobs: true, unwindCancelledJobs: unwinds }
      : undefined
    for (let failures = 1; ; failures++) {
      try {
        const options = { ...QUEUE, ...cancellation, ...this.#options.queue }
        await client.declareQueue(workflowQueue(workflow), options)
        return
      } catch (error) {
        if (cancellation !== undefined && thrownClassOf(error) === 'UnknownQueueOptionError') {
          cancellation = undefined
          this.#adviseOnce('old node', OLD_NODE)
        } else if (!isTransientError(error, false)) throw error
        else await backOff(env, failures, this.#stopping.signal)
      }
    }
  }

  /** A worker that may not declare the queue may still be allowed to consume it. */
  #consume(): void {
    if (this.#stopping.signal.aborted) return
    const { client, unwinds, workflow } = this.#deps
    const { concurrency = CONCURRENCY, onCancelled, onFailed } = this.#options
    const ask = (fun: string, kwargs: Readonly<Record<string, unknown>>) =>
      client.callWith({ kwargs }, fun)
    const onEnded = (job: FailedJob) => handleEndedRun(this.#deps, this.#options, ask, job)
    const options: ConsumeOptions = {
      concurrency,
      backoff: (attempt) => Math.min(REDELIVERY_SECONDS_MAX, 2 ** (attempt - 1)),
      onError: (error, message) => this.#report(error, message?.messageId),
      onFailed: unwinds || (onCancelled ?? onFailed) ? onEnded : undefined,
      ...CHECKS_OWN_PAYLOAD,
    }
    const isFull = () => (this.#consumer?.running ?? 0) >= concurrency
    const spare = new SpareReceives(this.#deps.env.timers, isFull)
    const handle = (message: QueuedMessage) => {
      spare.check()
      return this.#handle(message)
    }
    const consume = (more: object) =>
      client.consume(workflowQueue(workflow), handle, { ...options, ...more })
    this.#consumer = consume({})
    if (unwinds && !this.#advised.has('old node'))
      this.#spare = consume({ onFailed: undefined, [SPARE_RECEIVES]: spare })
  }

  async #handle(message: QueuedMessage): Promise<unknown> {
    if (!(message instanceof JobMessage))
      throw new InvalidOptionError('this message is not a run; use workflows.start instead of send')
    this.#deps.scopes.set(message, currentScope())
    let verdict: Verdict
    try {
      verdict = await this.#execute(message)
    } catch (error) {
      if (error instanceof DeliveryEndedError) message.seal('withdrawn')
      if (FINAL_ERRORS.some((kind) => error instanceof kind)) message.seal('hopeless')
      if (error instanceof JobCancelledError && !this.#deps.unwinds)
        this.#adviseOnce('cancel', NO_CLEANUP)
      throw error
    }
    if (verdict === 'suspended') message.seal('settled')
    else if ('cancelled' in verdict) message.seal('withdrawn')
    else if ('result' in verdict) return verdict.result
    else {
      // A replay would fail in the same way.
      message.seal('hopeless')
      throw verdict.error
    }
    return undefined
  }

  async #execute(message: JobMessage<unknown>): Promise<Verdict> {
    const { messageId: id } = message
    const candidate = this.#kept.get(id)
    this.#kept.delete(id)
    const kept = (await candidate?.store.continueWith(message)) ? candidate : undefined
    const store = kept?.store ?? (await this.#load(message))
    return this.#deps.trials.run(store, async () => {
      const execution = kept ?? (await this.#start(store, { is: 'first' }))
      const end = await execution.proceed()
      if (end === 'suspended') this.#keep(id, execution)
      const misfit = misfitIn(end)
      return misfit === undefined ? this.#finish(execution, end) : this.#reread(execution, misfit)
    })
  }

  /** Replays the run with other answers of `patched`, and hands it back if none of them fits. */
  async #reread(first: Execution, misfit: Misfit): Promise<Verdict> {
    const last: Reading[] = misfit.kind === 'reading' ? [{ is: 'final' }] : []
    let execution = first
    for (const reading of [...first.trials(), ...last]) {
      // The function may have changed the stored results in the previous copy of the history.
      execution = await this.#start(await this.#load(first.store.message), reading)
      const end = await execution.proceed()
      if (reading.is === 'final' || misfitIn(end) === undefined) return this.#finish(execution, end)
    }
    return this.#finish(execution, { handBack: misfit })
  }

  async #finish(execution: Execution, end: Verdict | HandBack): Promise<Verdict> {
    if (end === 'suspended') return end
    if (!('handBack' in end)) return conclude(execution, end)
    await handBack(this.#deps, execution.store, end)
    return 'suspended'
  }

  async #load(message: JobMessage<unknown>): Promise<RunStore> {
    const store = new RunStore(this.#deps.env, message, this.#deps.client.release)
    await store.load()
    return store
  }

  async #start(store: RunStore, reading: Reading): Promise<Execution> {
    const input = await inputOf(this.#deps, store)
    const execution = new Execution(this.#deps, store, reading)
    const state: RunState = {}
    execution.start(async () => {
      const result = await this.#define(new Run(execution, execution.root, state), input)
      if (state.continuation !== undefined && result !== state.continuation)
        execution.halt(UNRETURNED)
      return result
    })
    return execution
  }

  #keep(id: string, execution: Execution): void {
    if (execution.store.history.size < KEPT_STEPS_MIN) return
    this.#kept.set(id, execution)
    let characters = 0
    for (const [other, { store }] of [...this.#kept].reverse()) {
      characters += store.history.characters
      if (characters > HISTORY_CHARACTERS_MAX) this.#kept.delete(other)
    }
    const [oldest] = this.#kept.keys()
    if (this.#kept.size > KEPT_RUNS_MAX) this.#kept.delete(oldest as string)
  }

  #adviseOnce(topic: string, text: string): void {
    const { env, workflow } = this.#deps
    if (this.#advised.has(topic)) return
    this.#advised.add(topic)
    env.log
      .scope('client.api')
      .warn(`workflow ${workflow}: ${text}. Further such cases are not reported`)
  }

  /** Never throws, because it is also called for a rejection that no code has handled. */
  #report(error: unknown, runId?: string): void {
    const { env, workflow } = this.#deps
    const { onError } = this.#options
    const log = env.log.scope('client.api')
    if (onError !== undefined)
      (async () => onError(error, runId))().catch((other: unknown) =>
        log.error('onError failed', other),
      )
    else if (runId !== undefined) log.error(`workflow ${workflow} failed on run ${runId}`, error)
    else log.error(`workflow ${workflow}: ${describeThrown(error).message}`)
  }
}

function misfitIn(end: Verdict | HandBack): Misfit | undefined {
  const why = end !== 'suspended' && 'handBack' in end ? end.handBack : undefined
  return why === 'stopping' ? undefined : why
}

const OLD_NODE =
  'its queue is on a node of an earlier release, which cancels runs without their cleanup and without onCancelled. Upgrade that node, and then restart a worker'
const ONLY_ON_WORKERS =
  'maxInFlightPerKey counts only the runs that are on a worker, so any number of runs of one key can be open while they sleep or wait. Set maxOpenPerKey to limit the open runs, or set it to null if that is intended'
const NO_CLEANUP =
  "a run was cancelled, and its catch and finally blocks did not run. Pass cancellation: 'unwind' to workflow() if it must clean up"
