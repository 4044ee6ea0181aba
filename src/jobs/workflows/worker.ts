/** Declares and consumes the queue of one workflow. A {@link RunDriver} handles the deliveries. */

import { backOff, isTransientError, loggedMessage } from '../../core/base/index.ts'
import { CHECKS_OWN_PAYLOAD } from '../../core/client/contract/own-payload.ts'
import { ClientClosedError } from '../../core/client/errors.ts'
import { workflowQueue } from '../../core/wire/browser.ts'
import type { ConsumeOptions, Consumer } from '../client/consumer-api.ts'
import type { AroundEnded } from '../client/hooks/work-hooks.ts'
import type { FailedJob } from '../client/job-api.ts'
import type { DeclaredQueue, QueueOptions } from '../client/management-api.ts'
import { ON_STOPPED } from '../client/on-stopped.ts'
import { problemText } from '../client/problem-texts.ts'
import type { QueuedMessage } from '../client/queued-message.ts'
import { SPARE_RECEIVES, SpareReceives } from '../client/spare-receives.ts'
import { withheldHint } from '../client/withheld-hint.ts'
import type { StoredTrigger } from '../wire/browser.ts'
import { type AdviceFacts, type AdviceTopic, adviceText } from './advice.ts'
import type { TriggerOptions } from './event-api.ts'
import { Execution } from './execution.ts'
import type { RunClient } from './open-step.ts'
import { type Definition, type DriverDeps, RunDriver } from './run-driver.ts'
import { TriggerWatch } from './trigger-watch.ts'
import { triggersOf } from './triggers.ts'
import { WorkerLease } from './worker-lease.ts'
import type { WorkflowOptions, WorkflowWorker } from './workflow-api.ts'

export interface WorkerClient extends RunClient {
  declareQueue(queue: string, options: QueueOptions): Promise<DeclaredQueue>
  /** The client ends the lease when it stops its consumers. */
  takeLease(lease: WorkerLease): Promise<void>
  onceStarted(listener: () => void): void
  consume(
    queue: string,
    handle: (message: QueuedMessage) => unknown,
    options: ConsumeOptions,
  ): Consumer
}

export interface WorkerDeps
  extends Pick<DriverDeps, 'env' | 'poisonRuns' | 'rejectionLease' | 'workflow'> {
  readonly client: WorkerClient
}

const CONCURRENCY = 10
const QUEUE: QueueOptions = {
  // A delivery fails only if its worker or the storage does, so a run gets many of them.
  maxRetries: 20,
  maxSize: 100_000,
  deadLettersMax: null,
  reportCancelledJobs: true,
  unwindCancelledJobs: true,
}
const REDELIVERY_SECONDS_MAX = 30

export class Worker implements WorkflowWorker {
  readonly ready: Promise<void>
  readonly #deps: WorkerDeps
  readonly #options: WorkflowOptions
  readonly #stopping = new AbortController()
  readonly #driver: RunDriver
  readonly #triggers: readonly StoredTrigger[]
  readonly #triggerWatch: TriggerWatch
  #lease: WorkerLease | undefined
  #consumer: Consumer | undefined
  /** It takes cancelled runs while the consumer is full. */
  #spare: Consumer | undefined
  /** The topics on which this worker has given advice. */
  readonly #advised = new Set<string>()

  constructor(deps: WorkerDeps, define: Definition, options: WorkflowOptions & TriggerOptions) {
    this.#triggers = triggersOf(deps.workflow, options, deps.client.checks?.tables.events)
    this.#deps = deps
    this.#options = options
    const driverDeps: DriverDeps = {
      ...deps,
      createExecution: (...given) => new Execution(...given),
      report: (error, runId) => this.#report(error, runId),
      adviseOnce: (topic, facts) => this.#adviseOnce(topic, facts),
    }
    const triggerWatch = new TriggerWatch(driverDeps, this.#triggers)
    this.#triggerWatch = triggerWatch
    deps.client.events?.observers.add(triggerWatch)
    this.#driver = new RunDriver({ ...driverDeps, triggerWatch }, define, options)
    if (options.queue?.maxInFlightPerKey && options.queue.maxOpenPerKey === undefined)
      this.#adviseOnce('open runs are not limited')
    this.ready = this.#declare().finally(() => this.#consume())
    this.ready.catch((error: unknown) => {
      if (!(error instanceof ClientClosedError || this.#stopping.signal.aborted))
        this.#report(error)
    })
  }

  async stop(): Promise<void> {
    this.#stopping.abort()
    this.#deps.client.events?.observers.delete(this.#triggerWatch)
    await Promise.all([this.#consumer?.stop(), this.#spare?.stop(), this.#lease?.stop()])
    this.#driver.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }

  async #declare(): Promise<void> {
    const { client, env, workflow } = this.#deps
    const { fairShare = true, keepFailedRuns = true, ...others } = this.#options.queue ?? {}
    // This tells a written limit from the default that a worker of 0.8.0 declares.
    const letters = typeof others.deadLettersMax === 'number' && { enableDeadLetterQueue: true }
    const options = {
      ...QUEUE,
      ...letters,
      ...others,
      fairShare,
      keepFailedRuns,
      ...this.#triggerOptions,
    }
    for (let failures = 1; ; failures++) {
      try {
        return this.#leaseTriggers(await client.declareQueue(workflowQueue(workflow), options))
      } catch (error) {
        if (!isTransientError(error, false)) throw error
        await backOff(env, failures, this.#stopping.signal)
      }
    }
  }

  get #triggerOptions(): QueueOptions {
    const all = this.#triggers
    const isFair = all.some(({ starts }) => starts?.fairKey !== undefined)
    return all.length === 0
      ? {}
      : { triggers: JSON.stringify(all), ...(isFair && { fairShare: true }) }
  }

  /** A worker without triggers needs a lease too, or those of earlier code would never end. */
  async #leaseTriggers({ hasTriggers, status }: DeclaredQueue): Promise<void> {
    const { client, env, workflow } = this.#deps
    const take = async (): Promise<void> => {
      if (this.#stopping.signal.aborted) return
      this.#lease = new WorkerLease(
        env,
        client,
        workflowQueue(workflow),
        JSON.stringify(this.#triggers),
      )
      const look = () => this.#triggerWatch.look()
      this.#lease.onRenewed = look
      await client.takeLease(this.#lease)
    }
    // The answer to a deferred declaration does not say whether the workflow has triggers.
    if (status === 'deferred')
      client.onceStarted(() => void take().catch((error: unknown) => this.#report(error)))
    else if (hasTriggers || this.#triggers.length > 0) await take()
  }

  /** A worker that may not declare the queue may still be allowed to consume it. */
  #consume(): void {
    if (this.#stopping.signal.aborted) return
    const driver = this.#driver
    const { client, workflow } = this.#deps
    const { concurrency = CONCURRENCY } = this.#options
    const options: ConsumeOptions = {
      concurrency,
      backoff: (attempt) => Math.min(REDELIVERY_SECONDS_MAX, 2 ** (attempt - 1)),
      onError: (error, message) => this.#report(error, message?.messageId),
      onFailed: (job: FailedJob, around?: AroundEnded) => driver.handleEnded(job, around),
      ...CHECKS_OWN_PAYLOAD,
    }
    const isFull = () => (this.#consumer?.running ?? 0) >= concurrency
    const spare = new SpareReceives(this.#deps.env.timers, isFull)
    const handle = (message: QueuedMessage) => {
      spare.check()
      this.#triggerWatch.delivered(message)
      return driver.handle(message)
    }
    const consume = (more: object) => {
      const all = { ...options, ...more, [ON_STOPPED]: () => release() }
      const consumer = client.consume(workflowQueue(workflow), handle, all)
      const release = this.#deps.rejectionLease.hold()
      return consumer
    }
    this.#consumer = consume({})
    this.#spare = consume({ onFailed: undefined, [SPARE_RECEIVES]: spare })
  }

  #adviseOnce(topic: AdviceTopic, facts: AdviceFacts = {}): void {
    const { env, workflow } = this.#deps
    const subject = topic + (facts.change ?? facts.event ?? '')
    if (this.#advised.has(subject)) return
    this.#advised.add(subject)
    env.log.scope('client.api').warn(problemText('workflow', workflow, adviceText(topic, facts)))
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
    else if (runId !== undefined) {
      const hint = withheldHint(log, `workflow show ${workflow} ${runId}`)
      log.error(`workflow ${workflow} failed on run ${runId}${hint}`, error)
    } else log.error(`workflow ${workflow}: ${loggedMessage(log, error)}`)
  }
}
