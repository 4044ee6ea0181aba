/**
 * Decides on one batch of requests to a limit. It is pure, so all storages have the same rules.
 *
 * The rate is a sliding window log. A permit counts from its grant until one window after its
 * worker has reported that the attempt began. So the rate holds however late a permit arrives,
 * which the delivery rate of a queue cannot promise.
 *
 * A pause and the slow start after it hold back all lanes but that of cleanups. The rate and the
 * concurrency apply to every lane at all times.
 *
 * A step with several limits reserves its place in each while it waits for the next. Steps that
 * list them in different orders could wait for each other, so an older one takes the reservation of
 * a younger one. This is the wound-wait rule of databases.
 */
import { LIMIT_PAUSE_MS_MAX } from '../../../core/wire/index.ts'
import {
  CLEANUP_LANE,
  LANE_CHARACTERS,
  LIMIT_MAX,
  type LimitAnswer,
  type LimitRequest,
  type LimitWaiter,
  PERMIT_LEASE_MS,
  type StepLimit,
} from '../../wire/index.ts'
import { endOfLane, inTurns, type LinePage, WAITERS_READ } from './turns.ts'

/** How long a place is reserved for a waiter whose run has been woken. */
const OFFER_MS = 3_000
/** A run may be deleted while it waits, so its reservations do not last. */
const RESERVATION_MS = 30_000
/** It begins when a lease is found expired, so that workers can renew after an outage. */
const GRACE_MS = 5_000
const IDLE_KEPT_MS = 60_000
const QUEUES_MAX = 20

/** Only operators may resume a limit. */
export type RoundRequest = LimitRequest | { readonly to: 'resume' }

interface Permit {
  readonly untilMs: number
  readonly hasBegun: boolean
  readonly isOverdue?: true
  /** It is unknown if the permit was lost and then renewed. */
  readonly holder?:
    | { readonly queue: string; readonly run: string; readonly sinceMs: number }
    | undefined
}

interface Offer extends LimitWaiter {
  readonly untilMs: number
  /** Set if the step waits for another limit, which will wake it. */
  readonly isReservation?: true
}

/** It is stored as JSON. Times are Unix milliseconds on the clock of the storage. */
export interface LimitState {
  /** The numbers that the latest step has asked with. */
  readonly limit: StepLimit
  /** It makes a change of the waiters a change of the state, for the compare-and-swap. */
  readonly version: number
  readonly permits: readonly (readonly [id: string, Permit])[]
  readonly offers: readonly Offer[]
  /** The first of the queues that have asked since the line was last empty. */
  readonly queues: readonly string[]
  /** The times by which the attempts of the present window had begun. */
  readonly begunMs: readonly number[]
  readonly pausedSinceMs: number
  readonly pausedUntilMs: number
  /**
   * The turns that the present slow start has given out.
   */
  readonly resumed?: number
  /** The end of the lane that had the last turn. */
  readonly cursor: string
  /** When a permit was last granted. */
  readonly grantedMs: number
  /** When the next round is due even without a request. It is null if no step waits. */
  readonly dueMs: number | null
}

export class LimitRound {
  readonly #nowMs: number
  readonly #limit: StepLimit
  readonly #version: number
  readonly #permits: Map<string, Permit>
  readonly #offers: Map<string, Offer>
  readonly #queues: Set<string>
  readonly #begunMs: number[]
  #pausedSinceMs: number
  #pausedUntilMs: number
  #resumed: number
  #cursor: string
  #grantedMs: number
  /** The known waiters by ticket. Those that are asking now have the id of their permit. */
  readonly #line: Map<string, LimitWaiter & { readonly permit?: string }>
  /**
   * The first page begins at the head of the line. If it is full, a second begins at the cursor.
   */
  readonly #pages: readonly LinePage[]
  /** The tickets of those that come for their offer, and so have had their turn. */
  readonly #accepted: string[] = []
  /** The changes of the stored waiters, by ticket. */
  readonly joined = new Map<string, LimitWaiter>()
  readonly left = new Set<string>()
  /** The waiters whose runs must be woken once the state is stored. */
  readonly called: LimitWaiter[] = []

  constructor(
    limit: StepLimit,
    state: LimitState | null,
    pages: readonly LinePage[],
    nowMs: number,
  ) {
    this.#nowMs = nowMs
    this.#limit = limit
    this.#version = state?.version ?? 0
    this.#permits = new Map(state?.permits)
    this.#offers = new Map(state?.offers.map((offer) => [offer.ticket, offer]))
    this.#queues = new Set(state?.queues)
    this.#begunMs = state?.begunMs.filter((ms) => ms + this.#windowMs > nowMs) ?? []
    this.#pausedUntilMs = state?.pausedUntilMs ?? 0
    this.#pausedSinceMs = state?.pausedSinceMs ?? nowMs
    this.#resumed = state?.resumed ?? 0
    this.#cursor = state?.cursor ?? ''
    this.#grantedMs = state?.grantedMs ?? nowMs
    this.#line = new Map(pages.flatMap(({ waiters }) => waiters.map((one) => [one.ticket, one])))
    this.#pages = pages
  }

  /** Call it once. Returns the new state. */
  decide(requests: readonly RoundRequest[]): LimitState {
    for (const request of requests) this.#apply(request)
    this.#expirePermits()
    this.#expireOffers()
    this.#serve()
    this.#wound()
    const dueMs = this.#dueMs()
    return {
      limit: this.#limit,
      version: this.#version + this.joined.size + this.left.size,
      permits: [...this.#permits],
      offers: [...this.#offers.values()],
      begunMs: this.#begunMs,
      pausedSinceMs: this.#pausedSinceMs,
      pausedUntilMs: this.#pausedUntilMs,
      ...(this.#slowStart && { resumed: this.#resumed }),
      cursor: this.#cursor,
      grantedMs: this.#grantedMs,
      queues: dueMs === null ? [] : [...this.#queues].slice(0, QUEUES_MAX),
      dueMs,
    }
  }

  get isPaused(): boolean {
    return this.#pausedUntilMs > this.#nowMs
  }

  answerTo(request: RoundRequest | undefined): LimitAnswer {
    if (request?.to !== 'take') return { isGranted: false, isPaused: this.isPaused }
    const isPaused = this.isPaused && !isCleanup(request.ticket)
    return { isGranted: this.#permits.has(request.permit), isPaused }
  }

  /** When the state no longer matters, unless a step waits. */
  get idleAtMs(): number {
    return Math.max(this.#pausedUntilMs, this.#nowMs + this.#windowMs) + IDLE_KEPT_MS
  }

  get #slowStart(): SlowStart | undefined {
    return slowStartAt(this.#nowMs, { sinceMs: this.#pausedSinceMs, untilMs: this.#pausedUntilMs })
  }

  get #windowMs(): number {
    // The extra millisecond makes up for the rounding of times.
    return Math.ceil(1000 / Math.min(1, this.#limit.perSecond ?? 1)) + 1
  }

  #apply(request: RoundRequest): void {
    switch (request.to) {
      case 'take': {
        const { holdsOthers, permit, queue, run, ticket } = request
        const waiter = { ticket, queue, run, ...(holdsOthers && { holdsOthers: true }) }
        if (this.#permits.has(permit)) break
        if (this.#offers.delete(ticket)) this.#accepted.push(ticket)
        this.left.delete(ticket)
        this.#queues.add(queue)
        if (!this.#line.has(ticket)) this.joined.set(ticket, waiter)
        this.#line.set(ticket, { ...waiter, permit })
        break
      }
      case 'reserve': {
        const { permit, queue, run, ticket } = request
        const untilMs = this.#nowMs + RESERVATION_MS
        if (this.#permits.delete(permit))
          this.#offers.set(ticket, { ticket, queue, run, untilMs, isReservation: true })
        break
      }
      case 'renew': {
        const holder = this.#permits.get(request.permit)?.holder
        // An attempt whose permit has expired is still running, so it counts again.
        this.#end(request.permit)
        if (this.#limit.concurrency !== undefined && this.#permits.size < 2 * LIMIT_MAX)
          this.#lease(request.permit, { hasBegun: true, holder })
        break
      }
      case 'release': {
        const untilMs = this.#nowMs + Math.min(Math.ceil(request.pauseMs) + 1, LIMIT_PAUSE_MS_MAX)
        if (request.pauseMs > 0 && !this.isPaused) this.#pausedSinceMs = this.#nowMs
        if (request.pauseMs > 0) this.#pausedUntilMs = Math.max(this.#pausedUntilMs, untilMs)
        this.#end(request.permit)
        break
      }
      case 'leave':
        this.#offers.delete(request.ticket)
        this.#leave(request.ticket)
        break
      case 'resume':
        this.#pausedUntilMs = Math.min(this.#pausedUntilMs, this.#nowMs)
        break
      default:
        request satisfies never
    }
  }

  #lease(id: string, permit: Pick<Permit, 'hasBegun' | 'holder'>): void {
    this.#permits.set(id, { untilMs: this.#nowMs + PERMIT_LEASE_MS, ...permit })
  }

  #end(id: string): void {
    if (this.#permits.get(id)?.hasBegun === false && this.#limit.perSecond !== undefined)
      this.#begunMs.push(this.#nowMs)
    this.#permits.delete(id)
  }

  #leave(ticket: string): void {
    this.#line.delete(ticket)
    this.joined.delete(ticket)
    this.left.add(ticket)
  }

  #expirePermits(): void {
    for (const [id, permit] of this.#permits) {
      if (permit.untilMs > this.#nowMs) continue
      if (permit.isOverdue) this.#end(id)
      else this.#permits.set(id, { ...permit, untilMs: this.#nowMs + GRACE_MS, isOverdue: true })
    }
  }

  /**
   * An offer expires if its workflow has no free worker. So that this workflow does not hold up the
   * others, its next waiters are woken without an offer. Each gets its place back when it asks.
   */
  #expireOffers(): void {
    const over = [...this.#offers.values()].filter(({ untilMs }) => untilMs <= this.#nowMs)
    const expired = over.filter(({ isReservation }) => !isReservation)
    const queues = new Set(expired.map(({ queue }) => queue))
    for (const { ticket } of over) this.#offers.delete(ticket)
    // The first signal may have been lost with its node.
    this.called.push(...expired)
    if (this.#queues.size < 2) return
    for (const waiter of this.#line.values()) {
      if (!queues.has(waiter.queue) || waiter.permit !== undefined) continue
      this.#leave(waiter.ticket)
      this.called.push(waiter)
    }
  }

  #serve(): void {
    if (this.isPaused) this.#resumed = 0
    const accepted = this.#accepted.filter((ticket) => !this.isPaused || isCleanup(ticket))
    for (const ticket of accepted.slice(0, this.#free())) this.#admit(ticket)
    if (this.#slowStart !== undefined)
      for (const ticket of this.#cleanups().slice(0, this.#free())) this.#admit(ticket)
    const turns = Math.min(this.#free(), this.#turnsLeft())
    for (const ticket of inTurns(this.#line.keys(), this.#pages, this.#cursor).take(turns)) {
      this.#admit(ticket)
      this.#cursor = endOfLane(ticket)
      this.#resumed++
    }
  }

  #wound(): void {
    const reservations = [...this.#offers.values()]
      .filter(({ isReservation }) => isReservation)
      .sort(oldestFirst)
    if (reservations.length === 0) return
    for (const waiter of [...this.#line.values()]
      .filter((one) => one.holdsOthers)
      .sort(oldestFirst)) {
      const youngest = reservations.pop()
      if (youngest === undefined || oldestFirst(youngest, waiter) < 0 || this.#turnsLeft() === 0)
        return
      this.#offers.delete(youngest.ticket)
      if (this.#free() > 0) this.#admit(waiter.ticket)
    }
  }

  /** Their lane is the first of the line, so the first page begins with them. */
  #cleanups(): string[] {
    return [...this.#line.keys()].filter(isCleanup).sort()
  }

  /** Returns how many more turns a pause or its slow start allows now. */
  #turnsLeft(): number {
    return Math.max(0, (this.#slowStart?.turns ?? Number.POSITIVE_INFINITY) - this.#resumed)
  }

  #admit(ticket: string): void {
    const waiter = this.#line.get(ticket)
    this.#leave(ticket)
    if (waiter?.permit !== undefined) {
      const { permit, queue, run } = waiter
      const holder =
        this.#limit.concurrency === undefined ? undefined : { queue, run, sinceMs: this.#nowMs }
      this.#lease(permit, { hasBegun: false, holder })
      this.#grantedMs = this.#nowMs
    } else if (waiter !== undefined) {
      this.#offers.set(ticket, { ...waiter, untilMs: this.#nowMs + OFFER_MS })
      this.called.push(waiter)
    }
  }

  /** Returns how many more attempts the numbers of the limit allow now. */
  #free(): number {
    const { concurrency = LIMIT_MAX, perSecond = Number.POSITIVE_INFINITY } = this.#limit
    const beginning = [...this.#permits.values()].filter(({ hasBegun }) => !hasBegun).length
    const byRate = Math.max(1, Math.floor(perSecond)) - this.#begunMs.length - beginning
    return Math.max(0, Math.min(byRate, concurrency - this.#permits.size) - this.#offers.size)
  }

  #dueMs(): number | null {
    const lastRead = this.#pages[0]?.waiters[WAITERS_READ - 1]?.ticket
    const hasUnread = lastRead !== undefined
    const hasUnreadCleanups = hasUnread && isCleanup(lastRead)
    const hasTurns = this.#turnsLeft() > 0
    if (hasUnread && (hasTurns || hasUnreadCleanups) && this.#free() > 0) return this.#nowMs
    if (!hasUnread && this.#line.size + this.#offers.size === 0) return null
    const waitsForRate = hasTurns || hasUnreadCleanups || this.#cleanups().length > 0
    return Math.min(
      ...[...this.#permits.values(), ...this.#offers.values()].map(({ untilMs }) => untilMs),
      ...(waitsForRate ? this.#begunMs.map((ms) => ms + this.#windowMs) : []),
      hasTurns ? Number.POSITIVE_INFINITY : (this.#slowStart as SlowStart).nextMs,
    )
  }
}

/** In a ticket, the time at which the step began to wait follows the lane. */
function oldestFirst(a: LimitWaiter, b: LimitWaiter): number {
  return a.ticket.slice(LANE_CHARACTERS) < b.ticket.slice(LANE_CHARACTERS) ? -1 : 1
}

function isCleanup(ticket: string): boolean {
  return ticket.startsWith(CLEANUP_LANE)
}

/** A shorter pause is its own period, so that it does not cost seconds of throughput. */
const PERIOD_MS = 1_000
const FIRST_PERIOD_TURNS = 10
/** The turns of a period are given out in this many parts. */
const TICKS = 10
/** By then, over 10,000 steps have had their turn. */
const PERIODS = 10

interface SlowStart {
  /** How many steps may have had their turn since the end of the pause. */
  readonly turns: number
  /** When that number is next raised. */
  readonly nextMs: number
}

/**
 * Lets the steps of a limit resume gradually after a pause, as the slow start of TCP does. One
 * step may begin at once, ten more in the first period, and twice as many in each further one.
 *
 * Returns undefined once the limit is back at its full speed. A pause that lasts has no turns.
 */
function slowStartAt(
  nowMs: number,
  pause: { readonly sinceMs: number; readonly untilMs: number },
): SlowStart | undefined {
  const { sinceMs, untilMs } = pause
  if (nowMs < untilMs) return { turns: 0, nextMs: untilMs }
  const tickMs = Math.floor(Math.min(PERIOD_MS, untilMs - sinceMs) / TICKS)
  const ticks = Math.floor((nowMs - untilMs) / tickMs)
  if (tickMs <= 0 || ticks >= PERIODS * TICKS) return undefined
  return {
    turns: 1 + Math.floor(FIRST_PERIOD_TURNS * (2 ** (ticks / TICKS) - 1)),
    nextMs: untilMs + (ticks + 1) * tickMs,
  }
}
