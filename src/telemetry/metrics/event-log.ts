/**
 * The history of events across systems: a chain for each correlation id, and what is running now.
 *
 * Everything is bounded by the ring of events and the size of each: chains only point at events in
 * it, and lose those that fall out. Upkeep (gossip, dials, health checks) has a smaller ring of its
 * own. Under load only so many new chains a second are kept in detail; what is left out is still
 * counted. All counters are kept as events arrive; reading them scans nothing.
 *
 * @example
 * const events = new EventLog(env)
 * events.report({ kind: 'request_start', id: u, system: 'rpc', subject: 'echo' })
 * events.report({ kind: 'request_complete', id: u, system: 'rpc', latencyMs: 3, ok: true })
 * events.timeline(u)
 */
import { BoundedQueue, type Env } from '../../base/index.ts'
import type { EventSystem, MonitoringEvent, MonitoringEventType } from '../../wire/index.ts'
import {
  ACTIVE_CLEANUPS_MAX,
  ACTIVE_MAX,
  CHAINS_PER_SECOND_MAX,
  CLEANUP_INTERVAL_MS,
  EVENTS_MAX,
  EVENTS_PER_CHAIN_MAX,
  LEFT_OUT_MEMORY_MS,
  UPKEEP_CHAINS_PER_SECOND_MAX,
  UPKEEP_EVENTS_MAX,
} from './constants.ts'
import { type CorrelationCounts, createCorrelationCounts } from './correlation-counts.ts'
import { type CrossSystemEvent, type EventInput, eventInput } from './cross-system-event.ts'
import { keptId, keptMetadata, keptText, shortId } from './kept-text.ts'

/** Bounds, where others than those of a node are wanted. */
export interface EventLogOptions {
  readonly eventsMax?: number
  readonly upkeepEventsMax?: number
  readonly chainsPerSecondMax?: number
  readonly activeMax?: number
  /** Called before anything is counted up: pending requests are reported then. */
  readonly settle?: () => void
}

interface Chain {
  readonly events: MonitoringEvent[]
  /** Part of somebody's request: it counts as a correlation. */
  counted: boolean
  failed: boolean
  /** Part of somebody's request that has not completed. */
  open: boolean
}

const UPKEEP_TYPES: ReadonlySet<MonitoringEventType> = new Set<MonitoringEventType>([
  'health_check',
  'performance_alert',
  'system_start',
  'system_stop',
])

export class EventLog {
  readonly counts: CorrelationCounts
  readonly #clock: Env['clock']
  readonly #random: Env['random']
  readonly #options: EventLogOptions
  readonly #eventsMax: number
  readonly #upkeepEventsMax: number
  readonly #activeMax: number
  readonly #chains = new Map<string, Chain>()
  /** Requests that are running, and since when, monotonic ms. */
  readonly #active = new Map<string, number>()
  readonly #events: BoundedQueue<MonitoringEvent>
  readonly #upkeepEvents: BoundedQueue<MonitoringEvent>
  readonly #admission: ReturnType<typeof createAdmission>
  readonly #upkeepAdmission = createAdmission(UPKEEP_CHAINS_PER_SECOND_MAX)
  /**
   * While there are none, nobody needs to look up whether the request that ends has a story:
   * hashing its id costs more than all else.
   */
  #openChains = 0
  readonly #one = new Float64Array(1)

  constructor({ clock, random }: Pick<Env, 'clock' | 'random'>, options: EventLogOptions = {}) {
    this.#clock = clock
    this.#random = random
    this.#options = options
    this.#eventsMax = options.eventsMax ?? EVENTS_MAX
    this.#upkeepEventsMax = options.upkeepEventsMax ?? UPKEEP_EVENTS_MAX
    this.#activeMax = options.activeMax ?? ACTIVE_MAX
    this.counts = createCorrelationCounts(clock, options.settle)
    this.#events = new BoundedQueue<MonitoringEvent>(this.#eventsMax, (event) =>
      this.#forget(event),
    )
    this.#upkeepEvents = new BoundedQueue<MonitoringEvent>(this.#upkeepEventsMax, (event) =>
      this.#forget(event),
    )
    this.#admission = createAdmission(options.chainsPerSecondMax ?? CHAINS_PER_SECOND_MAX)
  }

  /**
   * A request that has ended: its start and its completion at once, as two {@link report}s, but for
   * next to nothing while new stories are left out.
   */
  answered(
    id: string,
    system: EventSystem,
    subject: string,
    latencyMs: number,
    nowMs: number,
    error?: string,
  ): void {
    if (
      !this.#admission.hasRoom(nowMs) &&
      (this.#openChains === 0 || !this.#chains.has(shortId(id)))
    ) {
      this.#admission.leftOut()
      this.#one[0] = latencyMs
      this.leftOut(this.#one, nowMs)
      return
    }
    const timestamp = this.#clock.wall() - latencyMs / 1000
    this.record({ ...eventInput({ kind: 'request_start', id, system, subject }), timestamp })
    const failed = error === undefined ? {} : { error }
    this.record(
      eventInput({
        kind: 'request_complete',
        id,
        system,
        subject,
        latencyMs,
        ok: error === undefined,
        ...failed,
      }),
    )
  }

  /**
   * Whether a request that succeeded now, and began nothing else, is only counted: as one of
   * {@link leftOut}, which may come later.
   */
  leavesOut(nowMs: number): boolean {
    if (this.#openChains > 0 || this.#admission.hasRoom(nowMs)) return false
    this.#admission.leftOut()
    return true
  }

  /** Requests that were {@link leavesOut left out}, by how long they took. */
  leftOut(latenciesMs: Float64Array, nowMs: number): void {
    this.counts.requestsSeen(latenciesMs, nowMs)
  }

  /** Records what happened; returns the tracking id. */
  report(event: CrossSystemEvent): string {
    return this.record(eventInput(event))
  }

  /** Records a ready-made event; returns the tracking id. */
  record(input: EventInput): string {
    const nowMs = this.#clock.monotonic()
    const id = shortId(input.tracking_id || `mon-${this.#random.ulid()}`)
    const correlationId = shortId(input.correlation_id)
    const upkeep = input.upkeep === true || UPKEEP_TYPES.has(input.event_type)
    this.counts.count(input, upkeep, nowMs)
    if (input.event_type === 'request_start') this.#start(correlationId, nowMs)
    else if (input.event_type === 'request_complete') this.#active.delete(correlationId)

    const chain = this.#chains.get(correlationId)
    if (chain !== undefined || this.#admits(input.event_type, upkeep, nowMs))
      this.#keep(this.#eventOf(input, id, correlationId), chain, upkeep)
    return id
  }

  /** Whether events of a correlation id are kept. */
  isKept(correlationId: string): boolean {
    return this.#chains.has(shortId(correlationId))
  }

  /** Whether a new story would be kept now. */
  hasRoom(): boolean {
    return this.#admission.hasRoom(this.#clock.monotonic())
  }

  /** Events of a correlation id in the order they were recorded; empty when it is unknown. */
  timeline(correlationId: string): readonly MonitoringEvent[] {
    return [...(this.#chains.get(shortId(correlationId))?.events ?? [])]
  }

  /**
   * The events of a correlation id, or else of a tracking id, by time: a request is reported when
   * it has ended, after the events on its way.
   */
  story(id: string): readonly MonitoringEvent[] {
    const known = shortId(id)
    const events =
      this.#chains.get(known)?.events ??
      [...this.#events, ...this.#upkeepEvents].filter((event) => event.tracking_id === known)
    return events.toSorted((a, b) => a.timestamp - b.timestamp)
  }

  get activeCorrelations(): number {
    return this.#active.size
  }

  /** Stops counting what runs for longer than five minutes as running. */
  sweep(): void {
    const sinceMs = this.#clock.monotonic() - ACTIVE_CLEANUPS_MAX * CLEANUP_INTERVAL_MS
    // They stand in the order in which they started.
    for (const [id, startMs] of this.#active) {
      if (startMs >= sinceMs) return
      this.#active.delete(id)
    }
  }

  snapshot() {
    this.#options.settle?.()
    return {
      events: this.#events.length,
      events_max: this.#eventsMax,
      upkeep_events: this.#upkeepEvents.length,
      upkeep_events_max: this.#upkeepEventsMax,
      chains: this.#chains.size,
      active: this.#active.size,
      active_max: this.#activeMax,
    }
  }

  /** Whether an event may begin a new chain; counts it where it may not. */
  #admits(type: MonitoringEventType, upkeep: boolean, nowMs: number): boolean {
    const admission = upkeep ? this.#upkeepAdmission : this.#admission
    if (admission.admits(nowMs, type === 'request_complete')) return true
    // A correlation that is left out is counted once: when it starts.
    if (!upkeep && type === 'request_start') this.counts.correlationSeen()
    return false
  }

  #eventOf(input: EventInput, id: string, correlationId: string): MonitoringEvent {
    return {
      tracking_id: keptId(id),
      correlation_id: keptId(correlationId),
      event_type: input.event_type,
      source_system: input.source_system,
      target_system: input.target_system ?? null,
      timestamp: input.timestamp ?? this.#clock.wall(),
      latency_ms: input.latency_ms ?? 0,
      success: input.success ?? true,
      metadata: keptMetadata(input.metadata ?? {}) as MonitoringEvent['metadata'],
      error_message: input.error_message ? keptText(input.error_message) : null,
    }
  }

  #newChain(correlationId: string, upkeep: boolean): Chain {
    const chain = { events: [], counted: false, failed: false, open: !upkeep }
    this.#chains.set(correlationId, chain)
    if (!upkeep) this.#openChains++
    return chain
  }

  #keep(event: MonitoringEvent, known: Chain | undefined, upkeep: boolean): void {
    const chain = known ?? this.#newChain(event.correlation_id, upkeep)
    if (chain.open && event.event_type === 'request_complete') {
      chain.open = false
      this.#openChains--
    }
    if (!upkeep && !chain.counted) {
      chain.counted = true
      this.counts.correlationSeen()
      this.counts.chainKept(1)
      if (chain.failed) this.counts.chainFailed(1)
    }
    if (!event.success && !chain.failed) {
      chain.failed = true
      if (chain.counted) this.counts.chainFailed(1)
    }
    chain.events.push(event)
    if (chain.events.length > EVENTS_PER_CHAIN_MAX) chain.events.shift()
    ;(upkeep ? this.#upkeepEvents : this.#events).push(event)
  }

  /**
   * An event fell out of its ring: its chain, where it is the oldest as a rule, lets go of it too.
   */
  #forget(event: MonitoringEvent): void {
    const chain = this.#chains.get(event.correlation_id)
    if (chain === undefined) return
    const at = chain.events.indexOf(event)
    if (at >= 0) chain.events.splice(at, 1)
    if (chain.events.length === 0) this.#removeChain(event.correlation_id, chain)
  }

  #removeChain(correlationId: string, chain: Chain): void {
    this.#chains.delete(correlationId)
    if (chain.open) this.#openChains--
    if (!chain.counted) return
    this.counts.chainKept(-1)
    if (chain.failed) this.counts.chainFailed(-1)
  }

  #start(correlationId: string, nowMs: number): void {
    this.#active.set(keptId(correlationId), nowMs)
    if (this.#active.size > this.#activeMax)
      this.#active.delete(this.#active.keys().next().value as string)
  }
}

/** How many new chains a second may still be kept. */
function createAdmission(perSecondMax: number) {
  let second = Number.NEGATIVE_INFINITY
  let admitted = 0
  let leftOutAtMs = Number.NEGATIVE_INFINITY
  let fullUntilMs = Number.NEGATIVE_INFINITY
  return {
    hasRoom: (nowMs: number): boolean => nowMs >= fullUntilMs,
    /**
     * A story was left out since there is no room, which there will be at the end of the second.
     */
    leftOut(): void {
      leftOutAtMs = fullUntilMs
    },
    /**
     * A completion whose start was left out would make half a story, and take the place of a whole
     * one.
     */
    admits(nowMs: number, isCompletion: boolean): boolean {
      if (isCompletion && nowMs - leftOutAtMs < LEFT_OUT_MEMORY_MS) return false
      const current = Math.floor(nowMs / 1000)
      if (current !== second) {
        second = current
        admitted = 0
      }
      if (admitted >= perSecondMax) {
        leftOutAtMs = nowMs
        return false
      }
      admitted++
      if (admitted === perSecondMax) fullUntilMs = (second + 1) * 1000
      return true
    },
  }
}
