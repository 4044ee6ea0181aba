/** The kinds of step. Each says how it gets from one stored record to the next. */
import { backoffMs, defined, describeThrown, type Env, type User } from '../../base/index.ts'
import {
  encodeJson,
  InvalidOptionError,
  JOB_RELAY_HEADER,
  JOB_RELAY_PREFIX,
  JOB_RESULT_CHARACTERS_MAX,
  type JobReport,
  ownerOfJob,
  RawJson,
  SchemaError,
  type StepRecord,
  workflowQueue,
} from '../../wire/browser.ts'
import type { CallOptions } from '../api.ts'
import type { CallTarget } from '../call-frame.ts'
import { checkCallback, checkName, checkOptions } from '../check-options.ts'
import type { ContractChecks } from '../contract/checks.ts'
import type { Job, SubmitOptions } from '../queue/job-api.ts'
import { jobErrorOf } from '../queue/job-errors.ts'
import { refusedSend } from '../queue/refused-send.ts'
import { runHandler } from '../queue/run-handler.ts'
import type { Advance, Execution, StepChange } from './execution.ts'
import type { History } from './history.ts'
import type { Step, StepJobOptions, StepOptions, WaitOptions } from './workflow-api.ts'
import { WorkflowDefinitionError } from './workflow-errors.ts'

/** What steps need of their client. */
export interface RunClient {
  readonly checks: ContractChecks | undefined
  callFunction(options: CallOptions, fun: string, ...args: unknown[]): Promise<unknown>
  submit(queue: string, payload: unknown, options: SubmitOptions): Promise<Job>
}

export interface RunDeps {
  readonly env: Env
  readonly client: RunClient
  readonly workflow: string
  readonly defaults: StepOptions | undefined
}

const RETRIES = 3
const RETRY_DELAYS = { initialMs: 1_000, maxMs: 300_000 }
const ERROR_CHARACTERS_MAX = 1_000
const NEVER = Number.POSITIVE_INFINITY

/** Implements `WorkflowRun`. Its methods are properties, so that a workflow can take them out. */
export class Run {
  readonly id: string
  readonly user: User | undefined
  readonly #deps: RunDeps
  readonly #queue: string
  readonly #execution: Execution
  readonly #history: History

  constructor(deps: RunDeps, execution: Execution) {
    this.#deps = deps
    this.#queue = workflowQueue(deps.workflow)
    this.#execution = execution
    this.#history = execution.history
    this.id = execution.history.message.messageId
    this.user = ownerOfJob(this.id)
  }

  readonly step = (name: string, work: (step: Step) => unknown, options: StepOptions = {}) => {
    checkCallback('the second argument of step', work)
    checkOptions('step', options)
    return this.#attempted(name, 'step', work, options)
  }

  readonly call = (name: string, fun: string, ...args: unknown[]) =>
    this.callWith({}, name, fun, ...args)

  readonly callWith = (
    given: StepOptions & CallTarget,
    name: string,
    fun: string,
    ...args: unknown[]
  ) => {
    const { retries, retryDelayMs, timeoutMs = this.#deps.defaults?.timeoutMs, ...target } = given
    checkName('the function of a step, which follows the name of the step,', fun)
    checkOptions('step', { retries, retryDelayMs, timeoutMs })
    checkOptions('call', target)
    const call = () => this.#deps.client.callFunction({ ...target, timeoutMs }, fun, ...args)
    return this.#attempted(name, 'call', call, { retries, retryDelayMs, timeoutMs })
  }

  readonly sleep = (name: string, until: number | Date) => {
    if (!Number.isFinite(until instanceof Date ? until.getTime() : until))
      throw new InvalidOptionError(
        `sleep takes a name and then milliseconds or a Date, as in sleep('pause', 5000), got ${String(until)}`,
      )
    const advance: Advance = (waiting) => {
      const now = this.#history.now()
      if (waiting === undefined) {
        const wake_at = until instanceof Date ? until.getTime() / 1000 : now + until / 1000
        return { state: 'waiting', started_at: now, wake_at }
      }
      const { started_at, wake_at: pauseUntil = 0 } = waiting
      return now < pauseUntil ? { pauseUntil } : { state: 'completed', started_at }
    }
    return this.#execution.step<void>(name, 'sleep', advance, () => {})
  }

  /**
   * The stored record decides between a signal and the timeout. A signal wins if it arrived by the
   * deadline, however late a worker looks. A later one is kept for the next wait.
   */
  readonly waitFor = (signal: string, options: WaitOptions = {}) => {
    checkName('the name of a signal', signal)
    checkOptions('waitFor', options)
    const { step = signal, timeoutMs = NEVER } = options
    const history = this.#history
    const advance: Advance = async (waiting) => {
      const { started_at = history.now(), wake_at: deadline = NEVER } = waiting ?? {}
      const { readAt } = history
      const place = await this.#takeValidSignal(signal, deadline)
      if (place !== undefined) return { state: 'completed', started_at, signal: place }
      if (waiting === undefined) {
        const wake_at = timeoutMs === NEVER ? undefined : started_at + timeoutMs / 1000
        return { state: 'waiting', started_at, wake_at }
      }
      if (readAt >= deadline) return { state: 'timed_out', started_at }
      return this.#pauseForSignal(signal, deadline)
    }
    return this.#execution.step(step, 'wait', advance, ({ signal: place }) =>
      place === undefined ? undefined : this.#readSignal(signal, place),
    )
  }

  /**
   * The ids are stored before the job is submitted, so that a replay cannot submit a second one.
   */
  readonly job = (name: string, queue: string, payload: unknown, options: StepJobOptions = {}) => {
    checkName('the queue of a step, which follows the name of the step,', queue)
    checkOptions('submit', options)
    const history = this.#history
    const advance: Advance = (waiting) => {
      if (waiting === undefined) {
        const id = this.#deps.env.random.ulid()
        const job = { queue_name: queue, job_id: id }
        return { state: 'waiting', started_at: history.now(), job, relay: JOB_RELAY_PREFIX + id }
      }
      const { job, relay, started_at } = waiting as SubmittingRecord
      const signal = history.takeSignal(relay)
      if (signal === undefined)
        return waiting.is_submitted === true
          ? this.#pauseForSignal(relay, NEVER)
          : this.#submit(waiting as SubmittingRecord, payload, options)
      const report = { ...(history.signalValue(signal) as JobReport), job_id: job.job_id }
      if (report.state === 'completed') return { state: 'completed', started_at, job, signal }
      const error = storedError(jobErrorOf(job.queue_name, report))
      return { state: 'failed', started_at, job, signal, error }
    }
    return this.#execution.step(name, 'job', advance, ({ job, signal = 0 }) => {
      const { result } = history.signalValue(signal) as JobReport<unknown>
      return this.#decoded(job?.queue_name ?? queue, result)
    })
  }

  readonly reportProgress = (progress: unknown): void => {
    if (!this.#execution.isReplaying) this.#history.message.reportProgress(progress)
  }

  #attempted(
    name: string,
    kind: 'call' | 'step',
    work: (step: Step) => unknown,
    given: StepOptions,
  ) {
    const options = { ...this.#deps.defaults, ...defined(given) }
    const advance: Advance = async (waiting) => {
      const started_at = this.#history.now()
      const { attempt: failures = 0, wake_at: pauseUntil = 0 } = waiting ?? {}
      if (started_at < pauseUntil) return { pauseUntil }
      const attempt = failures + 1
      let value: unknown
      try {
        value = await this.#attempt(name, attempt, work, options.timeoutMs)
      } catch (error) {
        const delayMs = this.#retryDelayMs(name, options, attempt, error)
        const failure = { started_at, attempt, error: storedError(error) }
        if (delayMs === false) return { ...failure, state: 'failed' }
        return { ...failure, state: 'waiting', wake_at: this.#history.now() + delayMs / 1000 }
      }
      return { state: 'completed', started_at, attempt, result: this.#encoded(name, value) }
    }
    return this.#execution.step(name, kind, advance, ({ result }) =>
      this.#decoded(this.#queue, result),
    )
  }

  #attempt(name: string, attempt: number, work: (step: Step) => unknown, timeoutMs?: number) {
    const { env, workflow } = this.#deps
    const { message } = this.#history
    let timeout: AbortController | undefined
    let signal: AbortSignal | undefined
    const step: Step = {
      idempotencyKey: `${workflow}/${this.id}/${name}`,
      attempt,
      // Watching for a cancellation costs a request, so it begins only if the step asks for it.
      get signal() {
        timeout ??= new AbortController()
        signal ??= AbortSignal.any([message.signal, timeout.signal])
        return signal
      },
    }
    function onGiveUp(error: Error): void {
      timeout ??= new AbortController()
      timeout.abort(error)
    }
    return runHandler(env, { timeoutMs, handle: () => work(step), onGiveUp })
  }

  #retryDelayMs(
    name: string,
    options: StepOptions,
    attempt: number,
    error: unknown,
  ): number | false {
    const { retries = RETRIES, retryDelayMs: delay } = options
    if (attempt > retries) return false
    if (typeof delay !== 'function')
      return delay ?? backoffMs(RETRY_DELAYS, attempt, this.#deps.env.random.next())
    const ms = delay(attempt, error)
    if (ms === false || Number.isFinite(ms)) return ms
    throw new WorkflowDefinitionError(
      `retryDelayMs of step '${name}' returned ${String(ms)}: return milliseconds or false`,
    )
  }

  /** @throws {WorkflowDefinitionError} If the value cannot be stored. */
  #encoded(name: string, value: unknown): RawJson | undefined {
    if (value === undefined) return undefined
    let text: string
    try {
      text = encodeJson(this.#deps.client.checks?.encodeFor(this.#queue, value) ?? value)
    } catch (cause) {
      const problem = `the result of step '${name}' cannot be stored (${describeThrown(cause).message}): return plain data`
      throw new WorkflowDefinitionError(problem, { cause })
    }
    if (text.length <= JOB_RESULT_CHARACTERS_MAX) return new RawJson(text)
    throw new WorkflowDefinitionError(
      `the result of step '${name}' has ${text.length} characters as JSON, and may have ${JOB_RESULT_CHARACTERS_MAX}: return a reference to the data instead`,
    )
  }

  #decoded(queue: string, json: unknown): unknown {
    const { checks } = this.#deps.client
    return checks === undefined ? json : checks.decodeFor(queue, json)
  }

  /** A signal may have been read while the step was being checked or stored. */
  #pauseForSignal(name: string, until: number) {
    return { pauseUntil: this.#history.hasSignal(name, until) ? 0 : until, wantsSignal: true }
  }

  /** Skips signals that the contract refuses. Only a sender without the contract can send them. */
  async #takeValidSignal(name: string, until: number): Promise<number | undefined> {
    for (;;) {
      const place = this.#history.takeSignal(name, until)
      try {
        if (place !== undefined) await this.#readSignal(name, place)
        return place
      } catch (error) {
        if (!(error instanceof SchemaError)) throw error
        this.#deps.env.log.scope('client.api').warn(`run ${this.id} skips a ${error.message}`)
      }
    }
  }

  #readSignal(name: string, place: number): unknown {
    const { checks } = this.#deps.client
    const json = this.#history.signalValue(place)
    return checks === undefined ? json : checks.readSignal(this.#deps.workflow, name, json)
  }

  /** Submits the job, and a relay that turns its outcome into a signal. Both can be repeated. */
  async #submit(
    record: SubmittingRecord,
    payload: unknown,
    options: StepJobOptions,
  ): Promise<StepChange> {
    const { job: planned, name, relay, started_at } = record
    const { queue_name } = planned
    const { id } = await this.#deps.client
      .submit(queue_name, payload, { ...options, messageId: planned.job_id })
      .catch((cause: unknown) => {
        if (!(cause instanceof SchemaError)) throw cause
        const problem = `step '${name}' cannot submit its job (${cause.message}): correct the payload`
        throw new WorkflowDefinitionError(problem, { cause })
      })
    const job = { queue_name, job_id: id }
    const answer = await this.#history.message.ask('queue_job_submit', {
      job_id: relay,
      payload: null,
      options: { headers: { [JOB_RELAY_HEADER]: this.id } },
      after: [job],
      on_dependency_failure: 'run',
    })
    const { error_message: refusal } = answer as { readonly error_message: string | null }
    if (refusal !== null) throw refusedSend(refusal)
    return { state: 'waiting', started_at, job, relay, is_submitted: true }
  }
}

interface SubmittingRecord extends StepRecord {
  readonly job: NonNullable<StepRecord['job']>
  readonly relay: string
}

function storedError(thrown: unknown): NonNullable<StepRecord['error']> {
  const { message, name } = describeThrown(thrown)
  const code = (thrown as { readonly code?: unknown } | null | undefined)?.code
  const error = { name, message: message.slice(0, ERROR_CHARACTERS_MAX) }
  return typeof code === 'string' ? { ...error, code } : error
}
