/**
 * The slots of a queue that one node has. Each run that holds or wants one has a {@link Ticket},
 * which is written in the same transaction as the job's row, and counts only while the job is open.
 */
import {
  hasEnded,
  JOB_PARTS,
  type JobPart,
  type JobRow,
  readIntact,
} from '../../../../../storage/index.ts'
import {
  ownerOfJob,
  type QueueConfig,
  type QueueMessage,
  RUN_REPLACES_HEADER,
  WAIT_FOR_SLOT,
} from '../../../../../wire/index.ts'
import { ADVANCED_AT_ONCE, HOLDERS_LISTED, type SlotStore } from '../../../front/jobs/slot-store.ts'
import { NO_KEY } from '../../../front/key-options.ts'
import { type SlotClaim, type SlotLine, slotNeedOf } from '../../../front/slot-claim.ts'
import type { LocalQueueState } from '../local-queue-state.ts'
import type { PendingMessages } from '../pending-messages.ts'
import type { JobRecords, JobSlots } from './job-records.ts'
import { ARRIVING } from './job-transfer.ts'
import type { LocalSteps } from './local-steps.ts'
import { earliestFirst, isHeld, SlotLines, type Ticket } from './slot-lines.ts'

export class LocalSlots implements SlotStore, JobSlots {
  readonly #state: LocalQueueState
  readonly #records: JobRecords
  readonly #steps: LocalSteps
  readonly #pending: PendingMessages
  readonly #lines = new SlotLines()
  /** The tickets that a merge has brought ahead of their jobs. */
  readonly #arriving = new Map<string, Ticket>()
  #lastOrder = 0
  #listener: (() => void) | undefined

  constructor(state: LocalQueueState, steps: LocalSteps, pending: PendingMessages) {
    this.#state = state
    this.#records = state.jobs
    this.#steps = steps
    this.#pending = pending
    const { archive, blocked } = this.#records
    const tickets: Ticket[] = []
    for (const { state: ofJob, value } of archive.now.openTickets(state.name)) {
      const ticket = this.#ticketIn(value)
      if (ticket === undefined || isRetry(blocked.get(ticket.id))) continue
      if (ofJob === ARRIVING) this.#arriving.set(ticket.id, ticket)
      else tickets.push(ticket)
    }
    for (const ticket of tickets.sort(earliestFirst)) this.#index(ticket)
  }

  follow(listener: () => void): void {
    this.#listener = listener
    if (this.#lastOrder > 0) listener()
  }

  async advance(): ReturnType<SlotStore['advance']> {
    const limit = this.#state.config.max_open_per_key ?? Number.POSITIVE_INFINITY
    const begin = (ticket: Ticket) =>
      this.#steps.withRow(ticket.id, (job) => {
        if (this.#lines.get(ticket.id) !== ticket) return
        this.#write({ ...ticket, stage: 'begun' })
        this.#steps.resume(job)
      })
    const { length: begun } = await Promise.all(
      [...this.#lines.admissible(limit).take(ADVANCED_AT_ONCE)].map(begin),
    )
    return { begun, superseded: [...this.#lines.superseded().take(ADVANCED_AT_ONCE)] }
  }

  async admit(id: string): Promise<void> {
    await this.#steps.withRow(id, (job) => {
      const ticket = this.#lines.get(id)
      if (ticket === undefined || !isHeld(ticket) || ticket.replaceKey !== undefined) return
      this.#write({ ...ticket, stage: 'begun' })
      if (ticket.stage === 'waiting') this.#steps.resume(job)
    })
    await this.#state.journal?.written()
  }

  async expedite(id: string): Promise<void> {
    await this.#steps.withRow(id, (job) => {
      if (job === undefined || hasEnded(job)) return
      const wasHeld = this.#isHeld(id)
      const known = this.#lines.get(id) ?? (isRetry(job) ? this.#storedTicket(id) : undefined)
      this.#write({ ...(known ?? this.#ticketOfBegun(job)), stage: 'cancelling' })
      if (wasHeld) this.#steps.resume(job)
      else this.#pending.expedite(id)
    })
    await this.#state.journal?.written()
  }

  get held(): number {
    return this.#lines.held
  }

  lineOf({ fairKey, id, replaces }: SlotClaim): SlotLine {
    const hasRival = this.#lines.hasRival(fairKey, replaceKeyOf(id, replaces))
    return { held: this.#lines.countHeld(fairKey), hasRival }
  }

  hasSlot(id: string): boolean {
    return this.#lines.get(id) !== undefined && !this.#isHeld(id)
  }

  async holdersFor(id: string): Promise<string[] | undefined> {
    if (!this.#isHeld(id)) return undefined
    const holders = this.#lines.holdersFor(this.#lines.get(id) as Ticket)
    return holders.slice(0, HOLDERS_LISTED).map((holder) => holder.id)
  }

  /** The runs that are open when a queue gets a limit go on, and count. It blocks the process. */
  reconfigure({ max_open_per_key: before = null }: QueueConfig): void {
    const { blocked, queued } = this.#records
    if (before === (this.#state.config.max_open_per_key ?? null)) return
    const open =
      before === null
        ? [...this.#records.suspendedJobs(), ...blocked.values(), ...queued.values()]
        : []
    for (const job of open)
      if (job.key !== null && !isRetry(job) && this.#lines.get(job.id) === undefined)
        this.#write(this.#ticketOfBegun(job))
    this.#lines.limitChanged()
    this.#listener?.()
  }

  // --- events from the queue ---

  hold(message: QueueMessage, delaySeconds: number, mayBeKnown: boolean): boolean {
    const { config, env } = this.#state
    const { message_id: id, options } = message
    const need = slotNeedOf(config, options)
    if (need === 'none' || this.hasSlot(id)) return false
    const { fair_key: fairKey = NO_KEY, headers } = options
    const replaces = headers[RUN_REPLACES_HEADER]
    const order = (mayBeKnown ? this.#earlierOrder(id) : undefined) ?? this.#nextOrder()
    const ticket = { id, order, fairKey, replaceKey: replaceKeyOf(id, replaces) }
    if (need === 'nested') {
      this.#write({ ...ticket, stage: 'begun' })
      return false
    }
    const wakeAt = delaySeconds > 0 ? env.clock.wall() + delaySeconds : null
    const wait = { reason: WAIT_FOR_SLOT, sinceMs: this.#records.nowMs(), signals: [] }
    const after = mayBeKnown ? this.#storedPart(id, JOB_PARTS.children) : undefined
    this.#write({ ...ticket, stage: wakeAt === null ? 'waiting' : 'delayed' })
    this.#steps.setSuspended(message, JSON.parse(after ?? '[]'), wakeAt, wait)
    return true
  }

  keepsSuspended(job: JobRow): boolean {
    if (!this.#isHeld(job.id)) return false
    if (job.wakeMs !== null && job.wakeMs <= Math.ceil(this.#state.env.clock.wall() * 1000)) {
      this.#records.set({ ...job, wakeMs: null })
      this.#write({ ...(this.#lines.get(job.id) as Ticket), stage: 'waiting' })
    }
    return true
  }

  isCancelling(id: string): boolean {
    return this.#lines.get(id)?.stage === 'cancelling'
  }

  jobChanged(id: string, job: JobRow | undefined, parts: readonly JobPart[]): void {
    const part = parts.find(({ name }) => name === JOB_PARTS.ticket)
    if (part === undefined && this.#lastOrder + this.#arriving.size === 0) return
    const merged = this.#ticketIn(part?.value) ?? this.#arriving.get(id)
    if (merged !== undefined && job?.state === ARRIVING) this.#arriving.set(id, merged)
    else this.#arriving.delete(id)
    if (job === undefined || hasEnded(job)) {
      if (this.#lines.delete(id)) this.#listener?.()
    } else if (merged !== undefined && !isRetry(job)) this.#index(merged)
  }

  // --- tickets ---

  #isHeld(id: string): boolean {
    return isHeld(this.#lines.get(id))
  }

  #write(ticket: Ticket): void {
    this.#records.archive.write(['jobPart', ticket.id, JOB_PARTS.ticket, JSON.stringify(ticket)])
    this.#index(ticket)
  }

  #index(ticket: Ticket): void {
    this.#lastOrder = Math.max(this.#lastOrder, ticket.order)
    this.#lines.set(ticket)
    this.#listener?.()
  }

  #nextOrder(): number {
    return Math.max(this.#lastOrder + 1, this.#records.nowMs() * 1000)
  }

  #earlierOrder(id: string): number | undefined {
    const { sinceMs, submittedMs } = this.#records.queued.get(id) as JobRow
    return this.#storedTicket(id)?.order ?? (submittedMs < sinceMs ? submittedMs : undefined)
  }

  #ticketOfBegun({ id, key, submittedMs }: JobRow): Ticket {
    return { id, order: submittedMs, fairKey: key ?? NO_KEY, stage: 'begun' }
  }

  #storedTicket(id: string): Ticket | undefined {
    return this.#ticketIn(this.#storedPart(id, JOB_PARTS.ticket))
  }

  /** It blocks the process, so the first start of a run does not call it. */
  #storedPart(id: string, name: string): string | undefined {
    return this.#records.archive.now.jobParts(this.#state.name, id, name, '')[0]?.value
  }

  #ticketIn(text: string | undefined): Ticket | undefined {
    if (text === undefined) return undefined
    const { log, name } = this.#state
    return readIntact(log, `a slot of queue ${name}`, () => JSON.parse(text) as Ticket)
  }
}

function replaceKeyOf(id: string, replaces: string | undefined): string | undefined {
  return replaces ? `${replaces} ${ownerOfJob(id)?.id ?? ''}` : undefined
}

/** A blocked job that is not resuming has yet to enter its queue, so its stored ticket is stale. */
function isRetry(job: JobRow | undefined): boolean {
  return job?.state === 'blocked' && job.wakeMs !== 0
}
