/**
 * The recurring messages of the queues in PostgreSQL. Every node has a timer for every schedule, so
 * no tick depends on one node. The database records which tick is due next.
 */

import type { Clock, Env } from '../../../core/base/index.ts'
import { queueRefusal, RawJson } from '../../../core/wire/index.ts'
import type {
  PostgresQueueState,
  PostgresQueueStore,
  PostgresSchedule,
  ScheduleTick,
} from '../../storage/index.ts'
import { type QueueSchedule, type QueueSendResult, TAGS_HEADER } from '../../wire/index.ts'
import { checkPostgresGuarantee } from '../engines/postgres/postgres-intake.ts'
import type { PostgresQueue } from '../engines/postgres/postgres-queue.ts'
import { checkGuarantee, defaultOptions, sendOptions } from '../front/config.ts'
import { encryptSchedule } from '../front/encryption/encrypted-sends.ts'
import { checkFairKey } from '../front/key-options.ts'
import { sendResult } from '../front/send-result.ts'
import type { FoundSchedule } from './queue-catalog.ts'
import { joinUser, splitUser, tickId } from './scheduled-owner.ts'
import {
  endsTick,
  movesOnFirst,
  type ScheduleInit,
  Schedules,
  type SchedulesDeps,
  type StoredSchedule,
} from './schedules.ts'

export interface PostgresSchedulesDeps {
  readonly env: Pick<Env, 'clock' | 'log' | 'timers'>
  /** The open queues of this node, by name. */
  readonly queues: ReadonlyMap<string, PostgresQueue>
  store(): PostgresQueueStore
}

export class PostgresSchedules {
  readonly #deps: PostgresSchedulesDeps
  readonly #schedules: Schedules
  /** The stored text of the schedules that were last applied, by queue name. */
  readonly #applied = new Map<string, string>()
  /**
   * The database server's Unix time minus this node's monotonic time, in milliseconds. The server's
   * clock decides when recurring messages are due, so a wrong clock on a node does no harm.
   */
  #serverOffsetMs: number

  constructor(deps: PostgresSchedulesDeps) {
    const { clock, log, timers } = deps.env
    this.#deps = deps
    this.#serverOffsetMs = clock.wall() * 1000 - clock.monotonic()
    const serverClock: Clock = {
      wall: () => (clock.monotonic() + this.#serverOffsetMs) / 1000,
      monotonic: clock.monotonic,
    }
    // A passive node lists the schedules, and fires none.
    const after: Env['timers']['after'] = (ms, run) =>
      deps.store().isPassive ? () => {} : timers.after(ms, run)
    this.#schedules = new Schedules({
      env: { clock: serverClock, log, timers: { ...timers, after } },
      // A tick of a replaced schedule stays due in the database, so the next poll reads that again.
      send: (...args) => this.#send(...args).finally(() => this.#applied.delete(args[0])),
      store() {},
      onSetBack: (...args) => this.#setBack(...args),
    })
  }

  /** Stores a schedule. Resolves with false if there is no such queue. */
  async add(name: string, init: ScheduleInit): Promise<boolean> {
    checkPostgresGuarantee(name, checkGuarantee(name, init.delivery_guarantee))
    const queue = this.#deps.queues.get(name)
    if (queue === undefined) return false
    sendOptions(name, init.options, defaultOptions(queue.config))
    checkFairKey(name, queue.config, init.options)
    // An erasure spares a schedule that was set after it. The estimate of the server's time lags
    // after a slow poll, and could make this schedule look older, so the time is read again.
    if (init.options.headers?.[TAGS_HEADER] !== undefined)
      for (const { nowMs } of await this.#deps.store().list(queue.number)) this.#setClock(nowMs)
    const given = encryptSchedule(queue.encryption.cipher, init)
    // Only the statement knows whether the stored times are the same, and so keep their due time.
    const { dueMs, ...added } = this.#schedules.prepare(name, given)
    await this.#deps.store().schedule(queue.number, {
      name: init.name,
      dueMs: Math.round(dueMs),
      body: JSON.stringify({ ...added, options: joinUser(added), user: undefined }),
    })
    return true
  }

  /** Resolves with whether that has changed the schedule, or with undefined if there is none. */
  async setPaused(
    name: string,
    scheduleName: string,
    isPaused: boolean,
  ): Promise<boolean | undefined> {
    const [queue, store] = [this.#deps.queues.get(name), this.#deps.store()]
    if (queue === undefined) return undefined
    // The statement fails only if another node has just changed the schedule, so the loop ends.
    for (;;) {
      const [state] = await store.list(queue.number)
      const all = JSON.parse(state?.schedules ?? '[]') as readonly PostgresSchedule[]
      const stored = all.find((one) => one.name === scheduleName)
      if (stored === undefined) return undefined
      if (stored.isPaused === isPaused) return false
      const dueMs = isPaused ? stored.dueMs : this.#schedules.dueOnResuming(scheduleIn(stored))
      if (await store.pauseSchedule(queue.number, { ...stored, dueMs, isPaused })) return true
    }
  }

  find(name: string, scheduleName: string): FoundSchedule | undefined {
    const schedule = this.#schedules.find(name, scheduleName)
    if (schedule === undefined) return undefined
    const idsAt = (dueMs: number) => [postgresTickId(name, { ...schedule, dueMs })]
    return { schedule, nowMs: this.#schedules.nowMs(), idsAt }
  }

  of(name: string): QueueSchedule[] {
    return this.#schedules.of(name)
  }

  /** Takes over the schedules of a queue, and the server's time, from a poll. */
  polled({ isPaused, name, nowMs, schedules }: PostgresQueueState): void {
    this.#setClock(nowMs)
    // A copied queue skips its ticks while it is paused, so resuming it reads them again.
    if (this.#applied.get(name) === isPaused + schedules) return
    const known = JSON.parse(schedules) as readonly PostgresSchedule[]
    this.#applied.set(name, isPaused + schedules)
    this.#schedules.removeAll(name)
    this.#schedules.restore(name, known.map(scheduleIn))
  }

  /** Stops the schedules of a queue that has been deleted. */
  forget(name: string): void {
    this.#applied.delete(name)
    this.#schedules.removeAll(name)
  }

  close(): void {
    this.#schedules.close()
  }

  #setClock(serverMs: number): void {
    this.#serverOffsetMs = serverMs - this.#deps.env.clock.monotonic()
  }

  /**
   * Sends the message of a tick. The statement that adds it also moves the schedule on, so a node
   * can be frozen at any point.
   */
  async #send(
    ...[name, schedule, options, nextMs]: Parameters<SchedulesDeps['send']>
  ): Promise<QueueSendResult> {
    const { clock } = this.#deps.env
    const { delivery_guarantee: guarantee, payload, topic } = schedule
    const id = postgresTickId(name, schedule)
    const store = this.#deps.store()
    const queue = this.#deps.queues.get(name)
    if (queue === undefined) return sendResult(clock, id, queueRefusal('queue_not_found', name))
    const tick = tickOf(schedule, nextMs)
    if (!(await store.isDue(queue.number, tick))) return sendResult(clock, id, null)
    const advance = () => store.advance(queue.number, tick)
    if (movesOnFirst(schedule) && !(await advance())) return sendResult(clock, id, null)
    const result = await queue.enqueue({
      topic,
      payload: new RawJson(payload),
      guarantee,
      options,
      id,
      tick,
    })
    // The schedule has not moved on yet if the queue has declined the tick, or already had its id.
    if (endsTick(result) && !movesOnFirst(schedule)) await advance()
    return result
  }

  #setBack(name: string, schedule: StoredSchedule, nextMs: number): void {
    const queue = this.#deps.queues.get(name)
    if (queue === undefined) return
    const stored = this.#deps.store().advance(queue.number, tickOf(schedule, nextMs))
    // If the write fails, the next poll restores the due time from the database.
    void stored.catch(() => this.#applied.delete(name))
  }
}

function scheduleIn({ body, dueMs, isPaused }: PostgresSchedule): StoredSchedule {
  const init = JSON.parse(body) as ScheduleInit
  return { ...init, ...splitUser(init.options), body, dueMs, isPaused: isPaused || undefined }
}

function tickOf({ body = '', dueMs, name }: StoredSchedule, nextMs?: number): ScheduleTick {
  return { schedule: name, body, dueMs, nextMs }
}

/** All replicas compute the same id for a tick. */
function postgresTickId(queue: string, schedule: StoredSchedule): string {
  return tickId(schedule, [queue, schedule.name, schedule.dueMs])
}
