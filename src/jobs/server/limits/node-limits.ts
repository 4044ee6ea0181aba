/** Runs the rounds of the limits that this node keeps, and wakes the runs whose turn has come. */

import type { Env } from '../../../core/base/index.ts'
import { type Cancel, describeThrown } from '../../../core/base/index.ts'
import type { WorkTable } from '../../../core/telemetry/index.ts'
import type { QueueStorage } from '../../storage/index.ts'
import { type LimitTable, LocalLimitTable, openMemoryStorage } from '../../storage/index.ts'
import type { QueueKwargs } from '../../wire/index.ts'
import {
  isOpenJob,
  JOB_RELAY_PREFIX,
  type JobState,
  LIMITS_QUEUE,
  type LimitAnswer,
  type LimitStatus,
  type LimitWaiter,
  type StepLimit,
} from '../../wire/index.ts'
import { holderText, type LimitFacts } from '../diagnosis/limit-doctor.ts'
import type { QueueRegistry } from '../registry/queue-registry.ts'
import { factsAbout, isStalled, statusOf } from './limit-reports.ts'
import { LimitRound, type LimitState, type RoundRequest } from './limit-round.ts'
import { LoweredLimits } from './lowered-limits.ts'
import { type LinePage, WAITERS_READ } from './turns.ts'

/** A sweep finds the rounds that have failed, or whose timer was lost with its node. */
const SWEEP_MS = 5_000
/**
 * The limits' node has this long to restart. The jitter lets one node take over before the others.
 */
const TAKE_OVER = { afterMs: 25_000, jitterMs: 5_000 }

interface Asked extends PromiseWithResolvers<LimitAnswer> {
  readonly limit: StepLimit
  /** It is undefined if only the time has come. */
  readonly request: RoundRequest | undefined
}

export interface LimitsHost {
  readonly env: Env
  readonly work: WorkTable | undefined
  storage(): QueueStorage | undefined
  signal(signal: QueueKwargs<'queue_job_signal'>): Promise<{ readonly state: string }>
  /** Declares the queue whose node keeps the limits. */
  declareQueue(): Promise<unknown>
  /** Creates that queue anew, because its node is lost. A queue in PostgreSQL never is. */
  replaceQueue?(): Promise<unknown>
}

export class NodeLimits {
  readonly #host: LimitsHost
  readonly #lowered: LoweredLimits | undefined
  #opened: LimitTable | undefined
  /** The requests for the next round of each limit that is in a round now. */
  readonly #asked = new Map<string, Asked[]>()
  readonly #timers = new Map<string, Cancel>()
  /** It is set while this node keeps the limits. */
  #stopSweeping: Cancel | undefined
  #cancelTakeOver: Cancel | undefined
  #declaring: Promise<unknown> | undefined
  #isClosed = false
  /** The limits that were reported as stalled, until their lines are empty. */
  #stalled = new Set<string>()
  /** What the last sweep has found, for the doctor. */
  facts: LimitFacts = {}

  constructor(host: LimitsHost) {
    this.#host = host
    this.#lowered = host.work && new LoweredLimits(host.env.clock, host.work)
  }

  start(queues: QueueRegistry): void {
    const sweep = () => void this.#sweep().catch(this.#report)
    const follow = ({ name }: { name: string }) => {
      if (name === LIMITS_QUEUE && !this.#isClosed)
        this.#stopSweeping ??= this.#host.env.timers.every(SWEEP_MS, sweep)
    }
    const removed = ({ name }: { name: string }) => {
      if (name !== LIMITS_QUEUE) return
      this.#stopKeeping()
      this.#dismissWaiters().catch(this.#report)
    }
    for (const queue of queues.list()) follow(queue)
    queues.observe({ created: follow, removed })
  }

  close(): void {
    this.#isClosed = true
    this.#cancelTakeOver?.()
    this.#stopKeeping()
  }

  /** Resolves when the change is stored. Requests that come during a round share the next one. */
  ask(limit: StepLimit, request?: RoundRequest): Promise<LimitAnswer> {
    const asked = { limit, request, ...Promise.withResolvers<LimitAnswer>() }
    const next = this.#asked.get(limit.name)
    if (next === undefined) void this.#runRounds(limit.name, [asked])
    else next.push(asked)
    return asked.promise
  }

  /** The node declares the queue, because a worker may lack the right to. */
  declareQueue(): Promise<unknown> {
    this.#declaring ??= this.#host.declareQueue().finally(() => {
      this.#declaring = undefined
    })
    return this.#declaring
  }

  /**
   * Takes up the rounds that are due, and resolves with the time until the next for these queues.
   */
  async nextRoundInMs(queues: readonly string[]): Promise<number> {
    const { all = [], nowMs = 0 } = (this.#isKeeping && (await this.#sweep())) || {}
    const awaited = all.filter((state) => state.queues.some((name) => queues.includes(name)))
    return (
      awaited.reduce((ms, { dueMs }) => Math.min(ms, dueMs ?? ms), Number.POSITIVE_INFINITY) - nowMs
    )
  }

  async list(): Promise<LimitStatus[]> {
    const { nowMs, states } = await this.#table.list()
    return states.map((text) => statusOf(JSON.parse(text) as LimitState, nowMs))
  }

  /** Updates the facts without running a round, for a passive node. */
  async look(): Promise<void> {
    const { nowMs, states } = await this.#table.list()
    const all = states.map((text) => JSON.parse(text) as LimitState)
    this.facts = factsAbout(all, nowMs, this.#host.env.clock.wall())
  }

  /** Resolves with false if no limit of this name is paused. */
  async resume(name: string): Promise<boolean> {
    if (!(await this.list()).some((one) => one.name === name && one.pausedMs > 0)) return false
    await this.ask({ name }, { to: 'resume' })
    await this.#sweep().catch(this.#report)
    return true
  }

  /**
   * Called when the node with the limits is unreachable. If no reachable node has them a while
   * later, this node starts them empty. The two queues are merged if the other node returns.
   */
  takeOverSoon(): void {
    if (this.#isClosed) return
    const { random, timers } = this.#host.env
    const afterMs = TAKE_OVER.afterMs + random.next() * TAKE_OVER.jitterMs
    this.#cancelTakeOver ??= timers.after(afterMs, () => {
      this.#cancelTakeOver = undefined
      this.#host.replaceQueue?.().catch(this.#report)
    })
  }

  get #table(): LimitTable {
    this.#opened ??= tableOf(this.#host)
    return this.#opened
  }

  get #isKeeping(): boolean {
    return this.#stopSweeping !== undefined
  }

  #stopKeeping(): void {
    this.#stopSweeping?.()
    this.#stopSweeping = undefined
    for (const cancel of this.#timers.values()) cancel()
    this.#timers.clear()
    this.facts = {}
  }

  /**
   * Wakes all waiters, so that they ask the node that has the limits now. No line or pause is left
   * for the next take-over.
   */
  async #dismissWaiters(): Promise<void> {
    for (const { name } of await this.list()) {
      let waiters: LimitWaiter[]
      do {
        const stored = await this.#table.read(name, '', WAITERS_READ)
        if (this.#isKeeping || this.#isClosed) return
        const state = JSON.parse(stored.state ?? 'null') as LimitState | null
        waiters = [...(state?.offers ?? []), ...pageOf('', stored.waiters).waiters]
        await Promise.all(waiters.map(({ ticket }) => this.ask({ name }, { to: 'leave', ticket })))
        await Promise.all(waiters.map((one) => this.#wake({ name }, one).catch(this.#report)))
      } while (waiters.length > 0)
      await this.ask({ name }, { to: 'resume' })
    }
  }

  /** Never rejects. A swap fails only if that of another node has succeeded. */
  async #runRounds(name: string, next: Asked[]): Promise<void> {
    this.#asked.set(name, next)
    while (next.length > 0) {
      const batch = next.splice(0)
      try {
        if (!(await this.#round(name, batch))) next.unshift(...batch)
      } catch (error) {
        for (const { reject } of batch) reject(error)
      }
    }
    this.#asked.delete(name)
  }

  async #round(name: string, batch: readonly Asked[]): Promise<boolean> {
    const { nowMs, state: before, waiters } = await this.#table.read(name, '', WAITERS_READ)
    const old = JSON.parse(before ?? 'null') as LimitState | null
    const taker = batch.findLast(({ request }) => request?.to === 'take')
    const { limit } = taker ?? old ?? (batch[0] as Asked)
    const pages = [pageOf('', waiters)]
    if (waiters.length === WAITERS_READ && old?.cursor) {
      const further = await this.#table.read(name, old.cursor, WAITERS_READ)
      pages.push(pageOf(old.cursor, further.waiters))
    }
    const round = new LimitRound(limit, old, pages, nowMs)
    const wasPaused = round.isPaused
    const state = round.decide(batch.flatMap(({ request }) => request ?? []))
    const change = {
      before,
      state: JSON.stringify(state),
      expiresMs: state.dueMs === null ? round.idleAtMs : null,
      joined: [...round.joined].map(([key, waiter]) => ({ key, value: JSON.stringify(waiter) })),
      left: [...round.left],
    }
    if (change.state !== before && !(await this.#table.write(name, change))) return false

    for (const { request, resolve } of batch) resolve(round.answerTo(request))
    for (const waiter of round.called) this.#wake(limit, waiter).catch(this.#report)
    this.#schedule(state, nowMs)
    const takers = batch.flatMap(({ request }) => (request?.to === 'take' ? request.queue : []))
    this.#lowered?.note(old?.limit, limit, takers)
    if (round.isPaused && !wasPaused)
      this.#host.env.log
        .scope('queue')
        .warn(
          `limit '${name}' is paused for ${((state.pausedUntilMs - nowMs) / 1000).toFixed(1)} s, because a step got a 429, 503 or 529 with Retry-After. If you often exceed the provider's rate, lower the limit`,
        )
    return true
  }

  async #wake(limit: StepLimit, { queue, run, ticket }: LimitWaiter): Promise<void> {
    const signal = { queue_name: queue, job_id: run, name: JOB_RELAY_PREFIX + ticket }
    const { state } = await this.#host.signal(signal)
    if (!isOpenJob(state as JobState)) await this.ask(limit, { to: 'leave', ticket })
  }

  #schedule({ dueMs, limit }: LimitState, nowMs: number): void {
    this.#timers.get(limit.name)?.()
    this.#timers.delete(limit.name)
    if (dueMs === null || !this.#isKeeping) return
    const run = () => {
      this.#timers.delete(limit.name)
      this.ask(limit).catch(this.#report)
    }
    this.#timers.set(limit.name, this.#host.env.timers.after(Math.max(0, dueMs - nowMs), run))
  }

  async #sweep(): Promise<{ all: LimitState[]; nowMs: number } | undefined> {
    const { nowMs, states } = await this.#table.list()
    if (!this.#isKeeping) return undefined
    const all = states.map((text) => JSON.parse(text) as LimitState)
    const reported = this.#stalled
    this.#stalled = new Set()
    for (const state of all) {
      const { dueMs, limit } = state
      if (dueMs === null) continue
      if (dueMs <= nowMs || !this.#timers.has(limit.name)) this.#schedule(state, nowMs)
      if (reported.has(limit.name)) this.#stalled.add(limit.name)
      else if (isStalled(state, nowMs)) this.#warnOfStall(statusOf(state, nowMs))
    }
    this.facts = factsAbout(all, nowMs, this.#host.env.clock.wall())
    return { all, nowMs }
  }

  #warnOfStall({ holders, name }: LimitStatus): void {
    const oldest = holders.map((holder) => `; ${holderText(holder)}`).join('')
    this.#stalled.add(name)
    this.#host.env.log
      .scope('queue')
      .warn(
        `the same attempts have held all permits of limit '${name}' for over a minute, while other steps wait${oldest}. If they wait for a run that needs this limit too, they never end: wait for it outside the step, with run.child`,
      )
  }

  /** An outage is reported elsewhere. A sweep, or the waiting step itself, tries again. */
  readonly #report = (error: unknown): void => {
    const log = this.#host.env.log.scope('queue')
    if (log.debugOn) log.debug(`a limit could not serve its line: ${describeThrown(error).message}`)
  }
}

function pageOf(after: string, texts: readonly string[]): LinePage {
  return { after, waiters: texts.map((text) => JSON.parse(text) as LimitWaiter) }
}

function tableOf(host: LimitsHost): LimitTable {
  const storage = host.storage() ?? openMemoryStorage()
  if ('shared' in storage) return storage.shared.limits
  // Setting the wall clock must not shorten a window or a lease.
  const { clock } = host.env
  const offsetMs = clock.wall() * 1000 - clock.monotonic()
  return new LocalLimitTable(storage, () => Math.ceil(clock.monotonic() + offsetMs))
}
