/**
 * Recurring messages: a queue gets one at each time that a cron expression matches. The ticks of a
 * schedule are sent one at a time. After a short delay each is still sent, but the ticks of a
 * longer outage become one message. A schedule moves on only when its message is stored, or when
 * the queue has declined it. A tick has the same id in each attempt, also after a restart, so the
 * queue takes it only once. A `fire_and_forget` message leaves no id behind, so its schedule moves
 * on first. See {@link movesOnFirst}.
 *
 * Due times follow the wall clock, even when the clock is changed. See {@link dueAfterSetBack}.
 */

import { type Cancel, type Env, isThenable, type LogScope } from '../../../core/base/index.ts'
import { errorLine, type QueueRefusalCode } from '../../../core/wire/index.ts'
import type {
  QueueMessageGuarantee,
  QueueSchedule,
  QueueSendOptions,
  QueueSendResult,
} from '../../wire/index.ts'
import { sendResult } from '../front/send-result.ts'
import { withScheduledMs } from '../front/ticks.ts'
import { type CronTimes, nextDue, placeOfAbbreviation, withRangedSteps } from './cron-times.ts'
import { QueueScheduleError } from './schedule-errors.ts'
import { type OwnedOptions, tickId } from './scheduled-owner.ts'

/** A recurring message. */
export interface ScheduleInit extends OwnedOptions {
  readonly name: string
  /**
   * A cron expression: minute, hour, day of the month, month and day of the week. With six fields,
   * the first is the second.
   */
  readonly cron: string
  /** The IANA name of the time zone, such as `Europe/Berlin`. */
  readonly time_zone: string
  readonly topic: string
  /** The payload, as JSON text. */
  readonly payload: string
  readonly delivery_guarantee: QueueMessageGuarantee
  /**
   * A random part of the ids of its ticks. The idempotency keys of a run contain its id, so equal
   * schedules of two installations must not give equal ids.
   */
  readonly salt?: string | undefined
  /** Ticks that were sent before this time, in Unix milliseconds, may have other ids. */
  readonly idsSinceMs?: number | undefined
}

/** A schedule in its stored form. */
export interface StoredSchedule extends ScheduleInit {
  /** When the next message is due, in Unix milliseconds. */
  readonly dueMs: number
  /** How often the clock was set back. A due time that recurs is another tick, with another id. */
  readonly setBacks?: number | undefined
  /** A paused schedule sends nothing, and its `dueMs` has no meaning. */
  readonly isPaused?: true | undefined
  /** Set only in PostgreSQL: the text of the row from which it was read. */
  readonly body?: string | undefined
}

export interface SchedulesDeps {
  readonly env: Pick<Env, 'clock' | 'log' | 'timers'>
  /**
   * Sends a scheduled message.
   * @param options The schedule's options, plus headers that identify the schedule and the due
   *   time.
   * @param nextMs When the next message is due, or undefined if there is none.
   * @param id An id for the message, which is the same in each attempt.
   */
  send(
    queue: string,
    schedule: StoredSchedule,
    options: QueueSendOptions,
    nextMs: number | undefined,
    id: string,
  ): QueueSendResult | Promise<QueueSendResult>
  /** Stores the schedules of a queue. */
  store(queue: string, schedules: readonly StoredSchedule[]): void
  /** Called when the clock was set back, so that a schedule is due earlier than its stored time. */
  onSetBack?(queue: string, schedule: StoredSchedule, dueMs: number): void
}

/**
 * If a tick is at most this late, the ticks after it are all sent too. It is longer than other
 * nodes need to take over from one that has died.
 */
export const CATCH_UP_MS = 15_000
const RETRY_MS = 1_000
/**
 * With these refusals, the queue has declined a message because of options that its user has
 * written. Every queue has a size, so the tick of a full one stays due until there is room.
 */
const SKIPS: readonly (QueueRefusalCode | undefined)[] = [
  'duplicate_message',
  'id_taken',
  'key_full',
  'message_too_large',
  'queue_not_fair',
  'queue_paused',
]
const SCHEDULES_MAX = 1_000
const NAME_CHARACTERS_MAX = 255
/** The longest that a timer waits, so that changes of the wall clock are noticed. */
const SLEEP_MS_MAX = 10_000
/**
 * The smallest backward clock change that is corrected. A smaller one only delays the next message
 * by that amount. The clocks of nodes that share a store differ by milliseconds.
 */
const SET_BACK_MS_MIN = 10_000
/**
 * After the clock was set back, a tick that recurs within this time of its message is skipped, as
 * cron does.
 */
const REPEATED_WITHIN_MS = 3 * 3_600_000

export class Schedules {
  readonly #deps: SchedulesDeps
  readonly #log: LogScope
  /** The schedules, by queue and then by name. */
  readonly #queues = new Map<string, Map<string, StoredSchedule>>()
  /** When the latest message was sent, in monotonic ms. */
  readonly #sentMs = new WeakMap<StoredSchedule, number>()
  /**
   * The schedules whose message is being sent, by {@link keyOf}. One that waits for its next
   * attempt has the function that ends that wait.
   */
  readonly #busy = new Map<string, Cancel | undefined>()
  /** The due times of the waiting ticks whose failure has been logged, by {@link keyOf}. */
  readonly #failed = new Map<string, number>()
  #cancel: Cancel | undefined
  /**
   * The wall clock minus the monotonic clock. A decrease means that the wall clock was set back.
   */
  #offsetMs: number

  constructor(deps: SchedulesDeps) {
    this.#deps = deps
    this.#log = deps.env.log.scope('queue.manager')
    this.#offsetMs = this.#clockOffsetMs()
  }

  /**
   * Adds a schedule, replacing any with the same name. If its times stay the same, so does its due
   * time, because a program that declares it at each start must not lose a tick that is due.
   * @throws {QueueScheduleError} If the schedule is invalid, or the queue has too many.
   */
  add(queue: string, given: ScheduleInit): QueueSchedule {
    const known = this.find(queue, given.name)
    const init = this.prepare(queue, given, known)
    const { idsSinceMs = init.idsSinceMs, isPaused, salt = init.salt, setBacks } = known ?? {}
    const added = { ...init, setBacks, salt, idsSinceMs, isPaused }
    this.#replace(queue, new Map(this.#queues.get(queue)).set(added.name, added))
    return this.#shown(added)
  }

  /**
   * Returns a schedule as it would be stored, and changes nothing.
   * @param known The schedule that it replaces, whose due time stays if their times are the same.
   * @throws {QueueScheduleError} If the schedule is invalid, or the queue has too many.
   */
  prepare(queue: string, given: ScheduleInit, known?: StoredSchedule): StoredSchedule {
    const init = { ...given, cron: withRangedSteps(given.cron) }
    const { name } = init
    if (name.trim() === '' || name.length > NAME_CHARACTERS_MAX) {
      throw new QueueScheduleError(
        `a schedule needs a name of 1 to ${NAME_CHARACTERS_MAX} characters, got ${name.length}`,
      )
    }
    const place = placeOfAbbreviation(init.time_zone)
    if (place !== undefined) {
      throw new QueueScheduleError(
        `schedule ${name}: the time zone ${JSON.stringify(init.time_zone)} is an ambiguous abbreviation; name the place that you mean, such as '${place}'`,
      )
    }
    const dueMs = hasSameTimes(init, known) ? known?.dueMs : nextDue(init, this.nowMs())
    if (dueMs === undefined) {
      throw new QueueScheduleError(
        `schedule ${name}: ${JSON.stringify(init.cron)} matches no future time; correct the day or the month`,
      )
    }
    const others = this.#queues.get(queue)
    if (others !== undefined && !others.has(name) && others.size >= SCHEDULES_MAX) {
      throw new QueueScheduleError(
        `queue ${queue} has reached its limit of ${SCHEDULES_MAX} schedules; remove some with queue_unschedule`,
      )
    }
    return { ...init, options: withScheduledMs(init.options, this.nowMs()), dueMs }
  }

  find(queue: string, name: string): StoredSchedule | undefined {
    return this.#queues.get(queue)?.get(name)
  }

  /**
   * A schedule that is resumed skips the times that have passed.
   * @returns Whether that has changed the schedule, or undefined if there is none with this name.
   */
  setPaused(queue: string, name: string, isPaused: boolean): boolean | undefined {
    const known = this.find(queue, name)
    if (known === undefined) return undefined
    if ((known.isPaused ?? false) === isPaused) return false
    const dueMs = isPaused ? known.dueMs : this.dueOnResuming(known)
    const changed = { ...known, dueMs, isPaused: isPaused || undefined }
    this.#replace(queue, new Map(this.#queues.get(queue)).set(name, changed))
    return true
  }

  /** @throws {QueueScheduleError} If the last time of the schedule has passed. */
  dueOnResuming(schedule: StoredSchedule): number {
    const dueMs = nextDue(schedule, this.nowMs())
    if (dueMs !== undefined) return dueMs
    throw new QueueScheduleError(
      `schedule ${schedule.name} matches no future time; remove it, or give it other times`,
    )
  }

  /** @returns False if there is no schedule with this name. */
  remove(queue: string, name: string): boolean {
    const next = new Map(this.#queues.get(queue))
    if (!next.delete(name)) return false
    this.#replace(queue, next)
    return true
  }

  restore(queue: string, schedules: readonly StoredSchedule[]): void {
    if (schedules.length === 0) return
    const known = new Map(
      schedules
        .filter((schedule) => this.#isStillKnown(schedule))
        .map((schedule) => [schedule.name, schedule]),
    )
    this.#queues.set(queue, known)
    this.#correctDueTimes(queue, known)
    this.#setTimer()
  }

  /**
   * Adds the schedules of another node's queue, except those whose names are already in use here.
   * Of those, only a pause is taken over.
   */
  adopt(queue: string, schedules: readonly StoredSchedule[]): void {
    const next = new Map(this.#queues.get(queue))
    const valid = schedules.filter((schedule) => this.#isStillKnown(schedule))
    for (const other of valid) {
      const own = next.get(other.name) ?? other
      const idsSinceMs = own.salt === other.salt ? own.idsSinceMs : this.nowMs()
      next.set(own.name, { ...own, idsSinceMs, isPaused: own.isPaused ?? other.isPaused })
    }
    if (valid.length > 0) this.#replace(queue, next)
  }

  /** Returns the schedules of a queue in their stored form. */
  stored(queue: string): readonly StoredSchedule[] {
    return [...(this.#queues.get(queue)?.values() ?? [])]
  }

  of(queue: string): QueueSchedule[] {
    return this.stored(queue).map((schedule) => this.#shown(schedule))
  }

  /**
   * Moves a schedule on from a tick whose message is about to be sent.
   * @throws {StorageError} If that cannot be stored. The tick then stays due.
   */
  moveOn(queue: string, tick: StoredSchedule, nextMs: number | undefined): void {
    const schedules = this.#queues.get(queue)
    const schedule = schedules?.get(tick.name)
    if (schedules === undefined || !isAtTick(schedule, tick)) return
    const moved = new Map(schedules)
    this.#advance(moved, schedule, nextMs)
    this.#deps.store(queue, [...moved.values()])
    this.#advance(schedules, schedule, nextMs)
  }

  /** Stops all schedules of a queue that is being removed. */
  removeAll(queue: string): void {
    this.#queues.delete(queue)
    this.#setTimer()
  }

  close(): void {
    this.#cancel?.()
    for (const cancel of this.#busy.values()) cancel?.()
    this.#queues.clear()
  }

  /** @throws {StorageError} If the schedules cannot be stored. Nothing changes in that case. */
  #replace(queue: string, schedules: Map<string, StoredSchedule>): void {
    this.#deps.store(queue, [...schedules.values()])
    this.#queues.set(queue, schedules)
    this.#setTimer()
  }

  /** The time by which schedules are due, in Unix milliseconds. */
  nowMs(): number {
    return this.#deps.env.clock.wall() * 1000
  }

  #shown(schedule: StoredSchedule): QueueSchedule {
    const { cron, dueMs, isPaused, name, time_zone } = schedule
    if (!isPaused) return { name, cron, time_zone, due_at: dueMs / 1000 }
    const nextMs = nextDue(schedule, this.nowMs()) ?? dueMs
    return { name, cron, time_zone, due_at: nextMs / 1000, paused: true }
  }

  #clockOffsetMs(): number {
    return this.nowMs() - this.#deps.env.clock.monotonic()
  }

  #setTimer(): void {
    this.#cancel?.()
    this.#cancel = undefined
    let firstMs = Number.POSITIVE_INFINITY
    for (const [queue, schedules] of this.#queues)
      for (const { dueMs, isPaused, name } of schedules.values())
        if (!isPaused && dueMs < firstMs && !this.#busy.has(keyOf(queue, name))) firstMs = dueMs
    if (firstMs === Number.POSITIVE_INFINITY) return
    const leftMs = Math.max(0, firstMs - this.nowMs())
    this.#cancel = this.#deps.env.timers.after(Math.min(leftMs, SLEEP_MS_MAX), () =>
      this.#sendDue(),
    )
  }

  #sendDue(): void {
    const offsetMs = this.#clockOffsetMs()
    const isSetBack = offsetMs < this.#offsetMs - SET_BACK_MS_MIN
    this.#offsetMs = offsetMs
    for (const [queue, schedules] of this.#queues) {
      if (isSetBack) this.#correctDueTimes(queue, schedules)
      for (const schedule of active(schedules))
        if (schedule.dueMs <= this.nowMs() && !this.#busy.has(keyOf(queue, schedule.name)))
          this.#send(queue, schedule)
    }
    this.#setTimer()
  }

  /** Corrects the due times in case the clock was set back since they were computed. */
  #correctDueTimes(queue: string, schedules: Map<string, StoredSchedule>): void {
    const { env, onSetBack } = this.#deps
    let isChanged = false
    for (const schedule of active(schedules)) {
      const lastMs = this.#sentMs.get(schedule) ?? Number.NEGATIVE_INFINITY
      const dueMs = dueAfterSetBack(schedule, this.nowMs(), env.clock.monotonic() - lastMs)
      if (dueMs === schedule.dueMs) continue
      const corrected = { ...schedule, dueMs, setBacks: (schedule.setBacks ?? 0) + 1 }
      schedules.set(schedule.name, corrected)
      this.#sentMs.set(corrected, lastMs)
      isChanged = true
      this.#log.info(
        `the clock was set back: schedule ${schedule.name} of queue ${queue} is due ${new Date(dueMs).toISOString()}`,
      )
      onSetBack?.(queue, schedule, dueMs)
    }
    if (isChanged) this.save(queue)
  }

  #send(queue: string, schedule: StoredSchedule): void {
    const { clock } = this.#deps.env
    const { dueMs, name, options } = schedule
    const nowMs = this.nowMs()
    const nextMs = nextDue(schedule, nowMs - dueMs <= CATCH_UP_MS ? dueMs : nowMs)
    // These headers keep deduplication from treating one tick's message as a duplicate of another.
    const headers = { ...options.headers, schedule: name, due_at: new Date(dueMs).toISOString() }
    const done = (result: QueueSendResult): void => this.#sent(queue, schedule, nextMs, result)
    const failed = (error: unknown): void => done(sendResult(clock, '', errorLine(error)))
    const id = idOfTick(queue, schedule)
    this.#busy.set(keyOf(queue, name), undefined)
    try {
      const result = this.#deps.send(queue, schedule, { ...options, headers }, nextMs, id)
      if (!isThenable(result)) return done(result)
      void (result as Promise<QueueSendResult>).then(done, failed).then(() => this.#setTimer())
    } catch (error) {
      failed(error)
    }
  }

  /** Moves a schedule on to its next tick, or lets it try the same tick again after a pause. */
  #sent(
    queue: string,
    tick: StoredSchedule,
    nextMs: number | undefined,
    result: QueueSendResult,
  ): void {
    const { timers } = this.#deps.env
    const { name } = tick
    const key = keyOf(queue, name)
    const schedules = this.#queues.get(queue)
    this.#busy.delete(key)
    if (!result.success) this.#logFailure(queue, tick, nextMs, result)
    if (endsTick(result)) this.#failed.delete(key)
    // The schedule may have been replaced meanwhile, or have been moved on by another node.
    const schedule = schedules?.get(name)
    if (schedules === undefined || !isAtTick(schedule, tick)) return
    if (!endsTick(result)) {
      const retry = (): void => {
        this.#busy.delete(key)
        this.#setTimer()
      }
      return void this.#busy.set(key, timers.after(RETRY_MS, retry))
    }
    this.#advance(schedules, schedule, nextMs)
    this.save(queue)
  }

  #advance(
    schedules: Map<string, StoredSchedule>,
    schedule: StoredSchedule,
    nextMs: number | undefined,
  ): void {
    if (nextMs === undefined) return void schedules.delete(schedule.name)
    const next = { ...schedule, dueMs: nextMs }
    schedules.set(schedule.name, next)
    this.#sentMs.set(next, this.#deps.env.clock.monotonic())
  }

  #logFailure(
    queue: string,
    tick: StoredSchedule,
    nextMs: number | undefined,
    result: QueueSendResult,
  ): void {
    const key = keyOf(queue, tick.name)
    if (this.#failed.get(key) === tick.dueMs) return
    this.#failed.set(key, tick.dueMs)
    const dueAt = new Date(tick.dueMs).toISOString()
    const line = `message not enqueued queue=${queue} schedule=${tick.name} due_at=${dueAt}`
    const reason = `reason=${result.error_message}`
    const isGone = !isAtTick(this.#queues.get(queue)?.get(tick.name), tick) && movesOnFirst(tick)
    const next =
      endsTick(result) || isGone
        ? afterSkip(nextMs, this.nowMs())
        : 'it stays due, and is sent as soon as that is possible'
    // A limit for each key is how an application keeps the runs of a schedule from piling up.
    const isExpected = result.error_code === 'key_full' || !this.#queues.has(queue)
    this.#log[isExpected ? 'info' : 'warn'](`${line}: ${next}; ${reason}`)
  }

  /**
   * Checks that a stored schedule is still valid. This Node.js version may know different time
   * zones than the one that stored it.
   */
  #isStillKnown(schedule: StoredSchedule): boolean {
    try {
      nextDue(schedule, schedule.dueMs)
      return true
    } catch (error) {
      this.#log.warn(`schedule dropped: ${errorLine(error)}`)
      return false
    }
  }

  /** Stores the schedules. If that fails, they are stored with the next change. */
  save(queue: string): void {
    try {
      this.#deps.store(queue, this.stored(queue))
    } catch (error) {
      this.#log.warn(`schedules not stored queue=${queue} reason=${errorLine(error)}`)
    }
  }
}

/** Returns the id of the message that is due next. */
export function idOfTick(queue: string, schedule: StoredSchedule): string {
  const { dueMs, name, salt = '', setBacks = 0 } = schedule
  return tickId(schedule, [queue, name, dueMs, setBacks, salt])
}

/** Returns whether a schedule may move on after this result. Otherwise its tick stays due. */
export function endsTick({ error_code: code, success }: QueueSendResult): boolean {
  return success || SKIPS.includes(code)
}

/**
 * Returns whether a tick is recorded before its message is sent. A crash between the two then loses
 * the message, which its guarantee allows, instead of repeating it.
 */
export function movesOnFirst(schedule: Pick<ScheduleInit, 'delivery_guarantee'>): boolean {
  return schedule.delivery_guarantee === 'fire_and_forget'
}

function isAtTick(
  schedule: StoredSchedule | undefined,
  tick: StoredSchedule,
): schedule is StoredSchedule {
  return schedule?.dueMs === tick.dueMs && hasSameTimes(tick, schedule)
}

/** Returns whether two schedules have the same ticks. */
function hasSameTimes(one: CronTimes, other: CronTimes | undefined): boolean {
  return one.cron === other?.cron && one.time_zone === other.time_zone
}

function keyOf(queue: string, name: string): string {
  return JSON.stringify([queue, name])
}

function active(schedules: ReadonlyMap<string, StoredSchedule>): StoredSchedule[] {
  return [...schedules.values()].filter(({ isPaused }) => !isPaused)
}

/**
 * Returns when a schedule is due, given that the clock may have been set back since its due time
 * was computed. Without this, a clock that was briefly a year ahead would stop the schedule for a
 * year.
 */
function dueAfterSetBack(schedule: StoredSchedule, nowMs: number, sinceSentMs: number): number {
  const earliest = nextDue(schedule, nowMs + SET_BACK_MS_MIN)
  const next = nextDue(schedule, nowMs)
  if (earliest === undefined || next === undefined || earliest >= schedule.dueMs)
    return schedule.dueMs
  const following = nextDue(schedule, next) ?? next
  const isRepeated =
    next - nowMs + sinceSentMs < Math.min(REPEATED_WITHIN_MS, (following - next) / 2)
  return isRepeated ? following : next
}

/** Describes what happens next after a message could not be enqueued. */
function afterSkip(nextMs: number | undefined, nowMs: number): string {
  if (nextMs === undefined) return 'it was the last one of its schedule'
  if (nextMs <= nowMs) return 'the next one is due, and takes its place'
  return `it is skipped, and the next one is due at ${new Date(nextMs).toISOString()}`
}
