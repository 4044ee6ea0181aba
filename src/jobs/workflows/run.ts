/** The object that the function of a workflow or of a branch receives. It checks their calls. */

import { defined, type User } from '../../core/base/index.ts'
import type { CallTarget } from '../../core/client/call-frame.ts'
import { checkCallback, checkName, checkOptions } from '../../core/client/check-options.ts'
import {
  copyValue,
  InvalidOptionError,
  ownerOfJob,
  workflowQueue,
} from '../../core/wire/browser.ts'
import { MUST_EXIST } from '../client/jobs.ts'
import { problemText } from '../client/problem-texts.ts'
import { withRunTimeout } from '../client/queue-sender.ts'
import {
  type EventOrigin,
  eventOriginIn,
  firstIdOf,
  type StepKind,
  type Tags,
} from '../wire/browser.ts'
import { answerRequest } from './answer-request.ts'
import type { Branch } from './branches.ts'
import { checkStepOptions, checkWorkflowOptions } from './check-workflow-options.ts'
import { CodeStep } from './code-step.ts'
import type { EventOptions } from './event-api.ts'
import { eventStep } from './event-step.ts'
import type { Execution } from './execution.ts'
import { ChildJobStep } from './job-step.ts'
import { laneHeaders } from './lanes.ts'
import type { GateOptions } from './limit-gate.ts'
import { NextGeneration } from './next-generation.ts'
import { NEVER, type OpenStep, type StepInit } from './open-step.ts'
import { outerAttemptOf } from './outer-attempt.ts'
import { ResumableStep } from './resumable-step.ts'
import { readSleepTime } from './sleep-time.ts'
import { NowStep, SleepStep, UuidStep } from './time-steps.ts'
import { WaitStep } from './wait-step.ts'
import type {
  ChildOptions,
  Continuation,
  SleepTime,
  Step,
  StepJobOptions,
  StepLimits,
  StepOptions,
  WaitOptions,
} from './workflow-api.ts'

const NAME_CHARACTERS_MAX = 255

type Define = (branch: BranchRun) => unknown

/** What the objects of all branches of one execution share. */
export interface RunState {
  continuation?: NextGeneration
}

/** Implements `RunContext`. Its methods are properties, so that a workflow can take them out. */
export class BranchRun {
  readonly id: string
  readonly user: User | undefined
  readonly #execution: Execution
  readonly #branch: Branch
  readonly #state: RunState

  constructor(execution: Execution, branch: Branch, state: RunState) {
    this.#execution = execution
    this.#branch = branch
    this.#state = state
    this.id = firstIdOf(execution.store.message)
    this.user = ownerOfJob(this.id)
  }

  get currentId(): string {
    return this.#execution.store.message.messageId
  }

  get tags(): Tags | undefined {
    return this.#execution.store.message.tags
  }

  get scheduledFor(): Date | undefined {
    const { due_at: dueAt, schedule } = this.#execution.store.message.headers
    return schedule === undefined || dueAt === undefined ? undefined : new Date(dueAt)
  }

  get event(): EventOrigin | undefined {
    const origin = eventOriginIn(this.#execution.store.message.headers)
    return origin && { name: origin.name, id: origin.id }
  }

  get isCancelled(): boolean {
    return this.#branch.cancellation !== undefined
  }

  readonly step = (
    name: string,
    work: (step: Step) => unknown,
    options: StepOptions<StepLimits> = {},
  ) => {
    checkCallback('the second argument of step', work)
    if (typeof options === 'object' && options !== null && 'checkpoint' in options) {
      const { checkpoint, ...others } = options
      checkStepOptions(others)
      const all = this.#withDefaults(others)
      return this.#begin(name, 'step', (init) => new ResumableStep(init, work, all, checkpoint))
    }
    checkStepOptions(options)
    return this.#begin(
      name,
      'step',
      (init) => new CodeStep(init, work, this.#withDefaults(options)),
    )
  }

  readonly call = (name: string, fun: string, ...args: unknown[]) =>
    this.callWith({}, name, fun, ...args)

  readonly callWith = (
    given: StepOptions<StepLimits> & CallTarget,
    name: string,
    fun: string,
    ...args: unknown[]
  ) => {
    const { abortGraceMs, limit, retries, retryDelayMs, timeoutMs, ...target } = given
    const own = { abortGraceMs, limit, retries, retryDelayMs, timeoutMs }
    checkName('the function of a step, which follows the name of the step,', fun)
    checkStepOptions(own)
    checkOptions('call', target)
    const options = this.#withDefaults(own)
    const { client } = this.#execution.deps
    const [keptTarget, keptArgs] = copyValue([target, args] as const)
    const call = ({ signal }: Step) =>
      client.callFunction({ signal, ...keptTarget, timeoutMs: options.timeoutMs }, fun, ...keptArgs)
    return this.#begin(name, 'call', (init) =>
      Object.assign(new CodeStep(init, call, options), { work: fun }),
    )
  }

  readonly sleep = (name: string, time: SleepTime) => {
    const until = readSleepTime(time)
    return this.#begin(name, 'sleep', (init) => new SleepStep(init, until))
  }

  readonly waitFor = (signals: string | readonly string[], options: WaitOptions = {}) => {
    const names = Array.isArray(signals) && signals.length > 0 ? signals : [signals]
    for (const name of names) checkSignalName(name)
    checkWorkflowOptions('waitFor', options)
    const { step = names.join(' or '), timeoutMs = NEVER } = options
    const { deps, unheard, waits } = this.#execution
    for (const name of names) deps.triggerWatch?.awaits(name)
    if (!this.#branch.isClosed && haltsForSignals(this.#execution, step, names))
      return new Promise(() => {})
    const wait = { signals, timeoutMs, waits }
    const promise = this.#begin(step, 'wait', (init) => new WaitStep(init, wait))
    return unheard.watch(String(step).toWellFormed(), promise)
  }

  readonly answer = (...given: Parameters<typeof answerRequest>[2]) =>
    answerRequest(this.#execution, (...step) => this.#begin(...step), given)

  readonly job = (name: string, queue: string, payload: unknown, given: StepJobOptions = {}) => {
    checkName('the queue of a step, which follows the name of the step,', queue)
    checkWorkflowOptions('job', given)
    const { detached: isDetached = false, ...others } = given
    const options = { ...others, messageId: undefined }
    const job = { queue, payload, options, isDetached, isChild: false }
    return this.#begin(name, 'job', (init) => new ChildJobStep(init, job))
  }

  readonly child = (name: string, workflow: string, payload: unknown, given: ChildOptions = {}) => {
    checkName('the workflow of a child, which follows the name of the step,', workflow)
    checkWorkflowOptions('child', given)
    const { detached: isDetached = false, id: messageId, ...others } = given
    const headers = { ...others.headers, ...laneHeaders(this.#execution.store) }
    const options = { ...withRunTimeout(others), headers, messageId, [MUST_EXIST]: true }
    const job = { queue: workflowQueue(workflow), payload, options, isDetached, isChild: true }
    return this.#begin(name, 'job', (init) => new ChildJobStep(init, job))
  }

  readonly sendEvent = (name: string, event: string, data: unknown, options: EventOptions = {}) => {
    checkName('the event of a step, which follows the name of the step,', event)
    checkWorkflowOptions('sendEvent', options)
    const kept = copyValue({ ...options, name: event, data })
    return this.#begin(name, 'step', (init) => eventStep(init, kept))
  }

  readonly race = (branches: Readonly<Record<string, Define>>) => {
    const defines = Array.isArray(branches) ? [] : Object.entries(branches ?? {})
    if (defines.length === 0)
      throw new InvalidOptionError(problemText('race needs an object of functions'))
    for (const [name, define] of defines) checkCallback(`branch '${name}' of race`, define)
    return this.#beginGroup(defines, false)
  }

  readonly shield = (define: Define) => {
    checkCallback('the argument of shield', define)
    if (define.length === 0) this.#execution.deps.adviseOnce('shield ignores its argument')
    return this.#beginGroup([['shield', define]], true)
  }

  readonly now = (name: string) => this.#begin(name, 'step', (init) => new NowStep(init))

  readonly uuid = (name: string) => this.#begin(name, 'step', (init) => new UuidStep(init))

  readonly patched = (change: string): boolean => {
    checkName('the name of a change', change)
    return this.#execution.patched(change.toWellFormed())
  }

  readonly continueAsNew = (input: unknown): Continuation => {
    if (this.#state.continuation !== undefined) this.#execution.halt(UNRETURNED)
    this.#state.continuation = new NextGeneration(input)
    return this.#state.continuation
  }

  readonly reportProgress = (progress: unknown): void => {
    const { isReplaying, store } = this.#execution
    if (!isReplaying) store.message.reportProgress(progress)
  }

  #begin(name: string, kind: StepKind, create: (init: StepInit) => OpenStep): Promise<unknown> {
    const host = this.#execution
    const outer = outerAttemptOf(host)
    const begin = () => {
      if (typeof name === 'string' && name !== '' && name.length <= NAME_CHARACTERS_MAX)
        return host.begin(create({ host, branch: this.#branch, name, kind, outer }))
      host.halt(problemText('step needs a name', NAME_CHARACTERS_MAX))
      return new Promise(() => {})
    }
    return outer?.guard(begin) ?? begin()
  }

  #beginGroup(given: readonly (readonly [string, Define])[], isShield: boolean): Promise<unknown> {
    const defines = given.map(
      ([name, define]) =>
        [
          name,
          (branch: Branch) => define(new BranchRun(this.#execution, branch, this.#state)),
        ] as const,
    )
    const outer = outerAttemptOf(this.#execution)
    const init = { parent: this.#branch, inside: outer?.step.name, defines, isShield }
    const begin = () => this.#execution.beginGroup(init)
    return outer?.guard(begin) ?? begin()
  }

  #withDefaults(given: StepOptions<StepLimits>): StepOptions<StepLimits> & GateOptions {
    // A cleanup must not wait for a provider that it may not even call. If it does call it, it is
    // told to wait by itself.
    const skipsPause = given.limit === undefined && this.#branch.isCleaningUp
    return { ...this.#execution.deps.stepOptions, ...defined(given), skipsPause }
  }
}

export const UNRETURNED = problemText('continueAsNew is not returned')

/**
 * A sender refuses a signal that the contract lacks, so a wait for only such signals is a mistake.
 * A wait or a signal that the run has already stored is left as it is, and so is a wait in an
 * attempt that has been aborted.
 */
function haltsForSignals(execution: Execution, step: string, names: readonly string[]): boolean {
  const { client, workflow } = execution.deps
  const { history } = execution.store
  if (history.lastRecord(step) !== undefined) return false
  if (outerAttemptOf(execution)?.running.signal.aborted) return false
  const problems = names.map((name) => client.checks?.signalProblem(workflow, name))
  if (!problems.every(Boolean) || names.some((name) => history.unusedSignal(name))) return false
  execution.halt(problems.join('; '))
  return true
}

/**
 * @throws {InvalidOptionError} If no signal can have this name, so that the wait would never end.
 */
function checkSignalName(name: string): void {
  checkName('the name of a signal', name)
  if (name.length > NAME_CHARACTERS_MAX)
    throw new InvalidOptionError(
      problemText('name of a signal is too long', name.length, NAME_CHARACTERS_MAX),
    )
}
