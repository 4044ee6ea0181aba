/**
 * The queue operations that applications use. They are built on calls alone, so the single-node
 * client, the cluster client and nodes themselves all share this class.
 */

import {
  detachedContext,
  type Env,
  macroTurn,
  withoutSpans,
  withTimeLimit,
} from '../../core/base/index.ts'
import { checkCallback, checkName } from '../../core/client/check-options.ts'
import { checksOwnPayload } from '../../core/client/contract/own-payload.ts'
import type { CallOptions } from '../../core/client/options.ts'
import type { ValueWarnings } from '../../core/client/value-warnings.ts'
import type { ProgramName } from '../../core/wire/browser.ts'
import {
  BatchConsumer,
  type BatchHandler,
  type ConsumeBatchOptions,
} from '../client/batch-consumer.ts'
import { checkJobOptions } from '../client/check-job-options.ts'
import { QueueConsumer } from '../client/consumer.ts'
import type { ConsumeOptions, Consumer } from '../client/consumer-api.ts'
import { HandlerScopes, type HandlerScopesDeps } from '../client/handler-reports.ts'
import { HOOK_SLOT, type HookSlot } from '../client/hooks/hook-slot.ts'
import {
  hookedBatchHandler,
  hookedHandler,
  hookedOnFailed,
} from '../client/hooks/hooked-handlers.ts'
import { JobMessage } from '../client/job-message.ts'
import { declareQueue } from '../client/management.ts'
import type { DeclaredQueue, QueueOptions } from '../client/management-api.ts'
import { ON_STOPPED } from '../client/on-stopped.ts'
import { OwnHandler } from '../client/own-handler.ts'
import type { QueuedMessage } from '../client/queued-message.ts'
import { SPARE_RECEIVES, type SpareReceives } from '../client/spare-receives.ts'
import { checkWorkflow } from '../workflows/check-workflow-options.ts'
import { PoisonRunDetector } from '../workflows/poison-run-detector.ts'
import { RejectionLease } from '../workflows/rejection-lease.ts'
import type { Definition } from '../workflows/run-driver.ts'
import { Worker } from '../workflows/worker.ts'
import type { WorkerLease } from '../workflows/worker-lease.ts'
import type { StepLimits, WorkflowOptions, WorkflowWorker } from '../workflows/workflow-api.ts'
import { type ProgramOptions, SendingClient } from './sending-client.ts'

type Handler<T> = (message: QueuedMessage<T>) => unknown

/** The longest time that `close()` waits for what the program has handed over. */
const HAND_OVER_MS = 2_000

export abstract class QueueClient extends SendingClient {
  readonly release: string | undefined
  /** A subclass closes it with the client. */
  protected readonly rejectionLease: RejectionLease
  readonly #env: Env
  readonly #hookSlot: HookSlot
  readonly #program: ProgramName | undefined
  readonly #uniqueId: ProgramOptions['uniqueId']
  /** The consumers that have not ended. */
  readonly #running = new Set<Pick<QueueConsumer<unknown>, 'leave'>>()
  readonly #scopeDeps: HandlerScopesDeps
  readonly #poisonRuns: PoisonRunDetector

  constructor(env: Env, options: ProgramOptions) {
    super(env, options)
    const { callGraph = true, program, tracer } = options
    this.#poisonRuns = new PoisonRunDetector(env)
    this.rejectionLease = new RejectionLease(env)
    this.#env = env
    this.#hookSlot = options[HOOK_SLOT] ?? {}
    this.#program = program
    this.release = options.release
    this.#uniqueId = options.uniqueId
    this.#scopeDeps = {
      env,
      tracer,
      callGraph,
      call: (options, fun) => this.callWith(options, fun),
    }
  }

  get [HOOK_SLOT](): HookSlot {
    return this.#hookSlot
  }

  declareQueue(queue: string, options?: QueueOptions): Promise<DeclaredQueue> {
    return declareQueue((given, fun) => this.callWith(given, fun), queue, options)
  }

  consume<T>(queue: string, handle: Handler<T>, options: ConsumeOptions = {}): Consumer {
    checkCallback('the handler of messages', handle)
    checkJobOptions('consume', options)
    const own = new OwnHandler()
    // The worker of a workflow calls the hooks itself, once it has loaded the run.
    const tracked = own.track(checksOwnPayload(options) ? handle : hookedHandler(handle))
    const consumer = this.#startConsumer(
      queue,
      new HandlerScopes(this.#scopeDeps, queue, checksOwnPayload(options)).single(
        this.valueWarnings ? samplingResults(this.valueWarnings, queue, tracked) : tracked,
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
    checkJobOptions('consumeBatch', options)
    const own = new OwnHandler()
    const { promise: stopped, resolve } = Promise.withResolvers<void>()
    const consume = (handleOne: Handler<T>, given: ConsumeOptions): Consumer => {
      const single = this.#startConsumer(queue, handleOne, given, own)
      resolve(single.stopped)
      return single
    }
    const scoped = new HandlerScopes(this.#scopeDeps, queue).batch(
      own.track(hookedBatchHandler(handle)),
    )
    return this.adopt(new BatchConsumer<T>(this.#env, consume, scoped, options), stopped)
  }

  workflow(
    name: string,
    define: (run: never, input: never) => unknown,
    options: WorkflowOptions<never, StepLimits> = {},
  ): WorkflowWorker {
    checkWorkflow(name, define, options)
    const worker = new Worker(
      {
        env: this.#env,
        client: this,
        workflow: name,
        poisonRuns: this.#poisonRuns,
        rejectionLease: this.rejectionLease,
      },
      define as Definition,
      options as WorkflowOptions,
    )
    this.workflows.declaring(name, worker.ready)
    return worker
  }

  takeLease(lease: WorkerLease): Promise<void> {
    this.#running.add(lease)
    void lease.stopped.then(() => this.#running.delete(lease))
    this.adopt(lease, lease.stopped)
    const renewing = withoutSpans(() => lease.renew())
    this.events.waitFor(renewing)
    return renewing
  }

  /** Only the client of a node can exist before its start. */
  onceStarted(listener: () => void): void {
    listener()
  }

  /** Calls a function of the application, with the rich values of the contract. */
  callFunction(options: CallOptions, fun: string, ...args: unknown[]): Promise<unknown> {
    return this.callWith(options, fun, ...args)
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
    const call = (given: CallOptions, fun: string): Promise<unknown> => this.callQueue(given, fun)
    const spare = (asked as { [SPARE_RECEIVES]?: SpareReceives })[SPARE_RECEIVES]
    const options: ConsumeOptions = {
      ...asked,
      onFailed:
        asked.onFailed &&
        own.track(checksOwnPayload(asked) ? asked.onFailed : hookedOnFailed(asked.onFailed)),
    }
    const deps = {
      env: this.#env,
      program: this.#program,
      uniqueId: this.#uniqueId,
      call: spare === undefined ? call : spare.call.bind(spare, call),
      isInOwnHandler: () => own.isRunning,
      checks: this.checks,
      hookSlot: this.#hookSlot,
    }
    const checked = this.checks?.consuming(queue, handle as Handler<unknown>, options)
    const [handler, given] = checked ?? ([handle, options] as const)
    const start = () => new QueueConsumer<T>(deps, queue, handler, given)
    // Its polls go on after the request that may have started it.
    const consumer = detachedContext()(() => withoutSpans(start))
    this.#running.add(consumer)
    void consumer.stopped.then(() => {
      this.#running.delete(consumer)
      ;(asked as { [ON_STOPPED]?: () => void })[ON_STOPPED]?.()
    })
    return consumer
  }
}

/** Wraps a queue's handler. Only a job keeps what the handler returns. */
function samplingResults<M>(
  warnings: ValueWarnings,
  queue: string,
  handle: (message: M) => unknown,
): typeof handle {
  return (message) => {
    const result = handle(message)
    if (message instanceof JobMessage) warnings.sampleResult('a job result of queue', queue, result)
    return result
  }
}
