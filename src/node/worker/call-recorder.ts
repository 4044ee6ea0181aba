/**
 * Stores the record of each call of `work`. An idle call costs one statement at each end. A busy
 * one also writes about once a second, because a call that is killed cannot say when and where it
 * was. A request's call that overlaps another shares its work, and therefore its record.
 */
import { randomUUID } from 'node:crypto'
import { type Cancel, type Env, foldIds } from '../../core/base/index.ts'
import type { RecentRecords } from '../../core/storage/index.ts'
import { errorLine } from '../../core/wire/index.ts'
import {
  CALL_LIMITS,
  CALLS_KEPT_SECONDS,
  type CallEnd,
  type CallRecord,
  signPauseSeconds,
  storedCall,
  type Task,
} from '../management/workers/call-record.ts'
import type { WorkResult } from './api.ts'
import type { TimeBudget } from './time-budget.ts'

type Identity = Pick<CallRecord, 'name' | 'release'>

/** What has happened in one call. It may need several invocations, one after another. */
interface Call extends Pick<CallRecord, 'for_ms' | 'id' | 'is_scheduled' | 'started_at'> {
  busy_at?: number
  tasks: number
  readonly begun: Map<string, Task>
}

/** Most busy calls end sooner, and so need no further statement. */
const FIRST_SIGN_MS = 250
const QUEUES_MAX = 200
const BEGUN_MAX = 20
const RUNNING_MAX = 5
const STEP_CHARACTERS_MAX = 100

const calls = new WeakMap<TimeBudget, Call>()

export class CallRecorder {
  readonly #env: Env
  readonly #records: RecentRecords
  readonly #worker: Identity
  readonly #running = new Set<Task>()
  #queues: readonly string[] = []
  #call: Call | undefined
  #cancelSign: Cancel | undefined
  /** The writes run one at a time, so that the last one stays. It never rejects. */
  #written: Promise<unknown> = Promise.resolve()
  /**
   * Resolves when the start is stored, with the time at which any worker had last written before,
   * in Unix seconds. That is undefined if the write has failed.
   */
  begun: Promise<number | undefined> = Promise.resolve(undefined)

  constructor(env: Env, records: RecentRecords, worker: Identity) {
    this.#env = env
    this.#records = records
    this.#worker = worker
  }

  /** @param budgets Those of the calls that the invocation has got so far. */
  begin(budgets: readonly TimeBudget[], queues: readonly string[]): void {
    const budget = budgets.findLast(({ isScheduled }) => isScheduled) ?? budgets[0]
    if (budget === undefined) return
    this.#queues = [...new Set(queues)].sort().slice(0, QUEUES_MAX)
    this.#call = this.#callOf(budget)
    this.begun = this.#write()
  }

  /** Takes a further call. That of a scheduler gets its own record, which ends the earlier one. */
  join(budget: TimeBudget): void {
    if (this.#call === undefined || !budget.isScheduled || calls.get(budget) === this.#call) return
    void this.#write({ next_due_at: this.#env.clock.wall() })
    this.#call = this.#callOf(budget)
    if (this.#cancelSign !== undefined) this.keepSigning()
    this.begun = this.#write()
  }

  /** Notes work that has begun, until the returned function is called. */
  watch({ queue, step }: Task): Cancel {
    const task = { queue, step: step && foldIds(step).slice(0, STEP_CHARACTERS_MAX) }
    const call = this.#call
    if (call !== undefined) {
      call.tasks++
      if (call.begun.size < BEGUN_MAX) call.begun.set(`${queue}\n${task.step}`, task)
    }
    this.#running.add(task)
    this.keepSigning()
    return () => void this.#running.delete(task)
  }

  /** Makes the call give signs of life until its end. */
  keepSigning(): void {
    if (this.#call === undefined) return
    this.#call.busy_at ??= this.#env.clock.wall()
    if (this.#cancelSign === undefined) this.#signIn(FIRST_SIGN_MS)
  }

  /**
   * Never rejects.
   * @param result Undefined if the call rejects.
   */
  async end(result: WorkResult | undefined): Promise<void> {
    this.#cancelSign?.()
    const dueAt = result?.nextDueAt
    const end = result ? { next_due_at: dueAt ? dueAt.getTime() / 1000 : undefined } : FAILED
    const written = this.#write(end)
    this.#call = undefined
    await written
  }

  #signIn(ms: number): void {
    const { clock, timers } = this.#env
    this.#cancelSign = timers.after(ms, async () => {
      await this.#write()
      if (this.#call !== undefined)
        this.#signIn(Math.round(1000 * signPauseSeconds(clock.wall() - this.#call.started_at)))
    })
  }

  #callOf(budget: TimeBudget): Call {
    const { forMs, isScheduled, startedAt } = budget
    const call = calls.get(budget) ?? {
      ...{ id: randomUUID(), is_scheduled: isScheduled, started_at: startedAt },
      ...{ for_ms: Number.isFinite(forMs) ? forMs : undefined, tasks: 0, begun: new Map() },
    }
    calls.set(budget, call)
    return call
  }

  #write(end?: CallEnd): Promise<number | undefined> {
    const call = this.#call
    if (call === undefined) return Promise.resolve(undefined)
    const { clock, log } = this.#env
    const write = async (): Promise<number> => {
      const now = clock.wall()
      const record: CallRecord = {
        ...this.#worker,
        ...call,
        queues: this.#queues,
        seen_at: now,
        begun: [...call.begun.values()],
        running: end === undefined ? this.#runningTasks() : [],
        end,
      }
      const latestMs = await this.#records.write(storedCall(record), CALL_LIMITS, 1000 * now)
      return Math.max(0, latestMs / 1000 - CALLS_KEPT_SECONDS)
    }
    const written = this.#written.then(write).catch((error: unknown) => {
      log.scope('core.persistence').debug(`a call of work was not recorded: ${errorLine(error)}`)
      return undefined
    })
    this.#written = written
    return written
  }

  /** A step says more than the run around it, so such a run is left out. */
  #runningTasks(): Task[] {
    const all = [...this.#running]
    const withSteps = new Set(all.flatMap(({ queue, step }) => (step === undefined ? [] : queue)))
    const tasks = all.filter(({ queue, step }) => step !== undefined || !withSteps.has(queue))
    const distinct = new Map(tasks.map((task) => [`${task.queue}\n${task.step}`, task]))
    return [...distinct.values()].slice(0, RUNNING_MAX)
  }
}

const FAILED: CallEnd = { has_failed: true }
