/**
 * Tracks the running attempts of the jobs in a local queue. Each attempt is stored as a part of its
 * job.
 */
import type { Cancel, Env } from '../../../../../core/base/index.ts'
import type { StoredError } from '../../../../../core/wire/index.ts'
import { JOB_PARTS } from '../../../../storage/index.ts'
import type { JobAttempt } from '../../../../wire/index.ts'
import type { AttemptError } from '../../../front/jobs/job-parts.ts'
import { isJob } from '../../../front/jobs/job-store.ts'
import type { StoredMessage } from '../../../front/stored-message.ts'
import type { JobArchive } from './job-archive.ts'

/** An attempt that lasts this long is written while it runs, so that a crash does not erase it. */
const WRITTEN_AFTER_MS = 50

export interface AttemptStart {
  /** Whether the consumer can outlive the node, so that its delivery is worth storing. */
  readonly isRemote: boolean
  /** Set for an attempt that began before the node restarted. */
  readonly startedMs?: number | undefined
}

/** The value of the part `JOB_PARTS.delivery`. */
export interface StoredDelivery {
  readonly consumer: string
  readonly attempt: number
  readonly token: string
  readonly startedMs: number
  readonly isClosed: boolean
}

interface Running {
  readonly stored: StoredMessage
  readonly attempt: number
  readonly startedMs: number
  readonly isRemote: boolean
  isWritten: boolean
  /** Whether its run is about to complete, and refuses signals. */
  isClosed: boolean
  failure: { readonly error: string; readonly thrown: StoredError | undefined } | undefined
}

export class RunningJobAttempts {
  readonly #timers: Env['timers']
  readonly #archive: JobArchive
  readonly #nowMs: () => number
  readonly #running = new Map<string, Running>()
  #cancelWriting: Cancel | undefined

  constructor(timers: Env['timers'], archive: JobArchive, nowMs: () => number) {
    this.#timers = timers
    this.#archive = archive
    this.#nowMs = nowMs
  }

  ids(): string[] {
    return [...this.#running.keys()]
  }

  /** Returns undefined if the job has no running attempt. */
  stageOf(id: string): 'running' | 'closed' | undefined {
    const running = this.#running.get(id)
    return running && (running.isClosed ? 'closed' : 'running')
  }

  begin(stored: StoredMessage, { isRemote, startedMs }: AttemptStart): void {
    this.#running.set(stored.message.message_id, {
      stored,
      attempt: stored.attempt,
      startedMs: startedMs ?? this.#nowMs(),
      isRemote: isRemote && this.#archive.isDurable,
      isWritten: startedMs !== undefined,
      isClosed: false,
      failure: undefined,
    })
    this.#cancelWriting ??= this.#timers.after(WRITTEN_AFTER_MS, () => this.writeAll())
  }

  /** Returns the delivery that was running when the node ended. It blocks the process. */
  interrupted({ attempt, message }: StoredMessage): StoredDelivery | undefined {
    const text = isJob(message) && this.#archive.partNow(message.message_id, JOB_PARTS.delivery)
    const delivery = text ? (JSON.parse(text) as StoredDelivery) : undefined
    return delivery?.attempt === attempt ? delivery : undefined
  }

  noteClosed(id: string): void {
    const running = this.#running.get(id)
    if (running === undefined) return
    running.isClosed = true
    if (running.isRemote && running.isWritten)
      this.#archive.write(['jobPart', id, JOB_PARTS.delivery, deliveryText(running)])
  }

  /** The attempt will end with this error. */
  noteFailure(id: string, error: string, thrown: StoredError | undefined): void {
    const running = this.#running.get(id)
    if (running !== undefined) running.failure = { error, thrown }
  }

  /** Does nothing if the job has no running attempt. */
  end(id: string, error: string | null): void {
    const running = this.#take(id)
    if (running === undefined) return
    const endedAt = this.#nowMs() / 1000
    const { thrown } = running.failure ?? {}
    this.#write(id, running, endedAt, running.failure?.error ?? error)
    if (thrown === undefined) return
    const part: AttemptError = { attempt: running.attempt, ended_at: endedAt, error: thrown }
    this.#archive.write(['jobPart', id, JOB_PARTS.error, JSON.stringify(part)])
  }

  /** Forgets an attempt that does not count. */
  discard(id: string): void {
    const running = this.#take(id)
    if (running?.isWritten === true) this.#archive.write(['jobPart', id, nameOf(running), null])
  }

  writeAll(): void {
    this.#cancelWriting?.()
    this.#cancelWriting = undefined
    for (const [id, running] of this.#running) {
      if (running.isWritten) continue
      this.#write(id, running, null, null)
      if (running.isRemote)
        this.#archive.write(['jobPart', id, JOB_PARTS.delivery, deliveryText(running)])
    }
  }

  #take(id: string): Running | undefined {
    const running = this.#running.get(id)
    this.#running.delete(id)
    if (running?.isRemote === true && running.isWritten)
      this.#archive.write(['jobPart', id, JOB_PARTS.delivery, null])
    return running
  }

  #write(id: string, running: Running, endedAt: number | null, error: string | null): void {
    const attempt: JobAttempt = {
      attempt: running.attempt,
      worker: running.stored.deliveries[0]?.subscriber ?? '',
      started_at: running.startedMs / 1000,
      ended_at: endedAt,
      error,
    }
    running.isWritten = true
    this.#archive.write(['jobPart', id, nameOf(running), JSON.stringify(attempt)])
  }
}

function deliveryText({ attempt, isClosed, startedMs, stored }: Running): string {
  const consumer = stored.deliveries[0]?.subscriber ?? ''
  const delivery: StoredDelivery = {
    consumer,
    attempt,
    token: stored.token ?? '',
    startedMs,
    isClosed,
  }
  return JSON.stringify(delivery)
}

/** Returns the name of an attempt's part. The names sort by start time. */
function nameOf({ attempt, startedMs }: Running): string {
  const padded = (value: number, digits: number) => String(value).padStart(digits, '0')
  return `${JOB_PARTS.attempt}${padded(startedMs, 14)}.${padded(attempt, 8)}`
}
