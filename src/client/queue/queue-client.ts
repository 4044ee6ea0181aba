/**
 * The queue operations that applications use. They are built on calls alone, so the single-node
 * client, the cluster client and nodes themselves all share this class.
 */

import {
  currentScope,
  type Env,
  IS_BROWSER_BUILD,
  inCurrentScope,
  macroTurn,
  type TraceSpan,
  withTimeLimit,
} from '../../base/index.ts'
import { type ProgramName, userJobId } from '../../wire/browser.ts'
import type { CallOptions, ClientOptions } from '../api.ts'
import { checkCallback, checkName, checkOptions } from '../check-options.ts'
import type { ContractChecks } from '../contract/checks.ts'
import { endedWith, sendSpan, traceHeaders } from '../traced-call.ts'
import { SHARED_WARNINGS, ValueWarnings } from '../value-warnings.ts'
import type { Definition } from '../workflows/run-driver.ts'
import type { WorkflowOptions, WorkflowWorker } from '../workflows/workflow-api.ts'
import { ClientWorkflows } from '../workflows/workflows.ts'
import { BatchConsumer, type BatchHandler, type ConsumeBatchOptions } from './batch-consumer.ts'
import { QueueConsumer } from './consumer.ts'
import type { ConsumeOptions, Consumer } from './consumer-api.ts'
import { HandlerScopes, type HandlerScopesDeps } from './handler-scopes.ts'
import type { Job, JobListing, JobOwner, SubmitOptions } from './job-api.ts'
import { Jobs, MUST_EXIST } from './job-handle.ts'
import { createJobListing } from './job-listing.ts'
import { withOwner } from './job-owner.ts'
import { JobSubmitter } from './job-submitter.ts'
import { createQueueManagement, declareQueue } from './management.ts'
import type { DeclaredQueue, QueueManagement, QueueOptions } from './management-api.ts'
import { OwnHandler } from './own-handler.ts'
import { IS_RUN, QueueSender, type SendOptions, type SendToQueue } from './queue-sender.ts'
import type { QueuedMessage } from './queued-message.ts'
import { SPARE_RECEIVES, type SpareReceives } from './spare-receives.ts'
import { withPinnedTransaction } from './transactional-send.ts'

type Handler<T> = (message: QueuedMessage<T>) => unknown

export type ProgramOptions = Pick<
  ClientOptions,
  'callGraph' | 'contract' | 'defaults' | 'program' | 'release' | 'tracer'
> & {
  readonly [SHARED_WARNINGS]?: ValueWarnings | undefined
  /** Returns the 26 characters that make a consumer's id unique. By default they are a ULID. */
  readonly uniqueId?: (() => string) | undefined
}

/** The longest time that `close()` waits for what the program has handed over. */
const HAND_OVER_MS = 2_000

export abstract class QueueClient {
  /** The contract's validators, or undefined if the application has no contract. */
  readonly checks: ContractChecks | undefined
  readonly valueWarnings: ValueWarnings | undefined
  readonly release: string | undefined
  /** Whether the application has asked for the recommended defaults. */
  readonly hasNewDefaults: boolean
  readonly #env: Env
  readonly #program: ProgramName | undefined
  readonly #uniqueId: ProgramOptions['uniqueId']
  readonly #sender = new QueueSender((options, fun, ...args) =>
    this.callWith(options, fun, ...args),
  )
  /** At any time, only this or the sender has collected something, which keeps the order. */
  readonly #submitter = new JobSubmitter({
    call: (options, fun, ...args) => this.callWith(options, fun, ...args),
    flushMessages: () => this.#sender.flush(),
  })
  readonly #sendToQueue: SendToQueue = (queue, payload, options) => {
    this.#submitter.flush()
    return this.#sender.send(queue, payload, options)
  }
  /** The consumers that have not ended. */
  readonly #running = new Set<Pick<QueueConsumer<unknown>, 'leave'>>()
  readonly #scopeDeps: HandlerScopesDeps
  #queues: QueueManagement | undefined
  #cachedJobs: Jobs | undefined
  #workflows: ClientWorkflows | undefined

  constructor(env: Env, options: ProgramOptions) {
    const { callGraph = true, contract, program, tracer } = options
    this.checks = contract?.createChecks(env)
    if (!IS_BROWSER_BUILD)
      this.valueWarnings =
        options[SHARED_WARNINGS] ??
        new ValueWarnings(
          env.log.scope('client.api'),
          (site, name) => this.checks?.covers(site, name) === true,
        )
    this.#env = env
    this.#program = program
    this.release = options.release
    this.hasNewDefaults = options.defaults === '0.6'
    this.#uniqueId = options.uniqueId
    this.#scopeDeps = {
      env,
      tracer,
      callGraph,
      call: (options, fun) => this.callWith(options, fun),
    }
  }

  abstract callWith(options: CallOptions, fun: string, ...args: unknown[]): Promise<unknown>

  get queues(): QueueManagement {
    this.#queues ??= createQueueManagement(
      (options, fun) => this.callWith(options, fun),
      this.checks,
    )
    return this.#queues
  }

  declareQueue(queue: string, options?: QueueOptions): Promise<DeclaredQueue> {
    return declareQueue((given, fun) => this.callWith(given, fun), queue, options)
  }

  consume<T>(queue: string, handle: Handler<T>, options: ConsumeOptions = {}): Consumer {
    checkCallback('the handler of messages', handle)
    checkOptions('consume', options)
    const own = new OwnHandler()
    const tracked = own.track(handle)
    const consumer = this.#startConsumer(
      queue,
      new HandlerScopes(this.#scopeDeps, queue).single(
        this.valueWarnings?.handling(queue, tracked) ?? tracked,
      ),
      options,
      own,
    )
    return this.adopt(consumer, consumer.stopped)
  }

  consumeBatch<T>(
    queue: string,
    handle: BatchHandler<T>,
    options: ConsumeBatchOptions = {},
  ): Consumer {
    checkCallback('the handler of batches', handle)
    checkOptions('consumeBatch', options)
    const own = new OwnHandler()
    const { promise: stopped, resolve } = Promise.withResolvers<void>()
    const consume = (handleOne: Handler<T>, given: ConsumeOptions): Consumer => {
      const single = this.#startConsumer(queue, handleOne, given, own)
      resolve(single.stopped)
      return single
    }
    const scoped = new HandlerScopes(this.#scopeDeps, queue).batch(own.track(handle))
    return this.adopt(new BatchConsumer<T>(this.#env, consume, scoped, options), stopped)
  }

  async send(queue: string, payload: unknown, asked?: SendOptions): Promise<string> {
    checkName('the name of a queue', queue)
    if (asked !== undefined) checkOptions('send', asked)
    const options = asked && withPinnedTransaction(asked)
    if (!IS_BROWSER_BUILD) this.valueWarnings?.sample('a message for queue', queue, payload)
    const span = sendSpan(this.#scopeDeps.tracer, queue)
    if (span === undefined && currentScope() === undefined)
      return this.#send(queue, payload, options)
    return this.#asPartOfTrace(queue, span, options, (given) => this.#send(queue, payload, given))
  }

  #send(queue: string, payload: unknown, options: SendOptions | undefined): Promise<string> {
    if (this.checks === undefined) return this.#sendToQueue(queue, payload, options)
    const send = (kept: unknown) => this.#sendToQueue(queue, kept, options)
    return this.checks.sending(queue, payload, send) as Promise<string>
  }

  async submit<R>(queue: string, payload: unknown, options: SubmitOptions = {}): Promise<Job<R>> {
    checkName('the name of a queue', queue)
    checkOptions('submit', options)
    if (!IS_BROWSER_BUILD) this.valueWarnings?.sample('a message for queue', queue, payload)
    const marked = MUST_EXIST in options ? { ...options, [IS_RUN]: true } : options
    const owned = withOwner(withPinnedTransaction(marked), this.#env.random)
    const span = sendSpan(this.#scopeDeps.tracer, queue)
    let isNew: boolean | undefined
    const onAnswer = (answer: boolean | undefined): void => {
      isNew = answer
    }
    const id = await this.#asPartOfTrace(queue, span, owned, async (given) => {
      const submit = (kept: unknown) => this.#jobs.submit(queue, kept, given, onAnswer)
      return this.checks?.sending(queue, payload, submit) ?? submit(payload)
    })
    return this.#jobs.submitted(queue, id, isNew)
  }

  /**
   * Sends a message as a step of the running function, and with the span's trace in its headers.
   */
  #asPartOfTrace<O extends Pick<SendOptions, 'headers'> | undefined>(
    queue: string,
    span: TraceSpan | undefined,
    options: O,
    send: (options: O) => Promise<string>,
  ): Promise<string> {
    return inCurrentScope(`send to queue ${queue}`, undefined, () => {
      if (span === undefined) return send(options)
      const headers = { ...traceHeaders(span.context), ...options?.headers }
      return endedWith(
        span,
        span.within(() => send({ ...options, headers })),
      )
    })
  }

  job<R>(queue: string, id: string, owner?: JobOwner): Job<R> {
    // Released versions ignored a third argument, such as the index that `map` passes.
    if (owner?.user === undefined) return this.#jobs.handle(queue, id)
    checkName('the option user', owner.user)
    return this.#jobs.handle(queue, typeof id === 'string' ? userJobId(owner.user, id) : id)
  }

  get jobs(): JobListing {
    return createJobListing((options, fun) => this.callWith(options, fun))
  }

  workflow(
    name: string,
    define: (run: never, input: never) => unknown,
    options?: WorkflowOptions<never, boolean>,
  ): WorkflowWorker {
    return this.workflows.define(name, define as Definition, options as WorkflowOptions)
  }

  get workflows(): ClientWorkflows {
    this.#workflows ??= new ClientWorkflows(this.#env, this)
    return this.#workflows
  }

  /** Calls a function of the application, with the rich values of the contract. */
  callFunction(options: CallOptions, fun: string, ...args: unknown[]): Promise<unknown> {
    return this.callWith(options, fun, ...args)
  }

  get #jobs(): Jobs {
    this.#cachedJobs ??= new Jobs(
      this.#env,
      (options, fun) => this.callWith(options, fun),
      this.#sendToQueue,
      this.checks,
      this.#submitter,
    )
    return this.#cachedJobs
  }

  /** Clients call this before each request, so that it cannot overtake earlier messages. */
  protected flushSends(): void {
    this.#sender.flush()
    this.#submitter.flush()
  }

  /**
   * Prepares for `close()`. It stops the consumers, and passes on the messages and acknowledgements
   * that wait in this client. Returns undefined if all of that has happened already.
   * @param underWay returns further work that has to end first, if there is any
   */
  protected handOver(underWay?: () => Promise<unknown> | undefined): Promise<void> | undefined {
    this.flushSends()
    const checked = this.checks?.pending
    if (checked === undefined && this.#running.size === 0 && underWay?.() === undefined)
      return undefined
    const finish = async (): Promise<void> => {
      await Promise.all([checked, ...[...this.#running].map((consumer) => consumer.leave())])
      // Handlers that have just returned send their acknowledgements within this turn.
      await macroTurn()
      this.flushSends()
      await underWay?.()
    }
    const late = () => new Error('late')
    return withTimeLimit(this.#env.timers, HAND_OVER_MS, finish, late).catch(() => {})
  }

  /**
   * A hook that is called for every new consumer, so that a node can track and stop its own
   * consumers.
   */
  protected adopt(consumer: Consumer, _stopped: Promise<void>): Consumer {
    return consumer
  }

  #startConsumer<T>(
    queue: string,
    handle: Handler<T>,
    asked: ConsumeOptions,
    own: OwnHandler,
  ): QueueConsumer<T> {
    checkName('the name of a queue', queue)
    const call = (given: CallOptions, fun: string): Promise<unknown> => this.callWith(given, fun)
    const spare = (asked as { [SPARE_RECEIVES]?: SpareReceives })[SPARE_RECEIVES]
    const options: ConsumeOptions = {
      ...asked,
      onFailed: asked.onFailed && own.track(asked.onFailed),
    }
    const deps = {
      env: this.#env,
      program: this.#program,
      uniqueId: this.#uniqueId,
      call: IS_BROWSER_BUILD || spare === undefined ? call : spare.call.bind(spare, call),
      isInOwnHandler: () => own.isRunning,
      checks: this.checks,
    }
    const checked = this.checks?.consuming(queue, handle as Handler<unknown>, options)
    const consumer = new QueueConsumer<T>(deps, queue, ...(checked ?? ([handle, options] as const)))
    this.#running.add(consumer)
    void consumer.stopped.then(() => this.#running.delete(consumer))
    return consumer
  }
}
