/**
 * The work of one call of `work`, and of those that overlap it, from connecting to disconnecting.
 * It takes work until the latest call's time for that is over, or until nothing is due within that
 * time. Then it lets the running steps finish, interrupts those that do not, and hands their runs
 * back.
 *
 * Most calls have nothing to do. So it first declares its definitions on a single connection, and
 * asks whether anything is due. Only then does it start its consumers and the background work.
 */
import { AsyncLocalStorage } from 'node:async_hooks'
import { type Cancel, currentContext, type Env, keptInWork } from '../../core/base/index.ts'
import { RequestTimeoutError } from '../../core/client/errors.ts'
import { WorkTimeLimitError } from '../../jobs/client/job-errors.ts'
import type { TimeLimit } from '../../jobs/client/run-handler.ts'
import { callError } from '../../jobs/database-client/index.ts'
import { LATE_ATTEMPTS_MAX } from '../../jobs/workflows/step-retries.ts'
import type { AlertRounds } from './alert-rounds.ts'
import type { WorkResult } from './api.ts'
import type { Definition } from './definition.ts'
import type { HeldDeclarations } from './held-declarations.ts'
import type { TimeBudget } from './time-budget.ts'
import { type SessionOptions, WorkerSession } from './worker-session.ts'

/** How often a busy worker checks whether it has become idle. */
const CHECK_MS = 50
/** How often a worker that waits for due work asks whether that is still due. */
const WAIT_MS = { min: 200, max: 2_000 }
/** Work waits for the alerts during at most this part of its time. */
const HEAD_START = { share: 0.25, msMax: 5_000 }
/** A call waits for at most this part of its time to learn whether it is idle. */
const ASKING = { share: 0.25, msMax: 2_000 }
/** How long `close` waits for running steps, as a node that stops does. */
const STOP_MS = 30_000
/**
 * Work that has had this share of the longest possible time would not fit into another call either.
 */
const FULL_SHARE = 0.9

/** Handlers and steps inherit it from the start of their consumer. */
const current = keptInWork(new AsyncLocalStorage<Invocation>())

interface Watched {
  readonly beganMs: number
  readonly isRun: boolean
  onEnd(error: WorkTimeLimitError): void
}

export class Invocation implements TimeLimit {
  readonly #env: Env
  readonly #definitions: ReadonlySet<Definition>
  readonly #held: HeldDeclarations
  readonly #session: WorkerSession
  readonly #started = new Set<Definition>()
  readonly #watched = new Set<Watched>()
  readonly #stopRequest = Promise.withResolvers<true>()
  readonly #declared = Promise.withResolvers<void>()
  readonly #result: Promise<WorkResult>
  /** A request may add a definition later, and must not lend it its context. */
  readonly #inContext = current.run(this, currentContext)
  /** It is that of the call with the most time, which keeps the process from being frozen. */
  #budget: TimeBudget
  /** The calls that have come while it was connecting. */
  readonly #early: TimeBudget[] = []
  #state: 'opening' | 'working' | 'finishing' | 'over' = 'opening'
  /** Whether the application has closed the worker, which it may do in any state. */
  #isClosed = false
  /** The time that loading the code and connecting have taken, and that no step could use. */
  #openingMs = 0
  /** The number of declarations that are under way. The session may not know all queues yet. */
  #declaring = 0
  /** Counts its calls and declarations. One that comes during the idle check makes that void. */
  #arrivals = 0
  /** It is set if the invocation has found nothing to do, and ends without having started. */
  #idleResult: WorkResult | undefined

  constructor(
    env: Env,
    options: SessionOptions,
    budget: TimeBudget,
    definitions: ReadonlySet<Definition>,
    held: HeldDeclarations,
  ) {
    this.#env = env
    this.#budget = budget
    this.#definitions = definitions
    this.#held = held
    this.#session = new WorkerSession({ ...env, timeLimit: this } as Env, {
      ...options,
      isDormant: true,
    })
    this.#result = this.#run()
  }

  get isOver(): boolean {
    return this.#state === 'over'
  }

  /** A call that comes now only waits for the end, and is neither noted nor recorded. */
  get isFinishing(): boolean {
    return this.#state === 'finishing'
  }

  /** Whether a further call need not wait for the steps that this invocation lets finish. */
  get takesCalls(): boolean {
    return !this.isOver && !(this.#state === 'finishing' && this.#hasWork)
  }

  get #queues(): string[] {
    return [...this.#definitions].map(({ queue }) => queue)
  }

  /** Hooks such as `onFailed` are watched, but belong to no delivery. */
  get #hasWork(): boolean {
    return this.#session.hasWork || this.#watched.size + this.#declaring > 0
  }

  /** Resolves when it has declared its first definitions, or has ended without doing so. */
  get declared(): Promise<void> {
    return this.#declared.promise
  }

  /** Whether it has left work to a deployment that has replaced this one. */
  get hasDeclined(): boolean {
    return this.#session.queues.deployments.hasDeclined
  }

  /** Whether the present code is one of its handlers or steps. */
  get isCaller(): boolean {
    return current.getStore() === this && !this.isOver
  }

  measure<T>(name: string, work: () => T): Promise<Awaited<T>> {
    return this.#session.dependencies.measure(name, work)
  }

  /** Resolves when the invocation or the time of this call is over. */
  async serve(budget: TimeBudget): Promise<WorkResult> {
    if (this.#state === 'finishing') {
      await this.#within(budget.leftMs, Promise.allSettled([this.#result]))
      return dueNow()
    }
    this.#arrivals++
    const { isEndless, isScheduled, startedAt } = budget
    const beganMs = Math.floor(1000 * startedAt)
    const isCurrent = this.#session.queues.deployments.noteCall({ beganMs, isEndless, isScheduled })
    if (isCurrent && this.#state === 'working') void this.#becomeCurrent()
    if (this.#state === 'working') this.#session.queues.wake()
    if (this.#state === 'opening') this.#early.push(budget)
    else this.#session.calls.join(budget)
    if (this.#state === 'working') this.#session.alerts?.beginFor(budget)
    if (budget.outlasts(this.#budget)) this.#budget = budget
    const result = await this.#within(budget.leftMs, this.#result)
    return result ?? (budget === this.#budget ? this.#result : dueNow())
  }

  add(definition: Definition): void {
    if (this.#state === 'working') void this.#start(definition)
  }

  async stop(): Promise<void> {
    this.#isClosed = true
    this.#stopRequest.resolve(true)
    await Promise.allSettled([this.#result])
  }

  watch(...[onEnd, { isRun = false, task }]: Parameters<TimeLimit['watch']>): Cancel {
    const watched = { beganMs: this.#env.clock.monotonic(), isRun, onEnd }
    this.#watched.add(watched)
    const ended = task && this.#session.calls.watch(task)
    return () => {
      this.#watched.delete(watched)
      ended?.()
    }
  }

  async excuse(
    ...[error, { queue, subscriberId }, { attempt, messageId }]: Parameters<TimeLimit['excuse']>
  ): Promise<boolean> {
    const isLate = error instanceof WorkTimeLimitError && error.beganLate
    if (!isLate || attempt > LATE_ATTEMPTS_MAX) return false
    return this.#session.queues.excuse(queue, { id: messageId, attempt, consumer: subscriberId })
  }

  async #start(definition: Definition): Promise<void> {
    this.#arrivals++
    this.#started.add(definition)
    this.#declaring++
    await this.#inContext(() => definition.startOn(this.#session))
    this.#arrivals++
    this.#declaring--
  }

  /** The scheduler's call has joined this invocation, which may follow a deploy or a rollback. */
  async #becomeCurrent(): Promise<void> {
    const { deployments } = this.#session.queues
    const confirm = async (one: Definition): Promise<void> => {
      if (!one.isOn(this.#session)) return this.#start(one)
      if (await deployments.admits(one.queue)) await deployments.applyTriggers(one.queue)
    }
    this.#declaring++
    await this.declared
    // The scheduler's next call makes up for a failure.
    if (this.#state === 'working') await Promise.allSettled([...this.#definitions].map(confirm))
    await this.#repeatHeld()
    this.#declaring--
  }

  /** A call without a time limit never ends, so a rollback must take effect while it lasts. */
  async #repeatHeld(): Promise<void> {
    if (this.#state !== 'working' || this.#isClosed || this.hasDeclined) return
    this.#declaring++
    if (await this.#held.repeat()) this.#arrivals++
    this.#declaring--
  }

  async #run(): Promise<WorkResult> {
    let result: WorkResult | undefined
    try {
      const done = Promise.race([this.#work(), this.#stopRequest.promise])
      // Taking work ends on time even while a statement hangs. A later call may extend that time.
      let isDone: true | undefined
      do isDone = await this.#within(this.#budget.beginsForMs, done)
      while (!isDone && this.#budget.beginsForMs > 0)
      result = await this.#finish()
      return result
    } finally {
      this.#declared.resolve()
      this.#state = 'finishing'
      for (const definition of this.#started) definition.forget(this.#session)
      await this.#within(this.#budget.leftMs, this.#session.close(result))
      this.#state = 'over'
    }
  }

  /** Resolves when there is nothing to do within the budget. */
  async #work(): Promise<true> {
    const { clock } = this.#env
    const session = this.#session
    const beganMs = clock.monotonic() - this.#budget.loadingMs
    await this.#begin()
    if (!session.isStarted) return true
    this.#openingMs = clock.monotonic() - beganMs
    for (let pauseMs = CHECK_MS; Number.isFinite(this.#budget.forMs);) {
      await session.pause(pauseMs)
      if (this.#state !== 'working') return true
      pauseMs = CHECK_MS
      if (!session.isIdle || this.#hasWork) continue
      session.forgetStopped()
      // The database may be back before the end.
      const inMs = await this.#idleForMs().catch(() => 0)
      if (inMs > this.#budget.beginsForMs && !this.#hasWork) return true
      session.calls.keepSigning()
      pauseMs = Math.min(WAIT_MS.max, Math.max(WAIT_MS.min, inMs))
    }
    session.calls.keepSigning()
    return this.#stopRequest.promise
  }

  /** Declares the definitions, and starts the session unless the invocation is idle or over. */
  async #begin(): Promise<void> {
    const session = this.#session
    await session.opened()
    if (this.#state !== 'opening') return
    const isBusy = this.#budget.isEndless || session.queues.hasFoundWork(this.#queues)
    if (isBusy) await session.activate()
    if (this.#state !== 'opening') return
    const calls = this.#early.splice(0)
    session.calls.begin(calls, this.#queues)
    if (session.alerts !== undefined) await this.#alertFirst(session.alerts, calls)
    if (this.#state !== 'opening') return
    this.#state = 'working'
    session.prepare()
    if (isBusy) session.start()
    const declared = this.#declareAll()
    if (!isBusy) {
      this.#idleResult = await this.#askIfIdle(declared)
      if (this.#idleResult !== undefined || this.#state !== 'working') return
      await session.activate().catch(async (error: unknown) => {
        // Consumers that were left waiting would each report the end of their client.
        await Promise.all([...this.#started].map((one) => one.stopOn(session)))
        throw error
      })
      if (this.#state !== 'working') return
      session.start()
    }
    await declared
  }

  async #declareAll(): Promise<void> {
    this.#declaring++
    await this.#session.queues.deployments.renewingTogether(() =>
      Promise.all([...this.#definitions].map((one) => this.#start(one))),
    )
    this.#declaring--
    this.#declared.resolve()
    void this.#repeatHeld()
  }

  /** Resolves with the result of the call, or with undefined if the session must start. */
  async #askIfIdle(declared: Promise<void>): Promise<WorkResult | undefined> {
    const ask = async () => {
      await declared
      const arrivals = this.#arrivals
      // The call then counts as busy, and its other statements report a database that is down.
      const inMs = await this.#session.idleForMs().catch(() => 0)
      return arrivals === this.#arrivals ? inMs : 0
    }
    // One declaration that hangs must not hold up the work of all queues.
    const limitMs = Math.min(ASKING.msMax, ASKING.share * this.#budget.beginsForMs)
    const inMs = (await this.#within(limitMs, ask())) ?? 0
    return inMs > Math.max(0, this.#budget.beginsForMs) && !this.#hasWork ? dueIn(inMs) : undefined
  }

  /** The work may crash or block the process, and the alert about just that must still get out. */
  async #alertFirst(alerts: AlertRounds, calls: readonly TimeBudget[]): Promise<void> {
    for (const budget of calls) alerts.beginFor(budget)
    const headStartMs = Math.min(HEAD_START.msMax, HEAD_START.share * this.#budget.beginsForMs)
    if (alerts.round !== undefined) await this.#within(headStartMs, alerts.round)
    for (const budget of this.#early) {
      this.#session.calls.join(budget)
      alerts.beginFor(budget)
    }
  }

  /** Before it ends, an invocation does the searches that a node would do in the next seconds. */
  async #idleForMs(): Promise<number> {
    const inMs = await this.#session.nextDueInMs()
    if (inMs <= this.#budget.beginsForMs) return inMs
    await this.#session.catchUp('all')
    return this.#session.nextDueInMs()
  }

  async #finish(): Promise<WorkResult> {
    const [budget, session] = [this.#budget, this.#session]
    const hasBegun = this.#state === 'working'
    const knowsAllQueues = this.#declaring === 0
    this.#state = 'finishing'
    if (!hasBegun && this.#isClosed) return dueNow()
    if (!hasBegun) throw notBegun(budget)
    const stopped = Promise.all([
      session.alerts?.round,
      session.queues.dispatcher.finish(),
      ...[...this.#started].map((one) => one.stopOn(session)),
    ])
    const closed = this.#stopRequest.promise.then(() => session.pause(STOP_MS))
    await this.#within(budget.runsForMs, Promise.race([stopped, closed]))
    if (!session.isStarted && this.#idleResult === undefined && !this.#isClosed)
      throw notBegun(budget)
    if (!session.isStarted) return this.#idleResult ?? dueNow()
    // A run stores the interruption of its steps, and is then suspended. The second pass is for a
    // run whose function awaits something else.
    for (const ofRuns of [false, true]) {
      this.#interrupt(ofRuns)
      await this.#within(Math.min(budget.closingMs, budget.leftMs) / 2, stopped)
    }
    // The last step may have ended a job that another one waits for, or have returned a permit.
    const isSettled = await this.#within(
      Math.min(budget.closingMs, budget.leftMs) / 3,
      session.catchUp('releases'),
    )
    const inMs = await this.#within(
      Math.min(budget.closingMs, budget.leftMs) / 2,
      session.nextDueInMs(),
    ).catch((error: unknown) => {
      throw callError(error, 'function')
    })
    if (inMs === undefined || isSettled === undefined || !knowsAllQueues) return dueNow()
    return dueIn(inMs)
  }

  #interrupt(ofRuns: boolean): void {
    const { closingMs, forMs } = this.#budget
    const nowMs = this.#env.clock.monotonic()
    for (const { beganMs, isRun, onEnd } of [...this.#watched]) {
      if (isRun && !ofRuns) continue
      const ranMs = nowMs - beganMs
      const beganLate = ranMs < FULL_SHARE * (forMs - closingMs - this.#openingMs)
      onEnd(new WorkTimeLimitError(this.#explain({ beganLate, isRun, ranMs }), { beganLate }))
    }
  }

  #explain(work: { beganLate: boolean; isRun: boolean; ranMs: number }): string {
    const call = `work({ forMs: ${this.#budget.forMs} })`
    const remedies =
      'divide it into shorter steps, save checkpoints, raise forMs and the time limit of the host, or run it on a node'
    if (work.beganLate && this.#isClosed) return 'it was interrupted, because the worker was closed'
    if (work.isRun)
      return `the run could not be handed back before the end of ${call}, and is delivered again: either the database does not answer, or the function awaits something outside a step`
    if (work.beganLate)
      return `it was interrupted, because the time of ${call} was over; set stepMs to the time that it needs. If it needs most of forMs, ${remedies}`
    return `it does not fit into ${call}, which gave it ${(work.ranMs / 1000).toFixed(1)} s: ${remedies}`
  }

  /** Resolves with undefined if the promise takes longer. */
  async #within<T>(ms: number, promise: Promise<T>): Promise<T | undefined> {
    if (ms === Number.POSITIVE_INFINITY) return promise
    const late = Promise.withResolvers<undefined>()
    const cancel = this.#env.timers.after(Math.max(0, Math.ceil(ms)), () => late.resolve(undefined))
    return Promise.race([promise, late.promise]).finally(cancel)
  }
}

function notBegun({ forMs }: TimeBudget): RequestTimeoutError {
  return new RequestTimeoutError(
    `work could not connect to PostgreSQL and set up its schema early enough to begin a step within ${forMs} ms: check the database, raise forMs, or call setUp() when you deploy`,
  )
}

function dueIn(ms: number): WorkResult {
  return { nextDueAt: Number.isFinite(ms) ? new Date(Date.now() + Math.max(0, ms)) : null }
}

function dueNow(): WorkResult {
  return { nextDueAt: new Date() }
}
