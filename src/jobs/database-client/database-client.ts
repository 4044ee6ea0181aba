/**
 * The client whose calls run in this process, on the database. Nothing tells it of a change,
 * because `LISTEN` works neither behind a pooler nor in a frozen process. So it turns each long
 * poll into one read, followed by a pause if there is no news.
 */

import {
  type Cancel,
  type Clock,
  type Env,
  macroTurn,
  type Timers,
  unlessAborted,
  withTimeLimit,
} from '../../core/base/index.ts'
import {
  ClientClosedError,
  RequestTimeoutError,
  TooManyPendingError,
} from '../../core/client/errors.ts'
import type { CallOptions } from '../../core/client/options.ts'
import type { KeyValueStore, Promised } from '../../core/storage/index.ts'
import { InvalidOptionError } from '../../core/wire/index.ts'
import { type ProgramOptions, SendingClient } from '../api/sending-client.ts'
import { type EraseOptions, type EraseTarget, erase } from '../client/erase.ts'
import type { Job, SubmitOptions } from '../client/job-api.ts'
import type { SendOptions } from '../client/queue-sender.ts'
import { transactionOfCall } from '../client/transactional-send.ts'
import type { DirectCall } from '../server/for-clients.ts'
import { ClientQueues, type ClientQueuesOptions } from '../server/for-clients.ts'
import type { ClientDatabase } from '../storage/for-clients.ts'
import type { Erased } from '../wire/browser.ts'
import type { JobReference, OutputPage } from '../wire/index.ts'
import { QUEUE_WAIT_SECONDS_MAX } from '../wire/index.ts'
import { callError, rethrowSendError } from './errors.ts'

const HANDS_OVER =
  /_(?:send|submit|many|start|signal|request|cancel|retry|fork|schedule|resume|trigger|backfill|erase)$/
const CALLS_MAX = 10_000
/** `startOrSignal` validates its signal, and then its input. */
const SCHEMAS_PER_CALL_MAX = 2
const CALL_MS = 35_000
/** A poll pauses for this share of the time since the client's last call or news. */
const PAUSE_SHARE = 0.25
const PAUSE_MS_MIN = 20
const PAUSE_MS_MAX = 500
/** With any wait, `queue_job_status` reports only the jobs that have changed. */
const SHORTEST_WAIT_SECONDS = 0.001

export class PostgresClient extends SendingClient {
  /**
   * Called in the context of each call that may give a worker something to do.
   * @param stored It is undefined if that depends on a transaction of the application.
   */
  onHandOver: ((stored: Promise<unknown> | undefined) => void) | undefined
  /** Whether work has gone into a transaction since the application last waited for a job. */
  #hasUncommitted = false
  readonly #env: Env
  readonly #options: ClientQueuesOptions
  readonly #timers: DormantTimers
  readonly #database: ClientDatabase
  readonly #queues: ClientQueues
  /** The sends of one transaction share their lookups, which keeps their order. */
  readonly #ofTransactions = new WeakMap<object, ClientQueues>()
  readonly #calls = new Set<Promise<unknown>>()
  /** Each function ends the pause of a poll. */
  readonly #pauses = new Set<() => void>()
  #activeMs: number
  #closing: Promise<void> | undefined
  #isClosed = false

  constructor(env: Env, options: ProgramOptions & ClientQueuesOptions, database: ClientDatabase) {
    super(env, options)
    this.#env = env
    this.#timers = new DormantTimers(env.clock)
    this.#database = database
    this.#queues = new ClientQueues({ ...env, timers: this.#timers }, database.store, options)
    this.#options = options
    this.#activeMs = env.clock.monotonic()
  }

  async callWith(options: CallOptions, fun: string, ...args: unknown[]): Promise<unknown> {
    const { kwargs = {} } = options
    if (Number(kwargs.wait_seconds) > 0) {
      if (this.#hasUncommitted) this.onHandOver?.(Promise.resolve())
      this.#hasUncommitted = false
      return this.#poll(options, fun)
    }
    this.#activeMs = this.#env.clock.monotonic()
    const call = this.#call(options, fun, { args, kwargs })
    if (this.onHandOver && HANDS_OVER.test(fun) && kwargs.is_sent !== true) {
      const isInTransaction = transactionOfCall(options) !== undefined
      this.#hasUncommitted ||= isInTransaction
      this.onHandOver(isInTransaction ? undefined : call)
    }
    return call
  }

  /** Makes a call for a browser, which expects a long poll to last until there is news. */
  async relay(options: CallOptions, fun: string): Promise<unknown> {
    const { kwargs = {} } = options
    const { clock } = this.#env
    const waitSeconds = Math.min(Number(kwargs.wait_seconds ?? 0), QUEUE_WAIT_SECONDS_MAX)
    if (!(waitSeconds > 0)) return this.callWith(options, fun)
    for (const endMs = clock.monotonic() + 1000 * waitSeconds; ;) {
      const answer = await this.#poll(options, fun)
      if (clock.monotonic() >= endMs || hasNews(answer, kwargs.after)) return answer
    }
  }

  override send(queue: string, payload: unknown, options?: SendOptions): Promise<string> {
    return super.send(queue, payload, options).catch(rethrowSendError)
  }

  override submit<R>(queue: string, payload: unknown, options?: SubmitOptions): Promise<Job<R>> {
    return super.submit<R>(queue, payload, options).catch(rethrowSendError)
  }

  erase(target: EraseTarget, options?: EraseOptions): Promise<Erased> {
    return erase(this, target, options)
  }

  /** Only the command line asks for this. */
  queueNames(): Promise<string[]> {
    return withTimeLimit(this.#env.timers, CALL_MS, () => this.#database.store.names(), noAnswer)
  }

  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /** A worker sets up the schema and its queues before its first call. */
  protected async beforeCall(_fun?: string): Promise<void> {}

  /** A worker answers the calls that its deployment may not make. Others get undefined. */
  protected answerInstead?(
    fun: string,
    call: DirectCall & { readonly options: CallOptions },
    keys: Promised<KeyValueStore>,
  ): Promise<object | undefined> | undefined

  /** Closes the client's own connection, unless a call is under way. It never rejects. */
  protected async disconnect(): Promise<void> {
    if (this.#calls.size === 0) await this.#database.disconnect().catch(() => {})
  }

  async #close(): Promise<void> {
    this.flushSends()
    // A call that was not awaited reaches its next schema, or `callWith`, within one turn.
    await macroTurn()
    for (let passed = 0; passed < SCHEMAS_PER_CALL_MAX && this.checks?.pending; passed++) {
      await this.checks.pending
      await macroTurn()
    }
    this.flushSends()
    this.#isClosed = true
    for (const end of this.#pauses) end()
    await Promise.allSettled(this.#calls)
    this.#queues.close()
    await this.#database.close()
  }

  async #poll(options: CallOptions, fun: string): Promise<unknown> {
    const { kwargs: asked = {}, signal } = options
    const isStatus = fun === 'queue_job_status'
    const kwargs = { ...asked, wait_seconds: isStatus ? SHORTEST_WAIT_SECONDS : 0 }
    const answer = await this.#call(options, fun, { args: [], kwargs })
    if (hasNews(answer, asked.after)) this.#activeMs = this.#env.clock.monotonic()
    else await this.#pause(Number(asked.wait_seconds) * 1000, signal)
    return answer
  }

  async #pause(msMax: number, signal: AbortSignal | undefined): Promise<void> {
    if (this.#isClosed) return
    const { clock, timers } = this.#env
    const wantedMs = Math.max(PAUSE_MS_MIN, PAUSE_SHARE * (clock.monotonic() - this.#activeMs))
    const { promise, resolve } = Promise.withResolvers<void>()
    const cancel = timers.after(Math.min(wantedMs, PAUSE_MS_MAX, msMax), resolve)
    this.#pauses.add(resolve)
    try {
      await unlessAborted(promise, signal)
    } finally {
      cancel()
      this.#pauses.delete(resolve)
    }
  }

  /** The timer of the limit keeps the process alive, which the connection does not. */
  #call(options: CallOptions, fun: string, given: Arguments): Promise<unknown> {
    if (this.#isClosed) throw new ClientClosedError('the client is closed')
    this.flushSends()
    if (this.#calls.size >= CALLS_MAX)
      throw new TooManyPendingError(
        `${CALLS_MAX} requests are already pending; await some of them first`,
      )
    this.#timers.runDue()
    const copied = this.#queues.valuesOf(fun)?.copy(given.args, given.kwargs)
    if (copied === undefined) throw needsNode(fun)
    const call = withTimeLimit(
      this.#env.timers,
      CALL_MS,
      () => this.#run(options, fun, copied),
      noAnswer,
    )
    this.#calls.add(call)
    return call.finally(() => this.#calls.delete(call))
  }

  async #run(options: CallOptions, fun: string, given: DirectCall): Promise<unknown> {
    await this.beforeCall(fun)
    const { clusterKeys } = this.#database.store.tables
    const instead = await this.answerInstead?.(fun, { ...given, options }, clusterKeys)
    if (instead !== undefined) return instead
    const queues = await this.#queuesFor(options)
    const { after, queue_name: name = given.args[0] } = given.kwargs
    try {
      // A call that names no queue still needs the checks of the schema and the cluster.
      await queues.lookUp(String(name ?? ''), fun)
      if (Array.isArray(after))
        for (const { queue_name } of after as JobReference[]) await queues.lookUp(queue_name)
    } catch (error) {
      throw callError(error, 'lookup')
    }
    try {
      // The client's own time limit ends the call first.
      return await queues.service
        .resultOf(given, { timeoutMs: 2 * CALL_MS })
        .finally(() => queues.finish())
    } catch (error) {
      throw callError(error, 'function')
    }
  }

  async #queuesFor(options: CallOptions): Promise<ClientQueues> {
    const pinned = transactionOfCall(options)
    if (pinned === undefined) return this.#queues
    await pinned.inspected
    const queues =
      this.#ofTransactions.get(pinned.given) ??
      new ClientQueues(
        { ...this.#env, timers: this.#timers },
        this.#database.storeIn((parts, values) => pinned.ask(parts, values)),
        this.#options,
      )
    this.#ofTransactions.set(pinned.given, queues)
    return queues
  }
}

function noAnswer(): RequestTimeoutError {
  return new RequestTimeoutError(`no answer from PostgreSQL within ${CALL_MS / 1000} s`)
}

export function hasNews(answer: unknown, offset: unknown): boolean {
  if (Array.isArray(answer)) return answer.length > 0
  const { after, end, rewind } = answer as OutputPage
  return after !== offset || end !== null || rewind !== null
}

function needsNode(what: string): InvalidOptionError {
  return new InvalidOptionError(
    `${what} needs a node, and the client of mpreg/postgres has only the database: call it in your worker, or on a client of mpreg/client`,
  )
}

interface Arguments {
  readonly args: readonly unknown[]
  readonly kwargs: Readonly<Record<string, unknown>>
}

/** Timers for the queue system in a process that may end or be frozen after any call. */
class DormantTimers implements Timers {
  readonly #clock: Clock
  readonly #periodic = new Set<{ readonly periodMs: number; run(): void; ranMs: number }>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** The timer does not keep the process alive. The call that waits for it does. */
  after(ms: number, run: () => void): Cancel {
    const timer = setTimeout(run, ms).unref()
    return () => clearTimeout(timer)
  }

  /** The callback runs only within {@link runDue}. */
  every(periodMs: number, run: () => void): Cancel {
    const entry = { periodMs, run, ranMs: this.#clock.monotonic() }
    this.#periodic.add(entry)
    return () => void this.#periodic.delete(entry)
  }

  runDue(): void {
    const nowMs = this.#clock.monotonic()
    for (const entry of this.#periodic) {
      if (nowMs - entry.ranMs < entry.periodMs) continue
      entry.ranMs = nowMs
      entry.run()
    }
  }
}
