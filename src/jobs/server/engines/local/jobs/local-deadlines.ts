/**
 * The deadlines of the open runs in a queue that one node has. Each is a part that is written with
 * the job's row when the run enters its queue, and counts until the run ends.
 */
import type { Cancel } from '../../../../../core/base/index.ts'
import { readIntact } from '../../../../../core/storage/index.ts'
import {
  hasEnded,
  JOB_PARTS,
  type JobPart,
  type JobRow,
  OVERDUE_AGAIN_MS,
  OVERDUE_AT_ONCE,
} from '../../../../storage/index.ts'
import type { QueueMessage } from '../../../../wire/index.ts'
import { ARRIVING } from '../../../front/jobs/job-copies.ts'
import { timeoutMsOf } from '../../../front/jobs/job-parts.ts'
import type { LocalQueueState } from '../local-queue-state.ts'
import type { JobDeadlines } from './job-records.ts'
import { isRetry } from './local-slots.ts'

/** The value of the part. */
interface Deadline {
  readonly id: string
  /** Unix milliseconds. */
  readonly dueMs: number
}

/** The wall clock may be set, so no timer waits longer than this. */
const CHECK_MS = 1_000
/** A search looks at all deadlines, so many that are close together share one. */
const PAUSE_MS = 50

export class LocalDeadlines implements JobDeadlines {
  readonly #state: LocalQueueState
  /** The deadline of each run, in Unix milliseconds. */
  readonly #deadlineMs = new Map<string, number>()
  /** When each run is next reported as overdue. */
  readonly #dueMs = new Map<string, number>()
  /** No run is due before this time. */
  #nextMs = Number.POSITIVE_INFINITY
  #listener: ((id: string) => Promise<void>) | undefined
  #cancelTimer: Cancel | undefined

  constructor(state: LocalQueueState) {
    this.#state = state
    const { archive, blocked } = state.jobs
    for (const { value } of archive.now.openParts(state.name, JOB_PARTS.deadline)) {
      const deadline = this.#deadlineIn(value)
      if (deadline !== undefined && !isRetry(blocked.get(deadline.id))) this.#add(deadline)
    }
  }

  /** No run is due before this time, in Unix seconds. It is null if no run has a deadline. */
  get nextAt(): number | null {
    return this.#dueMs.size > 0 ? this.#nextMs / 1000 : null
  }

  follow(listener: (id: string) => Promise<void>): Cancel {
    this.#listener = listener
    this.#setTimer(0)
    return () => this.close()
  }

  /** Returns the time until a run's deadline, or undefined if it has none or is cleaning up. */
  leftMs(id: string): number | undefined {
    const { jobs } = this.#state
    const deadlineMs = this.#deadlineMs.get(id)
    if (deadlineMs === undefined || jobs.slots?.isCancelling(id)) return undefined
    return deadlineMs - jobs.nowMs()
  }

  /** Reports a run at once if it is overdue, and otherwise returns undefined. */
  enforce(id: string): Promise<void> | undefined {
    return (this.leftMs(id) ?? 1) <= 0 ? this.#listener?.(id) : undefined
  }

  close(): void {
    this.#listener = undefined
    this.#cancelTimer?.()
  }

  partsFor({ message_id: id, options }: QueueMessage): JobPart[] {
    const timeoutMs = timeoutMsOf(options)
    if (timeoutMs === undefined || this.#dueMs.has(id)) return []
    const deadline: Deadline = { id, dueMs: this.#state.jobs.nowMs() + timeoutMs }
    return [{ name: JOB_PARTS.deadline, value: JSON.stringify(deadline) }]
  }

  jobChanged(id: string, job: JobRow | undefined, parts: readonly JobPart[]): void {
    const isOver = job === undefined || (hasEnded(job) && job.state !== ARRIVING) || isRetry(job)
    if (isOver) {
      this.#deadlineMs.delete(id)
      return void this.#dueMs.delete(id)
    }
    const part = parts.find(({ name }) => name === JOB_PARTS.deadline)
    const deadline = part && this.#deadlineIn(part.value)
    if (deadline !== undefined) this.#add(deadline)
  }

  #add({ dueMs, id }: Deadline): void {
    this.#deadlineMs.set(id, dueMs)
    this.#dueMs.set(id, dueMs)
    if (dueMs >= this.#nextMs) return
    this.#nextMs = dueMs
    this.#setTimer(0)
  }

  #setTimer(minMs: number): void {
    const { env, jobs } = this.#state
    this.#cancelTimer?.()
    if (this.#listener === undefined || this.#dueMs.size === 0) {
      if (this.#dueMs.size === 0) this.#nextMs = Number.POSITIVE_INFINITY
      return
    }
    const leftMs = Math.min(CHECK_MS, Math.max(minMs, this.#nextMs - jobs.nowMs()))
    this.#cancelTimer = env.timers.after(leftMs, () => this.#reportDue())
  }

  #reportDue(): void {
    const nowMs = this.#state.jobs.nowMs()
    if (nowMs < this.#nextMs) return this.#setTimer(1)
    const due: string[] = []
    this.#nextMs = Number.POSITIVE_INFINITY
    for (const [id, dueMs] of this.#dueMs) {
      const isTaken = dueMs <= nowMs && due.length < OVERDUE_AT_ONCE
      if (isTaken) due.push(id)
      this.#nextMs = Math.min(this.#nextMs, isTaken ? nowMs + OVERDUE_AGAIN_MS : dueMs)
    }
    for (const id of due)
      if (this.#state.jobs.slots?.isCancelling(id)) this.#dueMs.delete(id)
      else this.#dueMs.set(id, nowMs + OVERDUE_AGAIN_MS)
    this.#setTimer(PAUSE_MS)
    for (const id of due) void this.#listener?.(id)
  }

  #deadlineIn(text: string): Deadline | undefined {
    const { log, name } = this.#state
    return readIntact(log, `a deadline in queue ${name}`, () => JSON.parse(text) as Deadline)
  }
}
