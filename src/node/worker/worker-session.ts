/**
 * The connections, queues, client and measurements of a worker, for one call of `work` or one
 * declaration. Nothing of a session survives its end, so a freeze leaves no stale state.
 */

import type { Cancel, Env, Timers, TokenBucket } from '../../core/base/index.ts'
import { ownProgram, releaseIn } from '../../core/platform/program-name.ts'
import { directAnswer } from '../../core/rpc/calls.ts'
import { type NotifierConfig, type WorkOrigin, WorkTable } from '../../core/telemetry/index.ts'
import { errorLine, InvalidOptionError, type WorkInterval } from '../../core/wire/index.ts'
import type { ProgramOptions } from '../../jobs/api/sending-client.ts'
import { callError } from '../../jobs/database-client/index.ts'
import type { Keyring } from '../../jobs/encryption/index.ts'
import type { OwnDeployment } from '../../jobs/server/for-clients.ts'
import { CALL_MS, WorkerQueues } from '../../jobs/server/for-workers.ts'
import type { ServedQueueNames } from '../../jobs/storage/index.ts'
import { DependencyMeters } from '../../observe/recording/dependency-meters.ts'
import { watchDrivers } from '../../observe/recording/drivers/watch-drivers.ts'
import { InProcessClient, type OwnNode } from '../client/in-process-client.ts'
import { storeInterval } from '../management/work/worker-history.ts'
import { WorkerEvidence } from '../management/workers/worker-evidence.ts'
import { type OpenedPostgresStorage, openPostgresStorage } from '../storage/postgres/storage.ts'
import { AlertRounds } from './alert-rounds.ts'
import type { DatabaseWorkerOptions, WorkHealth, WorkResult } from './api.ts'
import { CallRecorder } from './call-recorder.ts'
import { PreviewGuard } from './preview-guard.ts'
import type { WorkerWatch } from './worker-watch.ts'

export interface SessionOptions extends DatabaseWorkerOptions {
  readonly program: ProgramOptions
  readonly own: OwnDeployment
  /** It is set if the scheduler's calls send alerts. */
  readonly notifierConfig?: NotifierConfig | undefined
  /** Loads the detectors, which outlast the session. */
  watch(): Promise<WorkerWatch>
  readonly keyring?: Keyring | undefined
  /** See `WorkerQueuesInit.declared`. */
  readonly declared?: Map<string, string> | undefined
  readonly knownRetention?: ConstructorParameters<typeof WorkerQueues>[0]['knownRetention']
  /** See `WorkerCall.isSetUp`. */
  readonly isSetUp?: boolean | undefined
  /** Set for a call of `work`, which needs one connection until {@link WorkerSession.activate}. */
  readonly isDormant?: boolean | undefined
  /** See `WorkerEvidenceDeps.budgets`. */
  readonly evidenceBudgets?: Map<string, TokenBucket> | undefined
  /** Makes the calls of `run.call`, if the process has functions of its own. */
  readonly callFunction?: InProcessClient['callFunction'] | undefined
}

const CONNECTIONS = 4
/**
 * Releasing a blocked job or waking a run takes several statements in a row. After this long
 * without one, no such work is under way.
 */
const QUIET_MS = 20

export class WorkerSession implements OwnNode {
  readonly client: InProcessClient
  readonly queues: WorkerQueues
  readonly dependencies: DependencyMeters
  readonly calls: CallRecorder
  readonly alerts: AlertRounds | undefined
  readonly #watch: SessionOptions['watch']
  readonly #evidence: WorkerEvidence | undefined
  readonly #env: Env
  readonly #timers: SessionTimers
  readonly #storage: OpenedPostgresStorage
  readonly #guard: PreviewGuard
  readonly #work: WorkTable
  readonly #detectsDependencies: boolean
  readonly #origin: WorkOrigin
  readonly #tracer: ProgramOptions['tracer']
  readonly #consumed = new Set<string>()
  readonly #withFailureHandler = new Set<string>()
  readonly #statements = new Set<Promise<unknown>>()
  #lastStatementMs = 0
  #storing: Promise<void> = Promise.resolve()
  #stopDrivers: Cancel | undefined
  #isStarted = false
  #sweeping: Promise<void> | undefined

  constructor(given: Env, options: SessionOptions) {
    const { clusterId = 'default-cluster', name = 'worker', release = releaseIn() } = options
    const program = ownProgram()
    this.#timers = new SessionTimers(given.timers)
    const env = {
      ...given,
      timers: { ...given.timers, after: this.#timers.after, every: this.#timers.every },
    }
    const work = new WorkTable(env, () => name)
    this.#guard = new PreviewGuard(options.own, clusterId)
    const storage = openPostgresStorage({
      url: options.databaseUrl as string,
      cluster: clusterId,
      node: name,
      connectionsMax: options.databaseConnectionsMax ?? CONNECTIONS,
      worker: this,
      log: env.log,
      isDormant: options.isDormant,
      beforeMigration: (query) => this.#guard.beforeMigration(query),
    })
    this.#env = env
    this.#storage = storage
    this.#work = work
    this.calls = new CallRecorder(env, storage.workerCalls, { name, release })
    this.#watch = options.watch
    this.alerts = options.notifierConfig && new AlertRounds(env, (ms) => this.#sendAlerts(ms))
    if (options.storeEvidence !== false) {
      const { evidenceBudgets: budgets } = options
      this.#evidence = new WorkerEvidence({ env, storage, examples: work.examples, name, budgets })
    }
    this.#detectsDependencies = options.detectDependencies !== false
    this.dependencies = new DependencyMeters(env, work, release)
    this.#origin = work.origins.of({ program: program.program, release })
    this.#tracer = options.program.tracer
    this.queues = new WorkerQueues({ ...options, clusterId, env, name, storage, work })
    this.client = new InProcessClient(env, { ...options.program, program, release }, this)
    if (options.callFunction) this.client.callFunction = options.callFunction
  }

  /** Resolves when the schema is that of this release. */
  async opened(): Promise<void> {
    try {
      await this.#storage.opened
      await this.#guard.afterMigration(this.#storage)
    } catch (error) {
      throw callError(error, 'lookup')
    }
  }

  /** Opens what deliveries need: further connections, notifications and the heartbeat. */
  async activate(): Promise<void> {
    await this.#storage.activate().catch((error: unknown) => {
      throw callError(error, 'lookup')
    })
  }

  /** Does what even an idle call needs. Workflows and consumers can be declared from then on. */
  prepare(): void {
    for (const { level, text } of this.#storage.remarks)
      this.#env.log.scope('core.persistence')[level](text)
    this.#sweeping = this.calls.begun.then((calledAt) => this.#evidence?.sweepIfDue(calledAt))
    this.queues.load()
  }

  get isStarted(): boolean {
    return this.#isStarted
  }

  /**
   * Begins the background work and the measurements, and lets consumers receive. It follows
   * {@link activate} and {@link prepare}.
   */
  start(): void {
    this.#isStarted = true
    if (this.#detectsDependencies) {
      this.dependencies.watchProcess()
      this.#stopDrivers = watchDrivers(this.dependencies)
    }
    this.#work.onInterval((interval) => this.#store(interval))
    this.queues.start()
    this.client.start()
  }

  get hasWork(): boolean {
    if (this.alerts?.round !== undefined) return true
    return this.queues.dispatcher.isBusy || this.client.consumers.some(({ running }) => running > 0)
  }

  get isIdle(): boolean {
    return !this.hasWork && this.#isQuiet
  }

  /** See {@link WorkerQueues.catchUp}. Resolves when no background work is under way. */
  async catchUp(what: 'all' | 'releases'): Promise<true> {
    // The search for due work, which follows, reports a database that is down.
    await this.queues.catchUp([...this.#consumed], what).catch(() => {})
    while (!this.#isQuiet) await this.pause(QUIET_MS)
    return true
  }

  /** Leaves the queues whose consumers the application has stopped out of the due work. */
  forgetStopped(): void {
    const served = new Set(this.client.consumers.map(({ queue }) => queue))
    for (const queue of this.#consumed) if (!served.has(queue)) this.#consumed.delete(queue)
  }

  async health(queues: readonly string[]): Promise<WorkHealth> {
    return (await this.#watch()).health(this.#storage, queues).catch((error: unknown) => {
      throw callError(error, 'lookup')
    })
  }

  async #sendAlerts(withinMs: number): Promise<void> {
    const { clock } = this.#env
    const endMs = clock.monotonic() + withinMs
    // Without the record of this call, the detectors would find that the scheduler has stopped.
    const [watch] = await Promise.all([this.#watch(), this.calls.begun])
    await watch.sendAlerts(this.#storage, endMs)
  }

  /** It never resolves if the session is closed first. */
  pause(ms: number): Promise<void> {
    return new Promise((resolve) => this.#env.timers.after(ms, resolve))
  }

  nextDueInMs(): Promise<number> {
    return this.queues.nextDueInMs(this.#served)
  }

  /** See {@link WorkerQueues.idleForMs}. */
  async idleForMs(): Promise<number> {
    await this.#sweeping
    this.forgetStopped()
    const inMs = await this.queues.idleForMs(this.#served)
    // The tick of a schedule may be between two of its statements.
    return this.#statements.size === 0 ? inMs : 0
  }

  /**
   * Never rejects.
   * @param result What its call of `work` returns, unless that rejects.
   */
  async close(result?: WorkResult): Promise<void> {
    this.client.close()
    this.queues.close()
    this.#stopDrivers?.()
    this.dependencies.close()
    this.#timers.close()
    this.#store(this.#work.takeUnfinished())
    const last = [this.calls.end(result), this.#storing, this.#evidence?.close()]
    await Promise.allSettled([...last, ...this.#statements])
    await this.#storage.close().catch(() => {})
  }

  watch<T>(statement: Promise<T>): Promise<T> {
    const ended = (): void => {
      this.#statements.delete(statement)
      this.#lastStatementMs = this.#env.clock.monotonic()
    }
    this.#statements.add(statement)
    statement.then(ended, ended)
    return statement
  }

  direct(
    ...[fun, args, kwargs, copy]: Parameters<OwnNode['direct']>
  ): ReturnType<OwnNode['direct']> {
    const { service } = this.queues
    const call = service.valuesOf(fun)?.[copy](args, kwargs)
    if (call === undefined) return undefined
    if (fun === 'queue_receive') this.#consumed.add(kwargs?.queue_name as string)
    if (fun === 'queue_job_take_failure') this.#withFailureHandler.add(kwargs?.queue_name as string)
    return (respond, within) => {
      const origin =
        within === undefined ? this.#origin : this.#work.origins.within(this.#origin, within)
      return service.start(call, { timeoutMs: CALL_MS, origin, tracer: this.#tracer }, (end) =>
        respond(directAnswer(end, false, this.#env.clock)),
      )
    }
  }

  request(_frame: string, fun: string): never {
    throw new InvalidOptionError(
      `a worker of mpreg/postgres has only the database, and cannot call the function '${fun}': do that work in run.step, or run this workflow on a node`,
    )
  }

  get #served(): ServedQueueNames {
    return { consumed: [...this.#consumed], withFailureHandler: [...this.#withFailureHandler] }
  }

  get #isQuiet(): boolean {
    return (
      this.#statements.size === 0 && this.#env.clock.monotonic() - this.#lastStatementMs >= QUIET_MS
    )
  }

  #store(interval: WorkInterval): void {
    const log = this.#env.log.scope('core.persistence')
    this.#storing = this.#storing
      .then(() => storeInterval(log, this.#storage.workerHistory, interval))
      .catch((error: unknown) =>
        log.warn(`the worker's measurements were not stored: ${errorLine(error)}`),
      )
  }
}

/** The timers of a session end with it, even those of a step that has ignored its interruption. */
class SessionTimers {
  readonly #timers: Timers
  readonly #cancels = new Set<Cancel>()
  #isClosed = false

  constructor(timers: Timers) {
    this.#timers = timers
  }

  readonly after = (ms: number, run: () => void): Cancel => {
    const cancel = this.#timers.after(ms, () => {
      this.#cancels.delete(cancel)
      run()
    })
    return this.#keep(cancel)
  }

  readonly every = (ms: number, run: () => void): Cancel => this.#keep(this.#timers.every(ms, run))

  close(): void {
    this.#isClosed = true
    for (const cancel of this.#cancels) cancel()
  }

  #keep(cancel: Cancel): Cancel {
    if (this.#isClosed) cancel()
    else this.#cancels.add(cancel)
    return () => {
      this.#cancels.delete(cancel)
      cancel()
    }
  }
}
