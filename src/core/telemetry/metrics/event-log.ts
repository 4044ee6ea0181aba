/**
 * The history of cross-system events. It keeps a chain of events per correlation id and tracks the
 * running requests.
 *
 * Memory is bounded by the number of events and by their bytes. A chain lasts as long as one of its
 * events is kept. Maintenance events (gossip, dials, health checks) have their own smaller ring.
 * Under load, only a limited number of new chains per second are kept in detail, and the rest are
 * only counted. All counters are updated as events arrive, so reading them scans nothing.
 *
 * @example
 * const events = new EventLog(env)
 * events.report({ kind: 'request_start', id: u, system: 'rpc', subject: 'echo' })
 * events.report({ kind: 'request_complete', id: u, system: 'rpc', latencyMs: 3, ok: true })
 * events.timeline(u)
 */
import type { Env } from '../../base/index.ts'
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
import { EventColumns, entryBytes } from './event-columns.ts'
import { keptId, shortId, shortMetadata, shortText } from './kept-text.ts'

/** Overrides for the default limits of a node. */
export interface EventLogOptions {
  readonly eventsMax?: number
  readonly upkeepEventsMax?: number
  /** By default, only the number of events is limited. */
  readonly bytesMax?: number | undefined
  readonly chainsPerSecondMax?: number
  readonly activeMax?: number
}

interface Chain {
  readonly id: string
  /** The end of the requests' ring when the chain began. A search for its events starts there. */
  readonly from: number
  /** The number of its events that are kept. */
  size: number
  /** Whether the chain belongs to a request and therefore counts as a correlation. */
  counted: boolean
  failed: boolean
  /** Whether the chain belongs to a request that has not completed. */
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
  readonly #bytesMax: number
  readonly #activeMax: number
  readonly #chains = new Map<string, Chain>()
  /** The running requests, with their start times in monotonic ms. */
  readonly #active = new Map<string, number>()
  readonly #events: EventColumns<Chain>
  readonly #upkeepEvents: EventColumns<Chain>
  readonly #admission: ReturnType<typeof createAdmission>
  readonly #upkeepAdmission = createAdmission(UPKEEP_CHAINS_PER_SECOND_MAX)
  /**
   * The number of open chains. While it is zero, a completed request needs no chain lookup, which
   * matters because hashing its id costs more than everything else.
   */
  #openChains = 0
  #chainBytes = 0

  constructor({ clock, random }: Pick<Env, 'clock' | 'random'>, options: EventLogOptions = {}) {
    this.#clock = clock
    this.#random = random
    this.#bytesMax = options.bytesMax ?? Number.POSITIVE_INFINITY
    this.#activeMax = options.activeMax ?? ACTIVE_MAX
    this.counts = createCorrelationCounts()
    this.#events = new EventColumns(options.eventsMax ?? EVENTS_MAX)
    this.#upkeepEvents = new EventColumns(options.upkeepEventsMax ?? UPKEEP_EVENTS_MAX)
    this.#admission = createAdmission(options.chainsPerSecondMax ?? CHAINS_PER_SECOND_MAX)
  }

  /**
   * Records the start and completion of a finished request. This equals two calls of
   * {@link report}, but costs almost nothing while new chains are being skipped.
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
      this.counts.correlationSeen()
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

  /** Records an event and returns its tracking id. */
  report(event: CrossSystemEvent): string {
    return this.record(eventInput(event))
  }

  /** Records an already converted event and returns its tracking id. */
  record(input: EventInput): string {
    const nowMs = this.#clock.monotonic()
    const id = shortId(input.tracking_id || `mon-${this.#random.ulid()}`)
    const correlationId = shortId(input.correlation_id)
    const upkeep = input.upkeep === true || UPKEEP_TYPES.has(input.event_type)
    this.counts.count(input)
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

  /** Returns whether a new chain would be kept now. */
  hasRoom(): boolean {
    return this.#admission.hasRoom(this.#clock.monotonic())
  }

  /**
   * Returns the events of a correlation id in the order in which they were recorded, with those of
   * maintenance last. The list is empty if the id is unknown.
   */
  timeline(correlationId: string): readonly MonitoringEvent[] {
    const chain = this.#chains.get(shortId(correlationId))
    if (chain === undefined) return []
    const isOwn = (owner: Chain): boolean => owner === chain
    const events = this.#events.filter(isOwn, { from: chain.from, max: chain.size })
    const upkeep = this.#upkeepEvents.filter(isOwn, { max: chain.size - events.length })
    return [...events, ...upkeep].slice(-EVENTS_PER_CHAIN_MAX)
  }

  /**
   * Returns the events of a correlation id or, failing that, of a tracking id. They are sorted by
   * time, because a request is reported only when it ends, after the events that it caused.
   */
  story(id: string): readonly MonitoringEvent[] {
    const known = shortId(id)
    const events = this.#chains.has(known)
      ? this.timeline(known)
      : [this.#events, this.#upkeepEvents].flatMap((ring) =>
          ring.filter((_, trackingId) => trackingId === known),
        )
    return events.toSorted((a, b) => a.timestamp - b.timestamp)
  }

  get activeCorrelations(): number {
    return this.#active.size
  }

  /** Stops tracking requests that have been running for more than five minutes. */
  sweep(): void {
    const sinceMs = this.#clock.monotonic() - ACTIVE_CLEANUPS_MAX * CLEANUP_INTERVAL_MS
    // The map is ordered by start time.
    for (const [id, startMs] of this.#active) {
      if (startMs >= sinceMs) return
      this.#active.delete(id)
    }
  }

  snapshot() {
    return {
      events: this.#events.length,
      events_max: this.#events.capacity,
      upkeep_events: this.#upkeepEvents.length,
      upkeep_events_max: this.#upkeepEvents.capacity,
      chains: this.#chains.size,
      active: this.#active.size,
      active_max: this.#activeMax,
    }
  }

  /** Returns whether an event may start a new chain. A request that may not is still counted. */
  #admits(type: MonitoringEventType, upkeep: boolean, nowMs: number): boolean {
    const admission = upkeep ? this.#upkeepAdmission : this.#admission
    if (admission.admits(nowMs, type === 'request_complete')) return true
    // A skipped correlation is counted once, when it starts.
    if (!upkeep && type === 'request_start') this.counts.correlationSeen()
    return false
  }

  #eventOf(input: EventInput, id: string, correlationId: string): MonitoringEvent {
    return {
      tracking_id: id,
      correlation_id: correlationId,
      event_type: input.event_type,
      source_system: input.source_system,
      target_system: input.target_system ?? null,
      timestamp: input.timestamp ?? this.#clock.wall(),
      latency_ms: input.latency_ms ?? 0,
      success: input.success ?? true,
      metadata: shortMetadata(input.metadata ?? {}) as MonitoringEvent['metadata'],
      error_message: input.error_message ? shortText(input.error_message) : null,
    }
  }

  #newChain(correlationId: string, upkeep: boolean): Chain {
    const chain = {
      id: keptId(correlationId),
      from: this.#events.end,
      size: 0,
      counted: false,
      failed: false,
      open: !upkeep,
    }
    this.#chains.set(chain.id, chain)
    this.#chainBytes += entryBytes(chain.id)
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
    chain.size++
    const ring = upkeep ? this.#upkeepEvents : this.#events
    if (ring.length === ring.capacity) this.#dropOldest(ring)
    ring.push(event, chain)
    this.#fitBytes()
  }

  /** Drops the oldest events of the longer ring until the rest fits. */
  #fitBytes(): void {
    const [events, upkeep] = [this.#events, this.#upkeepEvents]
    while (this.#chains.size > 0 && events.bytes + upkeep.bytes + this.#chainBytes > this.#bytesMax)
      this.#dropOldest(events.length > upkeep.length ? events : upkeep)
  }

  #dropOldest(ring: EventColumns<Chain>): void {
    const chain = ring.shift()
    if (--chain.size > 0) return
    this.#chains.delete(chain.id)
    this.#chainBytes -= entryBytes(chain.id)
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

/** Creates a limiter for the number of new chains kept per second. */
function createAdmission(perSecondMax: number) {
  let second = Number.NEGATIVE_INFINITY
  let admitted = 0
  let leftOutAtMs = Number.NEGATIVE_INFINITY
  let fullUntilMs = Number.NEGATIVE_INFINITY
  return {
    hasRoom: (nowMs: number): boolean => nowMs >= fullUntilMs,
    /** Records that a chain was skipped because the limit for the current second was reached. */
    leftOut(): void {
      leftOutAtMs = fullUntilMs
    },
    /**
     * Returns whether a new chain may be kept. A completion whose start may have been skipped is
     * refused, because half a chain would take the place of a complete one.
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
