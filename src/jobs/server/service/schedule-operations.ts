/** The operations that set, remove, pause, resume, trigger and backfill a schedule. */

import type { Call } from '../../../core/rpc/calls.ts'
import {
  encodeJson,
  ownerOfJob,
  RawJson,
  userJobId,
  workflowOfQueue,
} from '../../../core/wire/index.ts'
import { BACKFILL_TIMES_MAX, type QueueSendOptions, type ScheduledJob } from '../../wire/index.ts'
import { andThen } from '../front/and-then.ts'
import { checkMessageId, checkQuorum } from '../front/config.ts'
import type { OutcomeSettings } from '../front/jobs/job-store.ts'
import type { Queue } from '../front/queue.ts'
import { withTagsHeader } from '../front/tag-options.ts'
import { doubtAbout } from '../jobs/missing-runs.ts'
import type { NodeJobs, SubmitAnswer } from '../jobs/node-jobs.ts'
import type { QueueAccess } from '../registry/queue-access.ts'
import type { FoundSchedule } from '../registry/queue-catalog.ts'
import type { QueueRegistry } from '../registry/queue-registry.ts'
import { QueueScheduleError, ScheduleNotFoundError } from '../registry/schedule-errors.ts'
import { splitUser } from '../registry/scheduled-owner.ts'
import type { StoredSchedule } from '../registry/schedules.ts'
import type { Operation } from './operation.ts'
import { operation, operationAtQueue, parsed } from './operation.ts'

interface ScheduleAddress {
  readonly queue_name: string
  readonly schedule_name: string
  readonly local_only: boolean
}

interface Backfill {
  readonly from_ms: number
  readonly to_ms: number | null
  readonly allow_repeats: boolean
}

export function scheduleOperations(
  access: QueueAccess,
  queues: QueueRegistry,
  jobs: NodeJobs,
): Operation[] {
  return [
    ...scheduleControlOperations(access, queues, jobs),
    operationAtQueue(
      access,
      'queue_schedule',
      (queue, input) => {
        const ofMessage = splitUser(withTagsHeader(queue.name, parsed(input.options) ?? {}))
        checkQuorum(queue.name, ofMessage.options, input.delivery_guarantee)
        const scheduled = queues.schedule(queue.name, {
          name: input.schedule_name,
          topic: input.topic ?? queue.name,
          payload: encodeJson(input.payload),
          cron: input.cron,
          time_zone: input.time_zone,
          delivery_guarantee: input.delivery_guarantee,
          ...ofMessage,
        })
        return andThen(scheduled, (one) => ({ due_at: one?.due_at ?? null, ...access.here() }))
      },
      { raw: true },
    ),
    operationAtQueue(access, 'queue_unschedule', (queue, { schedule_name }) =>
      andThen(queues.unschedule(queue.name, schedule_name), (unscheduled) => ({
        unscheduled,
        ...access.here(),
      })),
    ),
  ]
}

function scheduleControlOperations(
  access: QueueAccess,
  queues: QueueRegistry,
  jobs: NodeJobs,
): Operation[] {
  const atQueue = (input: ScheduleAddress, call: Call, run: (queue: Queue) => Promise<object>) => {
    const { local_only: isLocal, queue_name: name, ...kwargs } = input
    return Promise.resolve(access.at(name, isLocal, call, () => kwargs, run))
  }
  const setPaused = (isPaused: boolean) => (input: ScheduleAddress, call: Call) =>
    atQueue(input, call, async ({ name }) => {
      const changed = await queues.setSchedulePaused(name, input.schedule_name, isPaused)
      if (changed === undefined) throw new ScheduleNotFoundError(name, input.schedule_name)
      return { changed }
    })
  const runsOf = async (queue: Queue, call: Call, { schedule_name: name }: ScheduleAddress) => {
    if (workflowOfQueue(queue.name) === undefined)
      throw new QueueScheduleError(
        `queue ${queue.name} belongs to no workflow, so it keeps no record of which times have run; send the messages yourself`,
      )
    const found = await queues.findSchedule(queue.name, name)
    if (found === undefined) throw new ScheduleNotFoundError(queue.name, name)
    return new ScheduledRuns(jobs, queue, call, found)
  }
  return [
    operation('queue_schedule_pause', setPaused(true)),
    operation('queue_schedule_resume', setPaused(false)),
    operation('queue_schedule_trigger', (input, call) =>
      atQueue(input, call, async (queue) =>
        (await runsOf(queue, call, input)).trigger(input.job_id ?? jobs.newId()),
      ),
    ),
    operation('queue_schedule_backfill', (input, call) =>
      atQueue(input, call, async (queue) => ({
        jobs: await (await runsOf(queue, call, input)).backfill(input, queues.outcomeLimits),
      })),
    ),
  ]
}

/** Starts runs of one schedule for one call. */
class ScheduledRuns {
  readonly #jobs: NodeJobs
  readonly #queue: Queue
  readonly #call: Call
  readonly #found: FoundSchedule

  constructor(jobs: NodeJobs, queue: Queue, call: Call, found: FoundSchedule) {
    this.#jobs = jobs
    this.#queue = queue
    this.#call = call
    this.#found = found
  }

  async trigger(given: string): Promise<Omit<ScheduledJob, 'due_ms'>> {
    const { nowMs, schedule } = this.#found
    const { options, user } = schedule
    if (user === undefined && ownerOfJob(given) !== undefined)
      throw this.#error('the id names a user, and the schedule has none; choose another id')
    const id = checkMessageId(this.#queue.name, user === undefined ? given : userJobId(user, given))
    const { error_message: refusal, is_new } = await this.#submit(id, nowMs, options)
    if (refusal !== null) throw this.#error(`the queue has refused the run: ${refusal}`)
    return { job_id: id, is_new }
  }

  /** Each run gets the id of its tick, so neither a tick nor another backfill repeats it. */
  async backfill(order: Backfill, limits: OutcomeSettings | undefined): Promise<ScheduledJob[]> {
    const { idsAt, schedule } = this.#found
    // With a `replaceKey`, these runs would cancel each other, and also the latest real one.
    const options = { ...schedule.options, run_replace_key: undefined }
    const times = await this.#timesBetween(order.from_ms, order.to_ms)
    // All runs are looked up first, because the new ones can make the queue prune the others.
    const keptIds = new Map<number, string>()
    for (const dueMs of times) {
      this.#call.signal.throwIfAborted()
      const reports = await this.#queue.jobs.reports(idsAt(dueMs))
      const kept = reports.find(({ state }) => state !== 'unknown')
      if (kept !== undefined) keptIds.set(dueMs, kept.job_id)
    }
    const firstMs = times.find((dueMs) => !keptIds.has(dueMs))
    if (firstMs !== undefined && !order.allow_repeats) {
      const doubt = await doubtAbout(this.#queue, this.#found, firstMs, limits)
      if (doubt !== undefined)
        throw this.#error(
          `nothing was started, because the run for ${new Date(firstMs).toISOString()} ${doubt}. Begin later, or pass allowRepeats (--allow-repeats) if these times have not run, or may run again`,
        )
    }
    const runs: ScheduledJob[] = []
    for (const dueMs of times) {
      this.#call.signal.throwIfAborted()
      const id = keptIds.get(dueMs) ?? (idsAt(dueMs)[0] as string)
      const answer = keptIds.has(dueMs) ? undefined : await this.#submit(id, dueMs, options)
      // An id is taken if its run has just been pruned.
      if (answer?.error_message != null && answer.error_code !== 'id_taken')
        throw this.#error(
          `the queue has refused the run for ${new Date(dueMs).toISOString()}, after ${runs.length} of ${times.length} times: ${answer.error_message}. Repeat the backfill to continue from there`,
        )
      runs.push({ job_id: id, due_ms: dueMs, is_new: answer?.is_new ?? false })
    }
    return runs
  }

  /** Returns the past times in a range, which includes both of its ends. */
  async #timesBetween(fromMs: number, toMs: number | null): Promise<number[]> {
    // Few clients of the database need the parser of cron expressions.
    const { nextDue } = await import('../registry/cron-times.ts')
    const { nowMs, schedule } = this.#found
    if (!(fromMs >= 0 && fromMs <= (toMs ?? nowMs) && fromMs <= nowMs))
      throw this.#error('a backfill must begin in the past, and not after its end')
    const lastMs = Math.min(toMs ?? nowMs, nowMs)
    const times: number[] = []
    for (
      let dueMs = nextDue(schedule, Math.ceil(fromMs) - 1);
      dueMs !== undefined && dueMs <= lastMs;
      dueMs = nextDue(schedule, dueMs)
    )
      if (times.push(dueMs) > BACKFILL_TIMES_MAX)
        throw this.#error(
          `a backfill covers at most ${BACKFILL_TIMES_MAX} times, so nothing was started; end this one before ${new Date(dueMs).toISOString()}`,
        )
    return times
  }

  #submit(id: string, dueMs: number, given: QueueSendOptions): Promise<SubmitAnswer> {
    const { name, payload, topic }: StoredSchedule = this.#found.schedule
    const headers = { ...given.headers, schedule: name, due_at: new Date(dueMs).toISOString() }
    const job = { id, topic, payload: new RawJson(payload), options: { ...given, headers } }
    return this.#jobs.submit(this.#queue, this.#call, { ...job, after: [] })
  }

  #error(problem: string): QueueScheduleError {
    const { name } = this.#found.schedule
    return new QueueScheduleError(`schedule ${name} of queue ${this.#queue.name}: ${problem}`)
  }
}
