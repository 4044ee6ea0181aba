/**
 * A queue consumer. It receives messages, passes them to a handler, and acknowledges each one when
 * the handler returns. If the handler throws, the message goes back to the queue.
 *
 * A message is handled at least once. It is redelivered if the handler threw, if the
 * acknowledgement was lost, or if the queue's node heard nothing from the client within the
 * message's visibility timeout. The client keeps extending that timeout while the handler runs.
 */

import { backoffMs, contained, isThenable, withTimeLimit } from '../../core/base/index.ts'
import { checksOwnPayload } from '../../core/client/contract/own-payload.ts'
import { ClientClosedError } from '../../core/client/errors.ts'
import { isNonRetryable } from '../../core/client/non-retryable.ts'
import { workflowOfQueue } from '../../core/wire/browser.ts'
import { type DependencyOutcome, JOB_HEADER } from '../wire/browser.ts'
import type { ConsumeOptions, Consumer } from './consumer-api.ts'
import { ConsumerCalls, type ConsumerDeps, isConnectionError } from './consumer-calls.ts'
import { FailureHandler } from './failure-handler.ts'
import type { AroundEnded, HookedConsumer } from './hooks/work-hooks.ts'
import type { FailedJob } from './job-api.ts'
import { JobFollowers } from './job-followers.ts'
import { JobMessage } from './job-message.ts'
import { OutputPublisher } from './output/output-publisher.ts'
import { HandledMessage, type MessageFields, type QueuedMessage } from './queued-message.ts'
import { type HandlerEnv, needsWatching, runHandler } from './run-handler.ts'
import { Settler } from './settler.ts'
import { countedFailures, isStorageFailure } from './storage-failures.ts'
import {
  createWorkExtender,
  type DeliveryClaim,
  type Work,
  type WorkExtender,
} from './work-extender.ts'
import { WorkReports } from './work-reports.ts'

interface TakenMessage {
  readonly message_id: string
  readonly topic: string
  readonly payload: unknown
  readonly options?: {
    readonly headers?: Readonly<Record<string, string>>
    readonly visibility_timeout_seconds?: number
    readonly max_retries?: number
    readonly priority?: number
    readonly order_key?: string
    readonly fair_key?: string
  }
  readonly attempt: number
  readonly deliveries_max?: number
  readonly token?: string
  readonly created_at: number
}

/** How long the node holds a receive request open while the queue is empty (long poll). */
const WAIT_SECONDS = 20
/**
 * The same while handlers run. A Python node answers the requests of a connection one after the
 * other, so their acknowledgements and extensions wait behind the long poll.
 */
const BUSY_WAIT_SECONDS = 1
/** How long a stopping consumer waits for the node to end its open request for messages. */
const CANCEL_TIMEOUT_MS = 2_000
const PAUSE = { initialMs: 250, maxMs: 30_000 }
/**
 * How many messages may be waiting for the queue to confirm their acknowledgement, in addition to
 * the consumer's concurrency.
 */
const UNANSWERED_MAX = 1_000
/** The visibility timeout assumed for a message that does not specify one. */
const VISIBILITY_SECONDS = 30

export class QueueConsumer<T> implements Consumer {
  readonly queue: string
  readonly #deps: ConsumerDeps
  readonly #handle: (message: QueuedMessage<T>) => unknown
  readonly #options: ConsumeOptions
  readonly #concurrency: number
  readonly #calls: ConsumerCalls
  readonly #settler: Settler<T>
  readonly #reports: WorkReports
  readonly #publisher: OutputPublisher
  readonly #extender: WorkExtender
  readonly #forHooks: HookedConsumer
  readonly #stopped = Promise.withResolvers<void>()
  /** Watches running jobs to detect their cancellation. It is created for the first job. */
  #followers: JobFollowers | undefined
  readonly #failures: FailureHandler | undefined
  #isStopping = false
  /** The open request for messages. It resolves when its messages have been passed on. */
  #receiving: Promise<void> | undefined
  /** Set while a stopping consumer waits for that request to end. */
  #cancelling: Promise<void> | undefined
  /** Each function ends one wait of {@link #outwait}. */
  readonly #outwaiting = new Set<() => void>()
  /** The number of messages that are being handled. */
  #running = 0
  /**
   * The number of messages that were received and whose outcome the queue has not yet confirmed.
   */
  #open = 0
  /** Ends the current backoff pause, or the current wait for a free slot. */
  #wake: () => void = () => {}

  constructor(
    deps: ConsumerDeps,
    queue: string,
    handle: (message: QueuedMessage<T>) => unknown,
    options: ConsumeOptions,
  ) {
    const { concurrency = 1, signal } = options
    this.queue = queue
    this.#deps = deps
    this.#handle = handle
    this.#options = options
    this.#concurrency = concurrency
    this.#calls = new ConsumerCalls(deps, queue, options)
    this.#forHooks = { calls: this.#calls, hold: (finishing) => void this.#holdOpen(finishing) }
    this.#settler = new Settler(this.#calls, options, (work) => this.#end(work))
    this.#reports = new WorkReports(this.#calls, deps.checks)
    this.#publisher = new OutputPublisher(deps.env.timers, (...call) =>
      this.#calls.askQueue(...call),
    )
    this.#extender = createWorkExtender(deps.env, (work) => this.#reports.extend(work))
    this.#failures = options.onFailed && this.#handleFailures(options.onFailed)
    if (signal?.aborted === true) void this.stop()
    else signal?.addEventListener('abort', this.stop, { once: true })
    void this.#consume()
  }

  get running(): number {
    return this.#running
  }

  /** Resolves when the consumer has stopped, for whatever reason. */
  get stopped(): Promise<void> {
    return this.#stopped.promise
  }

  readonly stop = (): Promise<void> => {
    if (!this.#isStopping) {
      this.#isStopping = true
      this.#failures?.stop()
      this.#options.signal?.removeEventListener('abort', this.stop)
      for (const endWait of this.#outwaiting) endWait()
      if (this.#receiving !== undefined) this.#cancelling = this.#cancelReceive(this.#receiving)
      this.#endIfDone()
      this.#wake()
    }
    if (this.#deps.isInOwnHandler?.() === true) return Promise.resolve(this.#cancelling)
    return this.#stopped.promise
  }

  /**
   * Stops the consumer because its client closes. Resolves when messages that no handler has seen
   * are on their way back. It does not wait for running handlers.
   */
  async leave(): Promise<void> {
    void this.stop()
    await this.#cancelling
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }

  async #consume(): Promise<void> {
    let failures = 0
    let reports = 0
    let reportsFromMs = Number.NEGATIVE_INFINITY
    while (!this.#isStopping) {
      const openMax = this.#concurrency + UNANSWERED_MAX
      if (this.#running >= this.#concurrency || this.#open >= openMax) {
        await this.#woken()
        continue
      }
      // Acknowledge first, because the queue may hold back other messages until these are settled.
      this.#settler.flush()
      try {
        this.#receiving = this.#receive()
        await this.#receiving
        this.#receiving = undefined
        failures = 0
        reports = 0
      } catch (error) {
        this.#receiving = undefined
        if (error instanceof ClientClosedError) void this.stop()
        if (this.#isStopping) return
        const { clock, random } = this.#deps.env
        const [nowMs, chance] = [clock.monotonic(), random.next()]
        failures = countedFailures(error, failures + 1)
        // While the storage is down, the consumer asks every second, but reports ever more rarely.
        if (reports === 0 || nowMs >= reportsFromMs || !isStorageFailure(error)) {
          reportsFromMs = nowMs + backoffMs(PAUSE, ++reports, chance)
          if (!isConnectionError(error)) void this.#calls.report(error)
        }
        await this.#pause(backoffMs(PAUSE, failures, chance))
      }
    }
  }

  async #receive(): Promise<void> {
    const askedMs = this.#deps.env.clock.monotonic()
    const taken = await this.#calls.ask('queue_receive', {
      max_messages: this.#concurrency - this.#running,
      wait_seconds: this.#running > 0 ? BUSY_WAIT_SECONDS : WAIT_SECONDS,
    })
    for (const message of taken as readonly TakenMessage[])
      void this.#processMessage(message, askedMs)
    // Yield once, so that handlers that returned immediately free their slots. The next request
    // then asks for as many messages again, and is sent together with their acknowledgements.
    await undefined
  }

  /**
   * Ends the open request for messages, so that the next message goes to another consumer. A
   * message that still comes is given back.
   */
  async #cancelReceive(receiving: Promise<void>): Promise<void> {
    const ended = () =>
      Promise.race([
        receiving,
        this.#calls.ask('queue_cancel_receive', {}, CANCEL_TIMEOUT_MS).then(() => receiving),
      ])
    const { timers } = this.#deps.env
    await withTimeLimit(timers, CANCEL_TIMEOUT_MS, ended, () => new Error('late')).catch(() => {})
    this.#cancelling = undefined
    this.#endIfDone()
  }

  #woken(): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = resolve
    })
  }

  async #pause(ms: number): Promise<void> {
    const over = this.#woken()
    const cancel = this.#deps.env.timers.after(ms, this.#wake)
    await over
    cancel()
  }

  /** Handles one message and settles it. Never rejects. */
  async #processMessage(taken: TakenMessage, askedMs: number): Promise<void> {
    const { attempt, message_id: messageId, options = {}, token } = taken
    if (this.#isStopping) return this.#giveBack({ messageId, attempt, token })
    const { headers = {}, visibility_timeout_seconds: timeoutSeconds = VISIBILITY_SECONDS } =
      options
    this.#running++
    this.#open++
    const work = this.#extender.begin({ messageId, attempt, token }, timeoutSeconds, askedMs)
    const given = {
      messageId,
      topic: taken.topic,
      payload: taken.payload as T,
      headers,
      attempt,
      createdAt: taken.created_at,
      reportProgress: (progress: unknown) => void this.#reports.sendProgress(work, progress),
    }
    const hasKey = options.order_key !== undefined || options.fair_key !== undefined
    const job = headers[JOB_HEADER] === undefined ? undefined : this.#jobOf(given, work)
    if (job && options.priority && workflowOfQueue(this.queue)) job.priority = options.priority
    const message = job ?? new HandledMessage(given)
    work.handled = message
    try {
      const preparing = this.#deps.hookSlot?.hooks?.prepare(this.#forHooks, message, taken)
      if (preparing !== undefined) await preparing
      if (job?.lacksResults === true) await job.prefetchResults()
      const returned = contained(() => this.#callHandler(message))
      // The handler of the next message runs before the await ends, and may change this result.
      const result = await (job && !isThenable(returned) ? job.encoded(returned) : returned)
      work.handled = undefined
      if (job !== undefined) {
        const encoded = job.encoded(result)
        const reports = job.keepOutput()?.then(() => job.end()) ?? job.end()
        // The result must leave before the next long poll, which would delay it at a Python node.
        if (reports !== undefined) await reports
        this.#settler.complete(job, { work, result: encoded }, hasKey)
      } else this.#settler.acknowledge(work)
      HandledMessage.hooksOf(message)?.returned()
      this.#running--
    } catch (error) {
      work.handled = undefined
      await this.#settleFailure(message, work, error, hasKey ? timeoutSeconds * 1000 : undefined)
      this.#running--
    }
    this.#wake()
  }

  /** @param keyHeldMs For a message with a key, how long a handler that hangs may keep that key. */
  async #settleFailure(
    message: HandledMessage<T>,
    work: Work,
    error: unknown,
    keyHeldMs: number | undefined,
  ): Promise<void> {
    const job = message instanceof JobMessage ? message : undefined
    const hasKey = keyHeldMs !== undefined
    if (job !== undefined) await job.end()
    const isOver = job?.isOver === true
    if (!isOver) void this.#calls.report(error, message)
    const { timeLimit }: HandlerEnv = this.#deps.env
    const isExcused = !isOver && timeLimit && (await timeLimit.excuse(error, this.#calls, work))
    if (isOver || isExcused) HandledMessage.hooksOf(message)?.lost(error)
    if (isExcused)
      return this.#settler.giveBack(work, (error as Error).message).then(() => this.#end(work))
    const isFinal = job?.fate === 'hopeless' || isNonRetryable(error)
    const settle = () =>
      isOver ? this.#settler.letGo(work, hasKey) : this.#settler.fail(message, work, error, isFinal)
    const { stillRunning } = message
    if (hasKey && stillRunning !== undefined) {
      const ended = this.#outwait(stillRunning, keyHeldMs)
      void ended.then(settle).then(() => this.#end(work))
    } else {
      // Keep the slot until this message is back in the queue, because it may have to be
      // delivered before the next one.
      await settle()
      this.#end(work)
    }
  }

  #callHandler(message: HandledMessage<T>): unknown {
    const { env } = this.#deps
    const { timeoutMs } = this.#options
    if (!needsWatching(env, timeoutMs)) return this.#handle(message)
    return runHandler(env, {
      timeoutMs,
      isRun: workflowOfQueue(this.queue) !== undefined,
      task: { queue: this.queue },
      handle: () => this.#handle(message),
      onGiveUp: (error, running) => message.abort(error, running),
    })
  }

  /** Returns a message that came after the stop. */
  #giveBack(claim: DeliveryClaim): Promise<void> {
    return this.#holdOpen(this.#settler.giveBack(claim))
  }

  /** Counts something as open until it has resolved, so that the consumer stops only after it. */
  async #holdOpen(finishing: Promise<unknown>): Promise<void> {
    this.#open++
    await finishing
    this.#closeOne()
  }

  /**
   * Waits for a handler that has timed out and still runs. Returning its message would free the
   * key, and another handler of that key would start beside it. The wait ends after `limitMs`, or
   * when the consumer stops, because the handler may hang.
   */
  async #outwait(running: Promise<void>, limitMs: number): Promise<void> {
    if (this.#isStopping) return
    const { promise, resolve } = Promise.withResolvers<void>()
    const cancel = this.#deps.env.timers.after(limitMs, resolve)
    this.#outwaiting.add(resolve)
    await Promise.race([running, promise])
    this.#outwaiting.delete(resolve)
    cancel()
  }

  #jobOf(message: MessageFields<T>, claim: DeliveryClaim): JobMessage<T> {
    this.#followers ??= new JobFollowers(this.#deps.env, (...call) => this.#deps.call(...call))
    return new JobMessage(message, {
      env: this.#deps.env,
      queue: this.queue,
      checks: this.#deps.checks,
      publisher: this.#publisher,
      followers: this.#followers,
      consumerId: this.#calls.subscriberId,
      token: claim.token,
      isConsumerStopping: () => this.#isStopping,
      ask: (fun, kwargs) => this.#calls.askQueue(fun, kwargs),
      sendProgress: (progress) => this.#reports.sendProgress(claim, progress),
      readDependencies: (offset) => this.#readDependencies(claim.messageId, offset),
    })
  }

  async #readDependencies(id: string, offset: number): Promise<DependencyOutcome<unknown>[]> {
    const answer = await this.#calls.askQueue('queue_job_dependencies', { job_id: id, offset })
    return (answer as { readonly dependencies: DependencyOutcome<unknown>[] }).dependencies
  }

  #handleFailures(onFailed: (job: FailedJob, around?: AroundEnded) => unknown): FailureHandler {
    const { env } = this.#deps
    const checks = checksOwnPayload(this.#options) ? undefined : this.#deps.checks
    return new FailureHandler({
      env,
      queue: this.queue,
      ask: (fun, kwargs) => this.#calls.askQueue(fun, kwargs),
      onFailed: (job, failure) => {
        const around = this.#deps.hookSlot?.hooks?.aroundEnded(this.#forHooks, failure)
        return onFailed(
          checks ? { ...job, payload: checks.decodeFor(this.queue, job.payload) } : job,
          around,
        )
      },
      onError: (error) => void (isConnectionError(error) || this.#calls.report(error)),
    })
  }

  #end(work: Work): void {
    this.#extender.end(work)
    this.#closeOne()
  }

  #closeOne(): void {
    this.#open--
    if (this.#isStopping) this.#endIfDone()
    else this.#wake()
  }

  #endIfDone(): void {
    if (this.#open > 0 || this.#cancelling !== undefined) return
    this.#extender.close()
    if (this.#failures?.isBusy === true) void this.#failures.stopped.then(this.#stopped.resolve)
    else this.#stopped.resolve()
  }
}
