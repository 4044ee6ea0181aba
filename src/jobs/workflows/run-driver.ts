/** Gives each delivery of one worker to an {@link Execution}, and stores how it has ended. */

import { currentScope, hiddenField, onceResolved } from '../../core/base/index.ts'
import { DeliveryEndedError } from '../../core/client/errors.ts'
import { copyValue, InvalidOptionError, SchemaError } from '../../core/wire/browser.ts'
import type { HandlerScope } from '../client/handler-reports.ts'
import type { AroundEnded } from '../client/hooks/work-hooks.ts'
import type { FailedJob } from '../client/job-api.ts'
import { JobMessage } from '../client/job-message.ts'
import { problemText } from '../client/problem-texts.ts'
import { HandledMessage, type QueuedMessage } from '../client/queued-message.ts'
import { RunTrace } from '../client/run-traces.ts'
import { conclude } from './conclusion.ts'
import { deliveryScopes } from './delivery-scopes.ts'
import { dependenceOf } from './dry-run.ts'
import { handleEndedRun } from './ended-runs.ts'
import type { Execution, Verdict } from './execution.ts'
import type { HandBack } from './execution-state.ts'
import { HISTORY_CHARACTERS_MAX } from './history.ts'
import { listeningOf } from './look-ahead.ts'
import type { Misfit } from './misfit.ts'
import { NextGeneration } from './next-generation.ts'
import type { RunDeps } from './open-step.ts'
import type { Reading } from './patch-answers.ts'
import type { PoisonRunDetector } from './poison-run-detector.ts'
import { BranchRun, type RunState, UNRETURNED } from './run.ts'
import { attributesOfRun } from './run-attributes.ts'
import { inputOf } from './run-input.ts'
import { RunStore } from './run-store.ts'
import { RunningStepAttempts } from './running-attempts.ts'
import type { Question } from './unheard-signals.ts'
import type { WorkflowOptions } from './workflow-api.ts'
import { WorkflowCrashError, WorkflowDefinitionError } from './workflow-errors.ts'

export interface DriverDeps
  extends Pick<
    RunDeps,
    'adviseOnce' | 'client' | 'env' | 'rejectionLease' | 'report' | 'triggerWatch' | 'workflow'
  > {
  readonly poisonRuns: PoisonRunDetector
  /** A replay has its own kind of execution. */
  createExecution(deps: RunDeps, store: RunStore, reading: Reading): Execution
}

export type Definition = (run: BranchRun, input: unknown) => unknown

/**
 * A suspended run with this many steps stays in memory, and continues without a replay if it comes
 * back to this worker. Otherwise a run that sleeps after each step would take quadratic time.
 */
const KEPT_STEPS_MIN = 32
const KEPT_RUNS_MAX = 100
/** Another delivery would end with the same error. */
const FINAL_ERRORS = [SchemaError, WorkflowCrashError, WorkflowDefinitionError]

/** Maps an execution to the list of its latest delivery, which identifies that delivery. */
const usedBy = /* @__PURE__ */ hiddenField<Execution, readonly Execution[]>()

export class RunDriver {
  readonly #deps: RunDeps & DriverDeps
  readonly #define: Definition
  readonly #options: WorkflowOptions
  /** The suspended executions by the id of their run, oldest first. */
  readonly #kept = new Map<string, Execution>()

  constructor(deps: DriverDeps, define: Definition, options: WorkflowOptions) {
    this.#deps = {
      ...deps,
      stepOptions: options.steps,
      attempts: new RunningStepAttempts(deps.env.timers),
      knownChanges: new Set(),
      missedInside: new Set(),
    }
    this.#define = define
    this.#options = options
  }

  /** Call it when no delivery is being handled any more. */
  close(): void {
    for (const id of this.#kept.keys()) this.#drop(id)
  }

  handleEnded(job: FailedJob, around: AroundEnded | undefined): Promise<void> {
    const ask = (fun: string, kwargs: Readonly<Record<string, unknown>>) =>
      this.#deps.client.callWith({ kwargs }, fun)
    return handleEndedRun(this.#deps, this.#options, ask, job, around)
  }

  async handle(message: QueuedMessage): Promise<unknown> {
    if (!(message instanceof JobMessage))
      throw new InvalidOptionError(problemText('message is not a run'))
    deliveryScopes.set(message, currentScope())
    let verdict: Verdict
    try {
      verdict = await this.#executeAndDrop(message)
    } catch (error) {
      if (error instanceof DeliveryEndedError) message.seal('withdrawn')
      if (FINAL_ERRORS.some((kind) => error instanceof kind)) message.seal('hopeless')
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
    const status = verdict === 'suspended' ? verdict : 'cancelled'
    HandledMessage.hooksOf(message)?.end({ status })
    return undefined
  }

  /** However a delivery ends, the functions that it has run go on only if they are kept. */
  async #executeAndDrop(message: JobMessage<unknown>): Promise<Verdict> {
    const used: Execution[] = []
    try {
      return await this.#execute(message, used)
    } finally {
      const kept = this.#kept.get(message.messageId)
      // The next delivery may have taken it already.
      for (const one of used) if (one !== kept && usedBy.get(one) === used) one.rejections.cutOff()
    }
  }

  #use(execution: Execution, used: Execution[]): Execution {
    used.push(execution)
    usedBy.set(execution, used)
    return execution
  }

  async #execute(message: JobMessage<unknown>, used: Execution[]): Promise<Verdict> {
    const { messageId: id } = message
    const hooked = HandledMessage.hooksOf(message)
    // A kept function would go on in the async context of an earlier call of the hooks.
    if (hooked) this.#drop(id)
    const candidate = this.#kept.get(id)
    this.#kept.delete(id)
    if (candidate !== undefined) this.#use(candidate, used)
    const kept = (await candidate?.store.continueWith(message)) ? candidate : undefined
    const store = kept?.store ?? (await this.#load(message))
    const { cancelRequest, length } = store.history
    // The node may cancel a run without records at any moment, which would cut a cleanup short.
    // The node's own note of a cancellation does not count.
    if (cancelRequest !== undefined && length === (store.history.note('cancellation') ? 1 : 0)) {
      await store.endAsCancelled(cancelRequest.reason)
      return { cancelled: cancelRequest.reason }
    }
    const execute = async (): Promise<Verdict> => {
      const execution = kept ?? this.#use(await this.#start(store, { is: 'first' }), used)
      const end = await execution.proceed()
      if (end === 'suspended') this.#keep(id, execution)
      const misfit = misfitIn(end)
      if (misfit === undefined || misfit.kind === 'blind') return this.#finish(execution, end)
      return this.#reread(execution, misfit, used)
    }
    const trace = RunTrace.of(message)
    const run = () => {
      if (trace?.key !== undefined) hooked?.moveToTrace(trace.key)
      return this.#deps.poisonRuns.run(store, () =>
        hooked ? hooked.execute({ isReplay: store.history.size > 0 }, execute) : execute(),
      )
    }
    return trace === undefined ? run() : trace.enter(store.history.start?.generation, run)
  }

  /** Replays the run with other answers of `patched`, and hands it back if none of them fits. */
  async #reread(first: Execution, misfit: Misfit, used: Execution[]): Promise<Verdict> {
    const last: Reading[] = misfit.kind === 'reading' ? [{ is: 'final' }] : []
    let execution = first
    for (const reading of [...first.alternativePatchAnswers(), ...last]) {
      execution = await this.#start(await this.#load(first.store.message), reading)
      const end = await this.#use(execution, used).proceed()
      if (reading.is === 'final' || misfitIn(end) === undefined) return this.#finish(execution, end)
    }
    return this.#finish(execution, { handBack: misfit })
  }

  async #finish(execution: Execution, end: Verdict | HandBack): Promise<Verdict> {
    if (end === 'suspended') return end
    const { store } = execution
    describeRun(this.#deps, store, end)
    if (!('handBack' in end)) return conclude(execution, end)
    await handBack(this.#deps, store, end)
    HandledMessage.hooksOf(store.message)?.end({ status: 'interrupted' })
    return 'suspended'
  }

  async #load(message: JobMessage<unknown>): Promise<RunStore> {
    const store = new RunStore(this.#deps.env, message, this.#deps.client.release)
    await store.load()
    return store
  }

  async #start(store: RunStore, reading: Reading): Promise<Execution> {
    const input = await inputOf(this.#deps, store)
    const execution = this.#deps.createExecution(this.#deps, store, reading)
    const startDry = async (dry: Execution) => this.#call(dry, await inputOf(this.#deps, dry.store))
    const check = (question: Question) => dependenceOf(question, execution, startDry)
    const listening: Execution['listeningOf'] = (wait, signal) =>
      listeningOf(wait, signal, execution, startDry)
    execution.dependenceOf = check
    execution.listeningOf = listening
    this.#call(execution, input)
    return execution
  }

  #call(execution: Execution, input: unknown): void {
    const state: RunState = {}
    execution.start(async () => {
      const returned = this.#define(new BranchRun(execution, execution.root, state), input)
      const result = await onceResolved(returned, (value) =>
        value instanceof NextGeneration ? value : copyValue(value),
      )
      if (state.continuation !== undefined && result !== state.continuation)
        execution.halt(UNRETURNED)
      return result
    })
  }

  #keep(id: string, execution: Execution): void {
    const { history, message } = execution.store
    if (history.size < KEPT_STEPS_MIN || HandledMessage.hooksOf(message)) return
    this.#kept.set(id, execution)
    let characters = 0
    for (const [other, { store }] of [...this.#kept].reverse()) {
      characters += store.history.characters
      if (characters > HISTORY_CHARACTERS_MAX) this.#drop(other)
    }
    const [oldest] = this.#kept.keys()
    if (this.#kept.size > KEPT_RUNS_MAX) this.#drop(oldest as string)
  }

  #drop(id: string): void {
    this.#kept.get(id)?.rejections.cutOff()
    this.#kept.delete(id)
  }
}

function describeRun({ client }: RunDeps, store: RunStore, end: Verdict | HandBack): void {
  const scope = deliveryScopes.get(store.message) as HandlerScope | undefined
  if (scope === undefined || end === 'suspended') return
  const hasEnded = 'error' in end || ('result' in end && !(end.result instanceof NextGeneration))
  const describe = () => attributesOfRun(store, client.release, scope)
  if (hasEnded) scope.describeRun = describe
}

function misfitIn(end: Verdict | HandBack): Misfit | undefined {
  const why = end !== 'suspended' && 'handBack' in end ? end.handBack : undefined
  return why === 'stopping' ? undefined : why
}

/**
 * Any worker may get the run next, so it comes back often while both versions are likely to run.
 */
const PAUSE_SECONDS = { min: 0.05, max: 30 }
/** The pause is this share of the time for which the run has been waiting. */
const PAUSE_SHARE = 0.25

/**
 * Leaves a run to another worker. The run is suspended for a moment, so this uses none of its
 * deliveries, and the next one does not count as following a crash.
 */
async function handBack(
  deps: RunDeps,
  store: RunStore,
  { handBack: why }: HandBack,
): Promise<void> {
  if (why === 'stopping') {
    store.note('interrupted')
    return store.handBack(0)
  }
  const { change, kind, reason } = why
  const since = store.history.handedBackAt ?? store.note('unfit').record.at
  if (kind === 'certain')
    deps.adviseOnce('code does not fit', { run: store.message.messageId, change, reason })
  const { max, min } = PAUSE_SECONDS
  const longest = Math.min(max, Math.max(min, PAUSE_SHARE * (store.now() - since)))
  const wakeAt = store.now() + longest * (1 - deps.env.random.next() / 4)
  await store.handBack(wakeAt, { kind: 'code', names: [change], since, signals: [] })
}
