/** Applies rules 2 and 3 of slot-store.ts to the tickets of a local queue's open runs. */
import { NO_KEY } from '../../../front/key-options.ts'

/** It is stored as JSON in the part `JOB_PARTS.ticket`. */
export interface Ticket {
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
}

interface Line {
  readonly holders: Set<Ticket>
  /** The earliest start comes first. */
  readonly waiting: Ticket[]
  delayed: number
}

export class SlotLines {
  readonly #tickets = new Map<string, Ticket>()
  readonly #lines = new Map<string, Line>()
  /** The tickets of each replace key. The earliest start comes first. */
  readonly #rivals = new Map<string, Ticket[]>()
  /** Those lists of rivals that have more than one ticket. */
  readonly #contests = new Set<Ticket[]>()
  /** The fair keys of which a run may be able to begin. */
  readonly #changed = new Set<string>()
  #held = 0

  get held(): number {
    return this.#held
  }

  get(id: string): Ticket | undefined {
    return this.#tickets.get(id)
  }

  set(ticket: Ticket): void {
    const { fairKey, id, replaceKey, stage } = ticket
    this.delete(id)
    this.#tickets.set(id, ticket)
    const line = this.#lines.get(fairKey) ?? { holders: new Set(), waiting: [], delayed: 0 }
    this.#lines.set(fairKey, line)
    if (stage === 'delayed') line.delayed++
    else if (stage === 'waiting') insert(line.waiting, ticket)
    else line.holders.add(ticket)
    if (isHeld(ticket)) this.#held++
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
    if (isHeld(ticket)) this.#held--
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
  *admissible(limit: number): Generator<Ticket> {
    for (const key of this.#changed) {
      const line = this.#lines.get(key)
      const free = key === NO_KEY ? Number.POSITIVE_INFINITY : limit - (line?.holders.size ?? 0)
      let found = 0
      for (const ticket of line?.waiting ?? []) {
        if (found >= free) break
        if (this.#rivalsOf(ticket).length > 1) continue
        found++
        yield ticket
      }
      if (found === 0) this.#changed.delete(key)
    }
  }

  *superseded(): Generator<string> {
    for (const rivals of this.#contests)
      for (const { id, stage } of rivals.slice(0, -1)) if (stage !== 'cancelling') yield id
  }

  countHeld(key: string): number {
    const line = this.#lines.get(key)
    return line === undefined ? 0 : line.waiting.length + line.delayed
  }

  /** Whether the newest run with this replace key has this fair key. */
  hasRival(fairKey: string, replaceKey: string | undefined): boolean {
    return this.#rivalsOf({ replaceKey }).at(-1)?.fairKey === fairKey
  }

  holdersFor(ticket: Ticket): Ticket[] {
    const { fairKey, stage } = ticket
    const rivals = this.#rivalsOf(ticket).filter((other) => other !== ticket)
    if (rivals.length > 0 || fairKey === NO_KEY || stage === 'delayed') return rivals
    return [...(this.#lines.get(fairKey) as Line).holders].sort(earliestFirst)
  }

  #rivalsOf({ replaceKey }: Pick<Ticket, 'replaceKey'>): Ticket[] {
    return (replaceKey === undefined ? undefined : this.#rivals.get(replaceKey)) ?? []
  }
}

export function isHeld(ticket: Ticket | undefined): boolean {
  return ticket?.stage === 'waiting' || ticket?.stage === 'delayed'
}

export function earliestFirst(a: Ticket, b: Ticket): number {
  return a.order - b.order
}

function insert(tickets: Ticket[], ticket: Ticket): void {
  tickets.splice(tickets.findLastIndex(({ order }) => order <= ticket.order) + 1, 0, ticket)
}
