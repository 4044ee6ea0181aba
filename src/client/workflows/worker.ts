/** Consumes the queue of one workflow, and gives each delivery to an {@link Execution}. */
import { backOff, describeThrown, isTransientError } from '../../base/index.ts'
import { InvalidOptionError, workflowQueue } from '../../wire/browser.ts'
import { ClientClosedError, DeliveryEndedError } from '../errors.ts'
import type { ConsumeOptions, Consumer } from '../queue/consumer.ts'
import { JobMessage } from '../queue/job-message.ts'
import type { QueueOptions } from '../queue/management-api.ts'
import type { QueuedMessage } from '../queue/queued-message.ts'
import { type Ending, Execution, HISTORY_CHARACTERS_MAX } from './execution.ts'
import { History } from './history.ts'
import { Run, type RunClient, type RunDeps } from './run.ts'
import type { WorkflowOptions, WorkflowWorker } from './workflow-api.ts'

export interface WorkerClient extends RunClient {
  declareQueue(queue: string, options: QueueOptions): Promise<unknown>
  consume(
    queue: string,
    handle: (message: QueuedMessage) => unknown,
    options: ConsumeOptions,
  ): Consumer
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

export class Worker implements WorkflowWorker {
  readonly ready: Promise<void>
  readonly #deps: RunDeps & { readonly client: WorkerClient }
  readonly #define: Definition
  readonly #options: WorkflowOptions
  readonly #stopping = new AbortController()
  #consumer: Consumer | undefined
  readonly #running = new Map<string, Execution>()
  /** The suspended executions by the id of their run, oldest first. */
  readonly #kept = new Map<string, Execution>()

  constructor(
    deps: RunDeps & { client: WorkerClient },
    define: Definition,
    options: WorkflowOptions,
  ) {
    this.#deps = deps
    this.#define = define
    this.#options = options
    this.ready = this.#declare().finally(() => this.#consume())
    this.ready.catch((error: unknown) => {
      if (!(error instanceof ClientClosedError || this.#stopping.signal.aborted))
        this.#report(error)
    })
  }

  async stop(): Promise<void> {
    this.#stopping.abort()
    await this.#consumer?.stop()
    this.#kept.clear()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }

  async #declare(): Promise<void> {
    const { client, env, workflow } = this.#deps
    for (let failures = 1; ; failures++) {
      try {
        await client.declareQueue(workflowQueue(workflow), { ...QUEUE, ...this.#options.queue })
        return
      } catch (error) {
        if (!isTransientError(error, false)) throw error
        await backOff(env, failures, this.#stopping.signal)
      }
    }
  }

  /** A worker that may not declare the queue may still be allowed to consume it. */
  #consume(): void {
    if (this.#stopping.signal.aborted) return
    const { client, workflow } = this.#deps
    this.#consumer = client.consume(workflowQueue(workflow), (message) => this.#handle(message), {
      concurrency: this.#options.concurrency ?? CONCURRENCY,
      backoff: (attempt) => Math.min(REDELIVERY_SECONDS_MAX, 2 ** (attempt - 1)),
      onError: (error, message) => this.#report(error, message?.messageId),
    })
  }

  async #handle(message: QueuedMessage): Promise<unknown> {
    if (!(message instanceof JobMessage))
      throw new InvalidOptionError('this message is not a run; use workflows.start instead of send')
    let ending: Ending | 'suspended'
    try {
      ending = await this.#execute(message)
    } catch (error) {
      message.abort(error as Error)
      if (error instanceof DeliveryEndedError || message.isSettled) message.isWithdrawn = true
      throw error
    }
    if (ending === 'suspended') message.isSettled = true
    else if ('result' in ending) return ending.result
    else {
      // A replay would fail in the same way.
      message.isFailureFinal = true
      throw ending.error
    }
    return undefined
  }

  async #execute(message: JobMessage<unknown>): Promise<Ending | 'suspended'> {
    const { messageId: id } = message
    this.#supersede(id)
    const execution = await this.#executionOf(message)
    this.#supersede(id)
    this.#running.set(id, execution)
    try {
      const ending = await execution.proceed()
      if (ending === 'suspended' && this.#running.get(id) === execution) this.#keep(id, execution)
      return ending
    } catch (error) {
      execution.interrupt(error)
      throw error
    } finally {
      if (this.#running.get(id) === execution) this.#running.delete(id)
    }
  }

  async #executionOf(message: JobMessage<unknown>): Promise<Execution> {
    const kept = this.#kept.get(message.messageId)
    this.#kept.delete(message.messageId)
    if (kept !== undefined && (await kept.history.continueWith(message))) return kept
    const { env } = this.#deps
    const execution = new Execution(env, new History(env, message))
    await execution.history.load()
    execution.start(() => this.#define(new Run(this.#deps, execution), message.payload))
    return execution
  }

  /**
   * Ends an earlier delivery of a run that has come back to this worker. Attempts count from 1
   * after each suspension, so the queue could mistake its requests for those of the new delivery.
   */
  #supersede(id: string): void {
    const earlier = this.#running.get(id)
    if (earlier === undefined) return
    const error = new DeliveryEndedError(`run ${id} was delivered again`)
    earlier.history.message.isSettled = true
    earlier.interrupt(error)
    this.#running.delete(id)
  }

  #keep(id: string, execution: Execution): void {
    if (execution.history.size < KEPT_STEPS_MIN) return
    this.#kept.set(id, execution)
    let characters = 0
    for (const [other, { history }] of [...this.#kept].reverse()) {
      characters += history.characters
      if (characters > HISTORY_CHARACTERS_MAX) this.#kept.delete(other)
    }
    const [oldest] = this.#kept.keys()
    if (this.#kept.size > KEPT_RUNS_MAX) this.#kept.delete(oldest as string)
  }

  #report(error: unknown, runId?: string): void {
    const { env, workflow } = this.#deps
    const log = env.log.scope('client.api')
    if (this.#options.onError !== undefined) this.#options.onError(error, runId)
    else if (runId !== undefined) log.error(`workflow ${workflow} failed on run ${runId}`, error)
    else log.error(`workflow ${workflow}: ${describeThrown(error).message}`)
  }
}
