/** Applies rules 2 to 5 and 8 of slot-store.ts to the tickets of a local queue's open runs. */
import { LINES_AT_ONCE, type WaitingLine } from '../../../front/jobs/slot-store.ts'
import { NO_KEY } from '../../../front/key-options.ts'

/** It is stored as JSON in the part `JOB_PARTS.ticket`. */
export interface SlotTicket {
  readonly id: string
  /**
   * The time of the run's first start in Unix microseconds, which increases within one queue. For a
   * run that was started while there was no limit, it is in milliseconds, so that run goes first.
   */
  readonly order: number
  readonly stage: 'delayed' | 'waiting' | 'begun' | 'cancelling'
  readonly fairKey: string
  /** The run's replace key together with its owner. */
  readonly replaceKey?: string | undefined
  /** The slot of a run that has begun. If it has no name, the id of the run stands for it. */
  readonly slot?: string
  /** How often that slot had been lent when the run got it. */
  readonly depth?: number
  /**
   * The depths of the run's ancestors in that slot. It is left out if all earlier runs are its
   * ancestors.
   */
  readonly ancestors?: readonly number[] | undefined
  /** It is set while a run that has begun does not use its slot. See rule 8. */
  readonly turn?: 'yielded' | 'resting' | 'returning' | undefined
  /** While the run is held, the runs that wait for it, by the relay through which they do. */
  readonly loans?: Loans | undefined
}

export type Loans = Readonly<Record<string, readonly Loan[]>>

export interface Loan {
  readonly lender: string
  readonly isFirm: boolean
}

/** A run that may begin, with the slot that it borrows unless one is free. */
export interface SlotGrant {
  readonly ticket: SlotTicket
  readonly borrowed?: Pick<SlotTicket, 'ancestors' | 'depth' | 'slot'>
}

/** The runs that share a slot. */
interface Slot {
  /** The run that has got the slot last, of those that use it. It descends from the others. */
  top: SlotTicket | undefined
  /** The highest depth of all its runs. */
  depth: number
  readonly runs: SlotTicket[]
  /** The runs that do not use it at present. */
  readonly aside: SlotTicket[]
  /** Whether its first run has ended. */
  isInherited: boolean
}

interface Line {
  readonly holders: Set<SlotTicket>
  /** The earliest start comes first. */
  readonly waiting: SlotTicket[]
  delayed: number
  returning: number
}

const NO_LIMIT = Number.POSITIVE_INFINITY

export class SlotLines {
  readonly #tickets = new Map<string, SlotTicket>()
  readonly #lines = new Map<string, Line>()
  /** The tickets of each replace key. The earliest start comes first. */
  readonly #rivals = new Map<string, SlotTicket[]>()
  /** Those lists of rivals that have more than one ticket. */
  readonly #contests = new Set<SlotTicket[]>()
  /** The waiting runs to which each run would lend its slot. The earliest start comes first. */
  readonly #borrowers = new Map<string, SlotTicket[]>()
  /** The fair keys of which a run may be able to begin. */
  readonly #changed = new Set<string>()
  #held = 0

  get held(): number {
    return this.#held
  }

  get(id: string): SlotTicket | undefined {
    return this.#tickets.get(id)
  }

  set(ticket: SlotTicket): void {
    const { fairKey, id, replaceKey, stage } = ticket
    this.delete(id)
    this.#tickets.set(id, ticket)
    const line = this.#lines.get(fairKey) ?? {
      holders: new Set(),
      waiting: [],
      delayed: 0,
      returning: 0,
    }
    this.#lines.set(fairKey, line)
    if (stage === 'delayed') line.delayed++
    else if (stage === 'waiting') insert(line.waiting, ticket)
    else line.holders.add(ticket)
    if (ticket.turn === 'returning') line.returning++
    if (waitsForSlot(ticket)) this.#held++
    for (const lender of lendersOf(ticket)) {
      const borrowers = this.#borrowers.get(lender) ?? []
      this.#borrowers.set(lender, borrowers)
      insert(borrowers, ticket)
    }
    this.#changed.add(fairKey)
    if (replaceKey === undefined) return
    const rivals = this.#rivalsOf(ticket)
    this.#rivals.set(replaceKey, rivals)
    insert(rivals, ticket)
    if (rivals.length > 1) this.#contests.add(rivals)
  }

  delete(id: string): boolean {
    const ticket = this.#tickets.get(id)
    if (ticket === undefined) return false
    const { fairKey, replaceKey, stage } = ticket
    const line = this.#lines.get(fairKey) as Line
    this.#tickets.delete(id)
    if (stage === 'delayed') line.delayed--
    else if (stage === 'waiting') line.waiting.splice(line.waiting.indexOf(ticket), 1)
    else line.holders.delete(ticket)
    if (ticket.turn === 'returning') line.returning--
    if (waitsForSlot(ticket)) this.#held--
    for (const lender of lendersOf(ticket)) {
      const borrowers = this.#borrowers.get(lender) as SlotTicket[]
      borrowers.splice(borrowers.indexOf(ticket), 1)
      if (borrowers.length === 0) this.#borrowers.delete(lender)
    }
    if (line.holders.size + this.countHeld(fairKey) === 0) this.#lines.delete(fairKey)
    this.#changed.add(fairKey)
    if (replaceKey === undefined) return true
    const rivals = this.#rivalsOf(ticket)
    rivals.splice(rivals.indexOf(ticket), 1)
    if (rivals.length < 2) this.#contests.delete(rivals)
    if (rivals[0] === undefined) this.#rivals.delete(replaceKey)
    else this.#changed.add(rivals[0].fairKey)
    return true
  }

  limitChanged(): void {
    for (const key of this.#lines.keys()) this.#changed.add(key)
  }

  /** Yields the runs that may begin. It yields them again until their tickets have changed. */
  *admissible(limit: number): Generator<SlotGrant> {
    for (const key of this.#changed) {
      const line = this.#lines.get(key)
      let isEmpty = true
      if (line !== undefined && line.waiting.length + line.returning > 0)
        for (const admission of this.#admissibleIn(line, key === NO_KEY ? NO_LIMIT : limit)) {
          isEmpty = false
          yield admission
        }
      if (isEmpty) this.#changed.delete(key)
    }
  }

  *#admissibleIn({ holders, returning, waiting }: Line, limit: number): Generator<SlotGrant> {
    const slots = limit === NO_LIMIT && returning === 0 ? new Map<string, Slot>() : slotsOf(holders)
    const chosen = new Set<SlotTicket>()
    const mayBegin = (ticket: SlotTicket) =>
      !chosen.has(ticket) && this.#rivalsOf(ticket).length < 2
    for (const ticket of waiting) {
      if (slots.size + chosen.size >= limit) break
      if (!mayBegin(ticket)) continue
      chosen.add(ticket)
      yield { ticket }
    }
    for (const [slot, { aside, depth, isInherited, runs, top }] of slots) {
      const isBelowTop = (one: SlotTicket) =>
        limit === NO_LIMIT || top === undefined || descendsFrom(one, top)
      const isAboveTop = (one: SlotTicket) => top !== undefined && descendsFrom(top, one)
      const [back] = aside
        .filter((one) => one.turn === 'returning' && (isBelowTop(one) || isAboveTop(one)))
        .sort(earliestFirst)
      if (back !== undefined) {
        yield { ticket: back, borrowed: { slot, depth: depthOf(back), ancestors: back.ancestors } }
        continue
      }
      const borrowerOf = (lender: SlotTicket) => {
        const isDue = (ticket: SlotTicket) =>
          !isInherited ||
          ticket === waiting[0] ||
          loansOf(ticket).some((loan) => loan.isFirm && loan.lender === lender.id)
        return this.#borrowers
          .get(lender.id)
          ?.find((one) => one.fairKey === lender.fairKey && mayBegin(one) && isDue(one))
      }
      const below = aside.filter(isBelowTop)
      const isResting = below.some(({ turn }) => turn === 'resting')
      const lenders = isResting ? below : below.concat(top ?? [])
      for (const lender of lenders.sort(latestFirst)) {
        const ticket = borrowerOf(lender)
        if (ticket === undefined) continue
        chosen.add(ticket)
        yield { ticket, borrowed: { slot, depth: depth + 1, ancestors: lineageOf(lender, runs) } }
        break
      }
    }
  }

  *superseded(): Generator<string> {
    for (const rivals of this.#contests)
      for (const { id, stage } of rivals.slice(0, -1)) if (stage !== 'cancelling') yield id
  }

  /** Applies rule 8 to a run that has just been suspended. */
  turnOf(ticket: SlotTicket, wantsToYield: boolean): SlotTicket['turn'] {
    const { fairKey, slot = '', stage } = ticket
    if (stage !== 'begun' || depthOf(ticket) === 0) return undefined
    const { aside, top } = slotsOf((this.#lines.get(fairKey) as Line).holders).get(slot) as Slot
    if (wantsToYield && top === ticket) return 'yielded'
    return aside.some((one) => one !== ticket && !descendsFrom(one, ticket)) ? 'resting' : undefined
  }

  /** Whether a run is a borrower that has not yielded, and no later run uses its slot. */
  mayYield(ticket: SlotTicket): boolean {
    const { fairKey, slot = '' } = ticket
    const { top } = slotsOf((this.#lines.get(fairKey) as Line).holders).get(slot) ?? {}
    return mayYield(ticket, top)
  }

  /** See `SlotStore.idleBorrowers`. */
  *idleBorrowers(): Generator<string> {
    const lenders = [...this.#borrowers.keys()].flatMap((id) => this.#tickets.get(id) ?? [])
    for (const [key, ofKey] of Map.groupBy(lenders, ({ fairKey }) => fairKey))
      for (const [slot, { aside, top }] of slotsOf((this.#lines.get(key) as Line).holders)) {
        const ofSlot = ofKey.filter((lender) => (lender.slot ?? lender.id) === slot)
        for (const one of aside.concat(top ?? []))
          if (mayYield(one, top) && ofSlot.some((lender) => lender !== one)) yield one.id
      }
  }

  countHeld(key: string): number {
    const line = this.#lines.get(key)
    return line === undefined ? 0 : line.waiting.length + line.delayed
  }

  /** Whether the newest run with this replace key has this fair key. */
  hasRival(fairKey: string, replaceKey: string | undefined): boolean {
    return this.#rivalsOf({ replaceKey }).at(-1)?.fairKey === fairKey
  }

  holdersFor(ticket: SlotTicket): { holders: SlotTicket[]; hasRivals: boolean } {
    const { fairKey, stage } = ticket
    const rivals = this.#rivalsOf(ticket).filter((other) => other !== ticket)
    const hasRivals = rivals.length > 0
    if (hasRivals || fairKey === NO_KEY || stage === 'delayed')
      return { holders: rivals, hasRivals }
    const { holders } = this.#lines.get(fairKey) as Line
    return {
      holders: [...holders].filter((other) => other !== ticket).sort(earliestFirst),
      hasRivals,
    }
  }

  /** See `SlotStore.blockersOf`. */
  blockersOf(ticket: SlotTicket): SlotTicket[] {
    if (ticket.stage !== 'waiting' || this.#changed.has(ticket.fairKey)) return []
    const { hasRivals, holders } = this.holdersFor(ticket)
    return hasRivals && holders.some(({ stage }) => stage !== 'cancelling') ? [] : holders
  }

  /** Returns one run for each key behind which others are waiting. */
  suspects(): string[] {
    const firsts = [...this.#contests].map(([first]) => first)
    for (const [key, { holders, waiting }] of this.#lines)
      if (key !== NO_KEY && waiting.length > 0) firsts.push(holders.values().next().value)
    return firsts.flatMap((ticket) => ticket?.id ?? [])
  }

  /**
   * See `SlotStore.longLines`.
   * @param lateOrder The order from which a run has joined lately.
   */
  longLines(lateOrder: number): WaitingLine[] {
    const long: SlotTicket[][] = []
    for (const [key, { waiting }] of this.#lines)
      if (waiting.length > 1 && key !== NO_KEY) long.push(waiting)
    const isIdle = (line: SlotTicket[]) => Number((line.at(-1) as SlotTicket).order < lateOrder)
    return long
      .sort(
        (a, b) => isIdle(a) - isIdle(b) || earliestFirst(a[0] as SlotTicket, b[0] as SlotTicket),
      )
      .slice(0, LINES_AT_ONCE)
      .map((line) => {
        const { fairKey: key, id: head } = line[0] as SlotTicket
        return { key, count: line.length, head }
      })
  }

  #rivalsOf({ replaceKey }: Pick<SlotTicket, 'replaceKey'>): SlotTicket[] {
    return (replaceKey === undefined ? undefined : this.#rivals.get(replaceKey)) ?? []
  }
}

export function waitsForSlot(ticket: SlotTicket | undefined): boolean {
  return ticket?.stage === 'waiting' || ticket?.stage === 'delayed'
}

export function earliestFirst(a: SlotTicket, b: SlotTicket): number {
  return a.order - b.order
}

function loansOf({ loans = {} }: SlotTicket): Loan[] {
  return Object.values(loans).flat()
}

function lendersOf(ticket: SlotTicket): Iterable<string> {
  if (ticket.stage !== 'waiting' || ticket.loans === undefined) return []
  return new Set(loansOf(ticket).map(({ lender }) => lender))
}

function depthOf(ticket: SlotTicket | undefined): number {
  return ticket?.depth ?? 0
}

/** Whether a run has its slot from another run in that slot, directly or indirectly. */
function descendsFrom(ticket: SlotTicket, other: SlotTicket): boolean {
  return depthOf(other) < depthOf(ticket) && (ticket.ancestors?.includes(depthOf(other)) ?? true)
}

/** Returns the `ancestors` of a run that borrows from this lender, given all runs of the slot. */
function lineageOf(lender: SlotTicket, runs: readonly SlotTicket[]): SlotTicket['ancestors'] {
  const lineage = runs.filter((one) => one === lender || descendsFrom(lender, one))
  return lineage.length < runs.length ? lineage.map(depthOf) : undefined
}

function mayYield(ticket: SlotTicket, top: SlotTicket | undefined): boolean {
  const { stage, turn } = ticket
  const hasTurn = turn === undefined || turn === 'resting'
  return stage === 'begun' && hasTurn && depthOf(ticket) >= Math.max(1, depthOf(top))
}

function latestFirst(a: SlotTicket, b: SlotTicket): number {
  return depthOf(b) - depthOf(a)
}

function slotsOf(holders: Iterable<SlotTicket>): Map<string, Slot> {
  const slots = new Map<string, Slot>()
  for (const ticket of holders) {
    const { depth = 0, id, slot: name = id } = ticket
    const slot = slots.get(name) ?? {
      top: undefined,
      depth,
      runs: [],
      aside: [],
      isInherited: true,
    }
    slots.set(name, slot)
    slot.runs.push(ticket)
    slot.depth = Math.max(slot.depth, depth)
    if (ticket.turn !== undefined) slot.aside.push(ticket)
    else if (slot.top === undefined || depth > depthOf(slot.top)) slot.top = ticket
    if (depth === 0) slot.isInherited = false
  }
  return slots
}

function insert(tickets: SlotTicket[], ticket: SlotTicket): void {
  tickets.splice(tickets.findLastIndex(({ order }) => order <= ticket.order) + 1, 0, ticket)
}
