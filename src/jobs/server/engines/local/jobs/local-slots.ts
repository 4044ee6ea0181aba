/**
 * The slots of a queue that one node has. Each run that holds or wants one has a
 * {@link SlotTicket}, which is written in the same transaction as the job's row, and counts only
 * while the job is open.
 */

import { readIntact } from '../../../../../core/storage/index.ts'
import { ownerOfJob, WAIT_FOR_SLOT } from '../../../../../core/wire/index.ts'
import {
  hasEnded,
  JOB_PARTS,
  type JobPart,
  type JobRow,
  type WaitPart,
} from '../../../../storage/index.ts'
import {
  type Lender,
  type QueueConfig,
  type QueueMessage,
  RUN_INSTANCE_HEADER,
  RUN_REPLACES_HEADER,
} from '../../../../wire/index.ts'
import { ARRIVING } from '../../../front/jobs/job-copies.ts'
import {
  ADVANCED_AT_ONCE,
  HOLDERS_LISTED,
  JOINED_LATELY_MS,
  type SlotStore,
  type SlotWait,
  SUSPECTS_AT_ONCE,
} from '../../../front/jobs/slot-store.ts'
import { NO_KEY } from '../../../front/key-options.ts'
import { type SlotClaim, type SlotLine, slotNeedOf } from '../../../front/slot-claim.ts'
import type { LocalQueueState } from '../local-queue-state.ts'
import type { PendingMessages } from '../pending-messages.ts'
import type { JobRecords, JobSlots } from './job-records.ts'
import type { JobTurns } from './job-turns.ts'
import type { LocalSteps } from './local-steps.ts'
import {
  earliestFirst,
  type Loans,
  type SlotGrant,
  SlotLines,
  type SlotTicket,
  waitsForSlot,
} from './slot-lines.ts'

const FOR_SLOT = { reason: WAIT_FOR_SLOT, kind: 'slot', names: [], signals: [] } as const

export class LocalSlots implements SlotStore, JobSlots {
  /** For each cancelled run, the delivery that was not allowed to complete it. */
  readonly #refusedTokens = new Map<string, string>()
  readonly #state: LocalQueueState
  readonly #records: JobRecords
  readonly #turns: JobTurns
  readonly #steps: LocalSteps
  readonly #pending: PendingMessages
  readonly #lines = new SlotLines()
  /** The tickets that a merge has brought ahead of their jobs. */
  readonly #arriving = new Map<string, SlotTicket>()
  /** The rest of the present pass over the suspects. */
  #suspects: string[] = []
  #lastOrder = 0
  #listener: (() => void) | undefined

  constructor(
    state: LocalQueueState,
    turns: JobTurns,
    steps: LocalSteps,
    pending: PendingMessages,
  ) {
    this.#state = state
    this.#records = state.jobs
    this.#turns = turns
    this.#steps = steps
    this.#pending = pending
    const { archive, blocked } = this.#records
    const tickets: SlotTicket[] = []
    for (const { state: ofJob, value } of archive.now.openParts(state.name, JOB_PARTS.ticket)) {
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
    const begin = ({ borrowed, ticket }: SlotGrant) =>
      this.#turns.withRow(ticket.id, (job) => {
        if (this.#lines.get(ticket.id) !== ticket) return
        // A retry of the run must not get the name of a slot that its borrowers still have.
        const slot = borrowed ?? { slot: `${ticket.id} ${this.#nextOrder()}` }
        this.#write({ ...ticket, ...slot, stage: 'begun', turn: undefined, loans: undefined })
        this.#records.wake(job)
      })
    const grants = [...this.#lines.admissible(limit).take(ADVANCED_AT_ONCE)]
    const { length: begun } = await Promise.all(grants.map(begin))
    return { begun, superseded: [...this.#lines.superseded().take(ADVANCED_AT_ONCE)] }
  }

  async lend(id: string, relay: string, lenders: readonly Lender[]): Promise<void> {
    const withRelay = (key: string | null, { [relay]: _, ...others }: Loans = {}): Loans => {
      const loans = lenders
        .filter(({ fair_key }) => fair_key === key)
        .map(({ is_firm, job_id }) => ({ lender: job_id as string, isFirm: is_firm }))
      return loans.length === 0 ? others : { ...others, [relay]: loans }
    }
    await this.#turns.inTurn(id, async () => {
      const isEntering = this.#records.blocked.has(id)
      const [part] = isEntering ? await this.#turns.parts(id, JOB_PARTS.loans) : []
      const [ticket, blocked] = [this.#lines.get(id), this.#records.blocked.get(id)]
      if (ticket !== undefined && waitsForSlot(ticket))
        this.#write({ ...ticket, loans: withRelay(ticket.fairKey, ticket.loans) })
      else if (ticket === undefined && blocked !== undefined) {
        const loans = withRelay(blocked.key, part && JSON.parse(part.value))
        this.#records.archive.write(['jobPart', id, JOB_PARTS.loans, JSON.stringify(loans)])
        // `hold` may read them at any moment.
        this.#state.journal?.writeNow()
      }
    })
    await this.#state.journal?.written()
  }

  async admit(id: string): Promise<void> {
    await this.#turns.withRow(id, (job) => {
      const ticket = this.#lines.get(id)
      if (ticket === undefined || !waitsForSlot(ticket) || ticket.replaceKey !== undefined) return
      this.#write({ ...ticket, stage: 'begun' })
      if (ticket.stage === 'waiting') this.#records.wake(job)
    })
    await this.#state.journal?.written()
  }

  async expedite(id: string): Promise<void> {
    await this.#turns.withRow(id, (job) => {
      if (job === undefined || hasEnded(job)) return
      const isAside = this.#lines.get(id)?.turn !== undefined
      const wasHeld = isAside || this.#waitsForSlot(id)
      const known = this.#lines.get(id) ?? (isRetry(job) ? this.#storedTicket(id) : undefined)
      const { depth, slot, turn: _, ...ticket } = known ?? this.#ticketOfBegun(job)
      // A sibling may be using the slot, so the cleanup gets one of its own, like that of a held
      // run.
      this.#write({
        ...ticket,
        ...(!isAside && slot !== undefined && { slot, depth: depth ?? 0 }),
        stage: 'cancelling',
      })
      if (wasHeld) this.#records.wake(job)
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
    return this.#lines.get(id) !== undefined && !this.#waitsForSlot(id)
  }

  slotWaitOf(id: string): Promise<SlotWait | undefined> {
    return this.#turns.inTurn(id, async () => {
      const job = await this.#turns.row(id)
      const ticket = this.#lines.get(id)
      if (ticket === undefined || !(waitsForSlot(ticket) || ticket.turn === 'returning'))
        return undefined
      const { hasRivals, holders } = this.#lines.holdersFor(ticket)
      return {
        holders: holders.slice(0, HOLDERS_LISTED).map((holder) => holder.id),
        hasRivals,
        dueMs: ticket.stage === 'delayed' ? (job?.wakeMs ?? null) : null,
      }
    })
  }

  async blockersOf(id: string): Promise<readonly string[]> {
    const ticket = this.#lines.get(id)
    return ticket === undefined ? [] : this.#lines.blockersOf(ticket).map((holder) => holder.id)
  }

  async nextSuspects(): Promise<readonly string[] | undefined> {
    if (this.held === 0) return undefined
    if (this.#suspects.length === 0) this.#suspects = this.#lines.suspects()
    return this.#suspects.splice(0, SUSPECTS_AT_ONCE)
  }

  async idleBorrowers(): Promise<readonly string[]> {
    const ids = [...this.#lines.idleBorrowers()]
    return this.#state.env.random.sample(ids, Math.min(ids.length, SUSPECTS_AT_ONCE))
  }

  async yieldSlot(id: string): Promise<void> {
    await this.#turns.withRow(id, (job) => {
      const ticket = this.#lines.get(id)
      if (job?.state === 'suspended' && ticket !== undefined && this.#lines.mayYield(ticket))
        this.#write({ ...ticket, turn: 'yielded' })
    })
    await this.#state.journal?.written()
  }

  async longLines(): ReturnType<SlotStore['longLines']> {
    if (this.held < 2) return []
    return this.#lines.longLines(1000 * (this.#records.nowMs() - JOINED_LATELY_MS))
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
    const order = (mayBeKnown ? this.#earlierOrder(message) : undefined) ?? this.#nextOrder()
    const ticket = { id, order, fairKey, replaceKey: replaceKeyOf(id, replaces) }
    if (need === 'nested') {
      this.#write({ ...ticket, stage: 'begun' })
      return false
    }
    const wakeAt = delaySeconds > 0 ? env.clock.wall() + delaySeconds : null
    const wait = { ...FOR_SLOT, sinceMs: this.#records.nowMs() }
    const after = mayBeKnown ? this.#storedPart(id, JOB_PARTS.children) : undefined
    const loans = mayBeKnown ? this.#storedPart(id, JOB_PARTS.loans) : undefined
    if (loans !== undefined) this.#records.archive.write(['jobPart', id, JOB_PARTS.loans, null])
    this.#write({
      ...ticket,
      stage: wakeAt === null ? 'waiting' : 'delayed',
      loans: loans && JSON.parse(loans),
    })
    this.#steps.setSuspended('hold', message, JSON.parse(after ?? '[]'), wakeAt, wait)
    return true
  }

  suspended(id: string, wantsToYield: boolean): void {
    const ticket = this.#lines.get(id)
    const turn = ticket && this.#lines.turnOf(ticket, wantsToYield)
    if (ticket !== undefined && turn !== undefined) this.#write({ ...ticket, turn })
  }

  keepsSuspended(job: JobRow): boolean {
    const ticket = this.#lines.get(job.id)
    if (ticket?.turn !== undefined && ticket.turn !== 'returning') this.#waitToReturn(job, ticket)
    if (ticket?.turn !== undefined) return true
    if (!this.#waitsForSlot(job.id)) return false
    if (job.wakeMs !== null && job.wakeMs <= Math.ceil(this.#state.env.clock.wall() * 1000)) {
      this.#records.set({ ...job, wakeMs: null })
      this.#write({ ...(this.#lines.get(job.id) as SlotTicket), stage: 'waiting' })
    }
    return true
  }

  isCancelling(id: string): boolean {
    return this.#lines.get(id)?.stage === 'cancelling'
  }

  /** Refuses the first delivery that tries to complete a cancelled run, however often it asks. */
  refusesCompletion(id: string, token: string): boolean {
    if (!this.isCancelling(id)) return false
    if (!this.#refusedTokens.has(id)) this.#refusedTokens.set(id, token)
    return this.#refusedTokens.get(id) === token
  }

  jobChanged(id: string, job: JobRow | undefined, parts: readonly JobPart[]): void {
    const part = parts.find(({ name }) => name === JOB_PARTS.ticket)
    if (part === undefined && this.#lastOrder + this.#arriving.size === 0) return
    const merged = this.#ticketIn(part?.value) ?? this.#arriving.get(id)
    if (merged !== undefined && job?.state === ARRIVING) this.#arriving.set(id, merged)
    else this.#arriving.delete(id)
    if (job === undefined || hasEnded(job)) {
      this.#refusedTokens.delete(id)
      if (this.#lines.delete(id)) this.#listener?.()
    } else if (merged !== undefined && !isRetry(job)) this.#index(merged)
  }

  // --- tickets ---

  #waitsForSlot(id: string): boolean {
    return waitsForSlot(this.#lines.get(id))
  }

  #waitToReturn(job: JobRow, ticket: SlotTicket): void {
    const sinceMs = this.#records.nowMs()
    const wait: WaitPart = { ...FOR_SLOT, sinceMs, suspendedMs: job.sinceMs }
    this.#records.set({ ...job, wakeMs: null })
    this.#records.archive.write(['jobPart', job.id, JOB_PARTS.wait, JSON.stringify(wait)])
    this.#write({ ...ticket, turn: 'returning' })
  }

  #write(ticket: SlotTicket): void {
    this.#records.archive.write(['jobPart', ticket.id, JOB_PARTS.ticket, JSON.stringify(ticket)])
    this.#index(ticket)
  }

  #index(ticket: SlotTicket): void {
    this.#lastOrder = Math.max(this.#lastOrder, ticket.order)
    this.#lines.set(ticket)
    this.#listener?.()
  }

  #nextOrder(): number {
    return Math.max(this.#lastOrder + 1, this.#records.nowMs() * 1000)
  }

  #earlierOrder({ message_id: id, options }: QueueMessage): number | undefined {
    const { sinceMs, submittedMs } = this.#records.queued.get(id) as JobRow
    // A run of `startOrSignal` is stored a moment before its message, but it is as new as any
    // other.
    const isOlder = submittedMs < sinceMs && !(RUN_INSTANCE_HEADER in options.headers)
    return this.#storedTicket(id)?.order ?? (isOlder ? submittedMs : undefined)
  }

  #ticketOfBegun({ id, key, submittedMs }: JobRow): SlotTicket {
    return { id, order: submittedMs, fairKey: key ?? NO_KEY, stage: 'begun' }
  }

  #storedTicket(id: string): SlotTicket | undefined {
    return this.#ticketIn(this.#storedPart(id, JOB_PARTS.ticket))
  }

  /** It blocks the process, so the first start of a run does not call it. */
  #storedPart(id: string, name: string): string | undefined {
    return this.#records.archive.partNow(id, name)
  }

  #ticketIn(text: string | undefined): SlotTicket | undefined {
    if (text === undefined) return undefined
    const { log, name } = this.#state
    return readIntact(log, `a slot of queue ${name}`, () => JSON.parse(text) as SlotTicket)
  }
}

function replaceKeyOf(id: string, replaces: string | undefined): string | undefined {
  return replaces ? `${replaces} ${ownerOfJob(id)?.id ?? ''}` : undefined
}

/** A blocked job that is not resuming has yet to enter its queue, so its stored ticket is stale. */
export function isRetry(job: JobRow | undefined): boolean {
  return job?.state === 'blocked' && job.wakeMs !== 0
}
