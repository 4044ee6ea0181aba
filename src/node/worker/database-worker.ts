/**
 * The client of `mpreg/postgres`, with the methods of a worker. Between calls of `work` it only
 * keeps its definitions, so the host may freeze it. A process that only sends never loads the rest.
 */

import {
  type Cancel,
  detachedContext,
  type Env,
  interceptRejections,
  optionRules as is,
  type OptionRules,
  patchSwitchWarnings,
  withTimeLimit,
} from '../../core/base/index.ts'
import { checkCallback, checkName } from '../../core/client/check-options.ts'
import { ClientClosedError, RequestTimeoutError } from '../../core/client/errors.ts'
import type { CallOptions } from '../../core/client/options.ts'
import { SHARED_WARNINGS } from '../../core/client/value-warnings.ts'
import type { KeyValueStore, Promised } from '../../core/storage/index.ts'
import {
  copyValue,
  InvalidOptionError,
  workflowOfQueue,
  workflowQueue,
} from '../../core/wire/index.ts'
import type { QueueClient } from '../../jobs/api/queue-client.ts'
import { checkJobOptions } from '../../jobs/client/check-job-options.ts'
import type { Consumer } from '../../jobs/client/consumer-api.ts'
import { HOOK_SLOT, type HookSlot } from '../../jobs/client/hooks/hook-slot.ts'
import type { Job, SubmitOptions } from '../../jobs/client/job-api.ts'
import type { DeclaredQueue, QueueOptions } from '../../jobs/client/management-api.ts'
import {
  clientParts,
  type DatabaseClientOptions,
  hasNews,
  PostgresClient,
} from '../../jobs/database-client/index.ts'
import { OwnDeployment } from '../../jobs/server/for-clients.ts'
import { checkWorkflow } from '../../jobs/workflows/check-workflow-options.ts'
import type { TriggerOptions } from '../../jobs/workflows/event-api.ts'
import { triggersOf } from '../../jobs/workflows/triggers.ts'
import type { WorkflowWorker } from '../../jobs/workflows/workflow-api.ts'
import type { DatabaseWorkerOptions, WorkHealth, WorkOptions, WorkResult } from './api.ts'
import { DeclarationGate, type ScheduleCall } from './declaration-gate.ts'
import { Definition } from './definition.ts'
import { HostContext } from './host-context.ts'
import { identityOf, isServerlessHost } from './host-deployment.ts'
import { IdleConnection } from './idle-connection.ts'
import type { Invocation } from './invocation.ts'
import { TimeBudget } from './time-budget.ts'
import { WORK_HEALTH } from './work-health.ts'
import type { SessionOptions, WorkerSession } from './worker-session.ts'
import type { WorkerWatch } from './worker-watch.ts'

const DECLARING_MS = 30_000

const RULES: OptionRules<Omit<DatabaseWorkerOptions, keyof DatabaseClientOptions>> = {
  name: is.text,
  release: is.text,
  databaseConnectionsMax: {
    holds: (value) => is.count.holds(value) && value !== 1,
    wanted: 'a whole number, 2 or more',
  },
  detectDependencies: is.flag,
  storeEvidence: is.flag,
  jobOutcomeSeconds: is.count,
  jobOutcomesMax: is.count,
  deployment: is.object,
  alerting: is.object,
}

export async function connectWorker(
  target: string | DatabaseWorkerOptions,
  callFunction?: SessionOptions['callFunction'],
): Promise<PostgresWorker> {
  const options = typeof target === 'string' ? { databaseUrl: target } : target
  const [env, program, database] = await clientParts(options, RULES)
  const own = new OwnDeployment(env, identityOf(options))
  const notifierConfig =
    options.alerting &&
    (await import('../../core/settings/alert-structures.ts')).readAlertingOption(options.alerting)
  const given = { ...options, callFunction, notifierConfig, own }
  return new PostgresWorker([env, { ...program, own }, database], given)
}

export class PostgresWorker extends PostgresClient {
  readonly [HOOK_SLOT]: HookSlot = {}
  readonly idle: IdleConnection
  readonly gate: DeclarationGate
  readonly #env: Env
  readonly #options: SessionOptions
  readonly #host = new HostContext()
  readonly #definitions = new Set<Definition>()
  /** The definitions of the workflows, by their queues. */
  readonly #workflows = new Map<string, Definition>()
  /** The latest comes first. The others only let their last steps finish. */
  #invocations: readonly Invocation[] = []
  /** A call of `work` has its invocation as soon as this has resolved. */
  #loading: Promise<typeof import('./invocation.ts')> | undefined
  /** Sessions for declarations run one at a time, to save connections. It never rejects. */
  #declaring: Promise<unknown> = Promise.resolve()
  #settingUp: Promise<void> | undefined
  #stopIntercepting: Cancel | undefined
  #watch: WorkerWatch | undefined
  #checking: Promise<WorkHealth> | undefined
  #isClosing = false

  constructor(
    parts: ConstructorParameters<typeof PostgresClient>,
    options: Omit<SessionOptions, 'program' | 'watch'>,
  ) {
    super(...parts)
    const [env, program] = parts
    for (const warning of patchSwitchWarnings()) env.log.scope('server').warn(warning)
    this.#env = env
    this.gate = new DeclarationGate(env, options.own, this)
    this.idle = new IdleConnection(env.timers, () => this.disconnect())
    this.#options = {
      ...options,
      watch: () => this.#loadWatch(),
      declared: new Map(),
      knownRetention: { stored: new Map(), wasPublished: false },
      evidenceBudgets: new Map(),
      keyring: program.keyring,
      program: { ...program, [SHARED_WARNINGS]: this.valueWarnings, [HOOK_SLOT]: this[HOOK_SLOT] },
    }
  }

  get hasDefinitions(): boolean {
    return this.#definitions.size > 0
  }

  /** Whether the present code is one of its handlers or steps. */
  get isCalledByWork(): boolean {
    return this.#caller !== undefined
  }

  workflow(...given: Parameters<QueueClient['workflow']>): WorkflowWorker {
    checkWorkflow(...given)
    const [name, , options = {}] = given
    const queue = workflowQueue(name)
    this.#options.own.define(queue, JSON.stringify(triggersOf(name, options as TriggerOptions)))
    const definition = this.#define('workflow', queue, (client) => client.workflow(...given))
    this.#workflows.set(queue, definition)
    const ready = () => this.beforeCall().then(() => definition.declared)
    return {
      ...this.#stopping(definition),
      // Reading it connects, which defining a workflow must not do during a build.
      get ready() {
        return ready()
      },
    }
  }

  consume(...[queue, handle, options = {}]: Parameters<QueueClient['consume']>): Consumer {
    checkCallback('the handler of messages', handle)
    checkJobOptions('consume', options)
    return this.#consumer(queue, (client) => client.consume(queue, handle, options))
  }

  consumeBatch(
    ...[queue, handle, options = {}]: Parameters<QueueClient['consumeBatch']>
  ): Consumer {
    checkCallback('the handler of batches', handle)
    checkJobOptions('consumeBatch', options)
    return this.#consumer(queue, (client) => client.consumeBatch(queue, handle, options))
  }

  async declareQueue(queue: string, given?: QueueOptions): Promise<DeclaredQueue> {
    this.#checkUsable()
    const options = copyValue(given)
    if (typeof queue === 'string' && !workflowOfQueue(queue)) this.#options.own.define(queue)
    const declare = async ({ client, queues }: WorkerSession) =>
      (await queues.deployments.admits(queue)) ? client.declareQueue(queue, options) : 'replaced'
    const ofSession = { ...this.#options, declared: undefined, isSetUp: true }
    return this.gate.answerDeclaration(queue, options, this.#inSession(declare, ofSession))
  }

  override callWith(options: CallOptions, fun: string, ...args: unknown[]): Promise<unknown> {
    this.gate.noteCall(fun, options)
    const { after, wait_seconds: waitSeconds } = options.kwargs ?? {}
    const isFollowed = (answer: unknown) => Number(waitSeconds) > 0 && !hasNews(answer, after)
    return this.#disconnectingAfter(super.callWith(options, fun, ...args), isFollowed)
  }

  override relay(options: CallOptions, fun: string): Promise<unknown> {
    return this.#disconnectingAfter(super.relay(options, fun), () => false)
  }

  #disconnectingAfter<T>(call: Promise<T>, isFollowed: (answer: T) => boolean): Promise<T> {
    const isWorker = this.hasDefinitions || this.idle.keepAwake !== undefined
    const disconnects = isWorker && !this.isCalledByWork
    return disconnects ? this.idle.after(call, isFollowed) : call
  }

  /** If a workflow is missing because its options were refused, this rejects with that refusal. */
  override submit<R>(queue: string, payload: unknown, options?: SubmitOptions): Promise<Job<R>> {
    return super.submit<R>(queue, payload, options).catch(async (error: unknown) => {
      if (Object(error).errorCode === 'queue_not_found') await this.#workflows.get(queue)?.declared
      throw error
    })
  }

  async setUp(): Promise<void> {
    this.#checkUsable()
    this.#options.declared?.clear()
    await this.#declareAll({ ...this.#options, isSetUp: true })
    for (const { declared } of this.#definitions) await declared
  }

  async work(options: WorkOptions = {}): Promise<WorkResult> {
    return this.workWithin(new TimeBudget(this.#env.clock, options))
  }

  async workWithin(budget: TimeBudget): Promise<WorkResult> {
    // A suspended run may still await what it has begun in an earlier call.
    if (this.#workflows.size > 0 && !this.#isClosing)
      this.#stopIntercepting ??= interceptRejections(this.#env.log.scope('client.api'))
    const takeBack = this.#host.lend(this.#env.log.scope('server'))
    // The runs of all users share an invocation, so they must not see the context of one request.
    return detachedContext()(() => this.#host.run(() => this.#work(budget))).finally(async () => {
      takeBack()
      // Steps may have used the client's connection.
      if (isServerlessHost()) await this.disconnect()
    })
  }

  async #work(budget: TimeBudget): Promise<WorkResult> {
    const env = this.#env
    this.#checkUsable()
    if (!this.hasDefinitions)
      throw new InvalidOptionError('work has nothing to do: call workflow or consume first')
    const beganMs = env.clock.monotonic()
    this.#loading = import('./invocation.ts')
    const { Invocation } = await this.#loading
    budget.loadingMs = env.clock.monotonic() - beganMs
    this.gate.endSetup()
    let result: WorkResult = { nextDueAt: new Date() }
    for (let isFirst = true; !this.#isClosing; isFirst = false) {
      let [invocation] = this.#invocations
      if (invocation?.takesCalls !== true) {
        invocation = new Invocation(env, this.#options, budget, this.#definitions, this.gate.held)
        this.#invocations = [invocation, ...this.#invocations.filter(({ isOver }) => !isOver)]
      }
      const isNoted = !invocation.isFinishing
      try {
        result = await invocation.serve(budget)
      } catch (error) {
        // The rest of the time may have been too short to connect again.
        if (isFirst || !(error instanceof RequestTimeoutError)) throw error
      }
      if (isNoted && invocation.hasDeclined) return { nextDueAt: new Date() }
      // Work may have come while the invocation was ending.
      if (budget.beginsForMs <= 0 || !budget.covers(result.nextDueAt)) break
    }
    await this.#workflowsDeclared()
    // An invocation repeats the held declarations at its start, but more may have come since.
    const isAdmitted = !this.#isClosing && this.#invocations[0]?.hasDeclined === false
    return isAdmitted && (await this.gate.held.repeat()) ? { nextDueAt: new Date() } : result
  }

  async [WORK_HEALTH](): Promise<WorkHealth> {
    this.#checkUsable()
    const queues = [...this.#definitions].map(({ queue }) => queue)
    // The client's calls wait for the sessions of declarations, and must not wait for this one.
    this.#checking ??= this.#withSession(
      (session) => session.health(queues),
      this.#options,
    ).finally(() => {
      this.#checking = undefined
    })
    return this.#checking
  }

  async #loadWatch(): Promise<WorkerWatch> {
    const { WorkerWatch } = await import('./worker-watch.ts')
    const { clusterId = 'default-cluster', name = 'worker', notifierConfig } = this.#options
    const { application } = this.#options.own.identity
    this.#watch ??= new WorkerWatch(this.#env, {
      alerting: notifierConfig,
      application,
      clusterId,
      name,
    })
    return this.#watch
  }

  /** Only a call of `work` stores measurements, so this measures only its steps and handlers. */
  async measure<T>(name: string, work: () => T): Promise<Awaited<T>> {
    checkName('the name of a dependency', name)
    checkCallback('the work to measure', work)
    return await (this.#caller?.measure(name, work) ?? work())
  }

  /** Running handlers may still use the client. One that calls this must not wait for itself. */
  override async close(): Promise<void> {
    const closing = this.#close()
    if (this.isCalledByWork) closing.catch(() => {})
    else await closing
  }

  async #close(): Promise<void> {
    this.#isClosing = true
    if (this.#invocations.length > 0) await Promise.all(this.#invocations.map((one) => one.stop()))
    this.#stopIntercepting?.()
    await Promise.all([super.close(), this.#declaring, this.#checking?.catch(() => {})])
  }

  protected override async beforeCall(fun?: string): Promise<void> {
    await (this.#settingUp ?? this.#declaring)
    while (this.#hasUndeclared && !this.gate.isRefused) {
      this.#settingUp ??= this.#declareMissing()
        .catch((error: unknown) => this.gate.noteRefusal(error))
        .finally(() => {
          this.#settingUp = undefined
        })
      await this.#settingUp
    }
    // An event would silently miss a workflow whose declaration was refused.
    if (fun === 'queue_event_send') await this.#workflowsDeclared()
  }

  protected override answerInstead(
    fun: string,
    call: ScheduleCall,
    keys: Promised<KeyValueStore>,
  ): Promise<object | undefined> | undefined {
    return this.gate.answerInstead(fun, call, keys)
  }

  /** Workflows repeat their declarations after an outage, so only a refusal rejects here. */
  async #workflowsDeclared(): Promise<void> {
    for (const one of this.#workflows.values()) if (this.#definitions.has(one)) await one.declared
  }

  get #caller(): Invocation | undefined {
    return this.#invocations.find(({ isCaller }) => isCaller)
  }

  get #hasUndeclared(): boolean {
    return [...this.#definitions].some(({ declared }) => declared === undefined)
  }

  /** A call of `work` that is connecting will declare everything, which saves a second session. */
  async #declareMissing(): Promise<void> {
    if (this.#loading !== undefined) {
      await this.#loading.catch(() => {})
      // If that takes long, as in a migration, a session of its own waits for the schema.
      const declared = async () => this.#invocations[0]?.declared
      await withTimeLimit(this.#env.timers, DECLARING_MS, declared, noAnswer).catch(() => {})
    }
    if (this.#hasUndeclared) await this.#declareAll()
  }

  #declareAll(options?: SessionOptions): Promise<void> {
    return this.#inSession(async (session) => {
      const all = [...this.#definitions]
      await Promise.all(all.map((one) => one.startOn(session)))
      await Promise.all(all.map((one) => one.stopOn(session)))
    }, options)
  }

  #inSession<T>(
    use: (session: WorkerSession) => Promise<T>,
    options: SessionOptions = this.#options,
  ): Promise<T> {
    const using = this.#declaring.then(() => this.#withSession(use, options))
    this.#declaring = using.catch(() => {})
    return using
  }

  async #withSession<T>(
    use: (session: WorkerSession) => Promise<T>,
    options: SessionOptions,
  ): Promise<T> {
    const { WorkerSession } = await import('./worker-session.ts')
    const session = new WorkerSession(this.#env, options)
    try {
      await session.opened()
      return await withTimeLimit(this.#env.timers, DECLARING_MS, () => use(session), noAnswer)
    } finally {
      await session.close()
    }
  }

  #consumer(queue: string, start: (client: QueueClient) => Consumer): Consumer {
    checkName('the name of a queue', queue)
    if (!workflowOfQueue(queue)) this.#options.own.define(queue)
    const definition = this.#define('consumer', queue, start)
    return {
      ...this.#stopping(definition),
      queue,
      get running() {
        return definition.running
      },
    }
  }

  #define(...given: ConstructorParameters<typeof Definition>): Definition {
    this.#checkUsable()
    const definition = new Definition(...given)
    this.#definitions.add(definition)
    this.#invocations[0]?.add(definition)
    return definition
  }

  #stopping(definition: Definition): Pick<Consumer, 'stop' | typeof Symbol.asyncDispose> {
    const stop = () => {
      this.#definitions.delete(definition)
      return definition.stop()
    }
    return { stop, [Symbol.asyncDispose]: stop }
  }

  #checkUsable(): void {
    if (this.#isClosing) throw new ClientClosedError('the client is closed')
    if (this.#options.databaseUrl === undefined)
      throw new InvalidOptionError(
        'a worker opens connections of its own: pass databaseUrl to connect, in place of pool',
      )
  }
}

function noAnswer(): RequestTimeoutError {
  return new RequestTimeoutError(
    `PostgreSQL has not stored the declarations within ${DECLARING_MS / 1000} s`,
  )
}
