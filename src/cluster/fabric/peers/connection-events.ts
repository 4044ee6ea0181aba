/**
 * Records when peers connected and disconnected, and why. `connection_established` is published
 * with the first usable link to a node, and `connection_lost` is published once, when its last link
 * ends. Recent events and each peer's reconnect counts are kept, to answer the question "which
 * peers keep reconnecting?".
 */
import { BoundedQueue, type Clock, type LogScope } from '../../../core/base/index.ts'
import { errorLine, type GoodbyeReason } from '../../../core/wire/index.ts'
import { EVENTS_KEPT, FLAP_WINDOW_MS, FLAPS_KEPT, RECONNECT_HISTORIES_MAX } from './constants.ts'

/** The reason why the last link to a peer ended. */
export type LostWhy =
  /**
   * The connection ended without this node closing it. The close code and reason have the details.
   */
  | 'closed'
  /** The peer said goodbye. */
  | 'goodbye'
  /** A different process now uses the peer's URL. */
  | 'restarted'
  /** A status message arrived from a peer that is marked as departed. */
  | 'departed'
  /** This node is shutting down. */
  | 'stopping'
  /** This node closed the link deliberately. */
  | 'dropped'

interface PeerEvent {
  readonly node_url: string
  readonly local_node_url: string
  /** The time of the event, in Unix seconds. */
  readonly timestamp: number
}

export interface ConnectionEstablished extends PeerEvent {
  readonly type: 'connection_established'
  readonly cluster_id: string
  readonly instance_id: string
  readonly link: 'dialed' | 'accepted'
}

export interface ConnectionLost extends PeerEvent {
  readonly type: 'connection_lost'
  readonly cluster_id: string
  readonly link: 'dialed' | 'accepted'
  readonly why: LostWhy
  /**
   * The close code and reason of the last link. If this node closed the link, the code is 1000 and
   * the reason states the cause.
   */
  readonly code: number
  readonly reason: string
  /** The reason given in the goodbye, if a goodbye ended the link. */
  readonly goodbye?: GoodbyeReason
}

export interface InstanceRestarted extends PeerEvent {
  readonly type: 'instance_restarted'
  readonly instance_id: string
  readonly previous_instance_id: string
}

export type ConnectionEvent = ConnectionEstablished | ConnectionLost | InstanceRestarted

/** Statistics of one peer's connections. */
export interface ReconnectHistory {
  readonly node_url: string
  readonly established: number
  readonly lost: number
  /** The number of times that the connection was established again after a loss. */
  readonly reconnects: number
  readonly restarts: number
  /**
   * How many times in the last 10 minutes a link to the same process broke without a goodbye and
   * was established again. The count is capped at 32.
   */
  readonly reconnects_10m: number
  /**
   * The times at which a new process was linked after the previous one ended without a goodbye, in
   * Unix seconds and oldest first. At most 32 are kept, and a goodbye clears the list.
   */
  readonly crash_restarts_at: readonly number[]
  /**
   * The times at which a new process was linked after the previous one said goodbye, except for
   * maintenance. The last 32 are kept, in Unix seconds.
   */
  readonly goodbye_restarts_at: readonly number[]
  /**
   * The times at which a process was linked again after another had replaced it, which indicates
   * that two processes use the same URL. The last 32 are kept, in Unix seconds and oldest first.
   */
  readonly returned_at: readonly number[]
  /** When a connection was last established, in Unix seconds. */
  readonly last_established_at: number | null
  readonly last_lost_at: number | null
  readonly last_why: LostWhy | null
  readonly last_code: number | null
  readonly last_reason: string | null
}

type WithoutStamp<E> = E extends ConnectionEvent ? Omit<E, 'timestamp' | 'local_node_url'> : never

export interface ConnectionEventsDeps {
  readonly clock: Clock
  readonly log: LogScope
  readonly nodeId: string
}

/** The number of replaced processes that are remembered for each peer. */
const REPLACED_KEPT = 4

export class ConnectionEvents {
  readonly #deps: ConnectionEventsDeps
  readonly #listeners = new Set<(event: ConnectionEvent) => void>()
  readonly #kept = new BoundedQueue<ConnectionEvent>(EVENTS_KEPT)
  readonly #histories = new Map<string, History>()
  readonly #counters = {
    established_total: 0,
    lost_total: 0,
    restarted_total: 0,
    listener_failures: 0,
  }

  constructor(deps: ConnectionEventsDeps) {
    this.#deps = deps
  }

  publish(unstamped: WithoutStamp<ConnectionEvent>): void {
    const event = {
      ...unstamped,
      timestamp: this.#deps.clock.wall(),
      local_node_url: this.#deps.nodeId,
    } as ConnectionEvent
    this.#kept.push(event)
    this.#remember(event)
    const { log } = this.#deps
    if (log.debugOn) log.debug(eventLine(event))
    for (const listener of [...this.#listeners]) {
      try {
        listener(event)
      } catch (error) {
        this.#counters.listener_failures++
        log.error(
          `listener of ${event.type} node=${event.node_url} failed: ${errorLine(error)}`,
          error,
        )
      }
    }
  }

  /**
   * Calls `listener` for every later event, until the returned function is called. If one listener
   * throws, the others still run.
   */
  observe(listener: (event: ConnectionEvent) => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  /** Returns the most recent events, oldest first. */
  recent(): readonly ConnectionEvent[] {
    return [...this.#kept]
  }

  /** Returns the connection history of each peer, with the most reconnects first. */
  reconnects(): ReconnectHistory[] {
    return [...this.#histories.values()]
      .map(
        ({
          flapsMs,
          instanceId: _instanceId,
          isInMaintenance: _isInMaintenance,
          replaced: _replaced,
          ...shown
        }) => ({
          ...shown,
          reconnects_10m: this.#recentFlaps(flapsMs),
        }),
      )
      .sort((a, b) => b.reconnects - a.reconnects)
  }

  snapshot() {
    return { ...this.#counters, kept: this.#kept.length }
  }

  #remember(event: ConnectionEvent): void {
    const { node_url: url, timestamp } = event
    const history = this.#histories.get(url) ?? blankHistory(url)
    this.#histories.delete(url)
    this.#histories.set(url, history)
    if (this.#histories.size > RECONNECT_HISTORIES_MAX)
      this.#histories.delete(this.#histories.keys().next().value as string)
    switch (event.type) {
      case 'connection_established':
        this.#counters.established_total++
        if (history.lost > 0) history.reconnects++
        if (history.instanceId !== event.instance_id) {
          history.flapsMs.length = 0
          noteProcess(history, event)
        } else if (history.last_why === 'closed') this.#noteFlap(history.flapsMs)
        history.instanceId = event.instance_id
        history.established++
        history.last_established_at = timestamp
        break
      case 'connection_lost':
        this.#counters.lost_total++
        history.lost++
        history.last_lost_at = timestamp
        history.last_why = event.why
        history.isInMaintenance = event.goodbye === 'maintenance'
        history.last_code = event.code
        history.last_reason = event.reason
        break
      case 'instance_restarted':
        this.#counters.restarted_total++
        history.restarts++
    }
  }

  #noteFlap(flapsMs: number[]): void {
    flapsMs.push(this.#deps.clock.monotonic())
    if (flapsMs.length > FLAPS_KEPT) flapsMs.shift()
  }

  #recentFlaps(flapsMs: readonly number[]): number {
    const sinceMs = this.#deps.clock.monotonic() - FLAP_WINDOW_MS
    return flapsMs.filter((ms) => ms >= sinceMs).length
  }
}

/**
 * Updates a peer's restart history when a different process is linked. A goodbye ends a series of
 * crashes. A peer that does not identify its processes has empty instance ids.
 */
function noteProcess(
  history: History,
  { instance_id: now, timestamp }: ConnectionEstablished,
): void {
  const { instanceId: before, last_why: why } = history
  const isOther = before !== '' && now !== ''
  if (isOther) {
    if (history.replaced.includes(now))
      history.returned_at = [...history.returned_at, timestamp].slice(-FLAPS_KEPT)
    const others = history.replaced.filter((id) => id !== now && id !== before)
    history.replaced = [...others, before].slice(-REPLACED_KEPT)
  }
  if (why === 'goodbye' || why === 'departed') {
    history.crash_restarts_at = []
    if (isOther && history.isInMaintenance !== true)
      history.goodbye_restarts_at = [...history.goodbye_restarts_at, timestamp].slice(-FLAPS_KEPT)
  } else if (isOther && (why === 'closed' || why === 'restarted')) {
    history.crash_restarts_at = [...history.crash_restarts_at, timestamp].slice(-FLAPS_KEPT)
  }
}

type History = {
  -readonly [K in Exclude<keyof ReconnectHistory, 'reconnects_10m'>]: ReconnectHistory[K]
} & {
  /**
   * True if the peer's last goodbye was for maintenance, such as a reload, so that its return is
   * expected.
   */
  isInMaintenance?: boolean
  /** The instance id of the process on the latest link. */
  instanceId: string
  /** The instance ids of the earlier processes, oldest first. */
  replaced: readonly string[]
  /**
   * The times at which the link was established again after breaking without a goodbye, in
   * monotonic milliseconds.
   */
  readonly flapsMs: number[]
}

function blankHistory(url: string): History {
  return {
    node_url: url,
    established: 0,
    lost: 0,
    reconnects: 0,
    restarts: 0,
    crash_restarts_at: [],
    goodbye_restarts_at: [],
    returned_at: [],
    last_established_at: null,
    last_lost_at: null,
    last_why: null,
    last_code: null,
    last_reason: null,
    instanceId: '',
    replaced: [],
    flapsMs: [],
  }
}

function eventLine(event: ConnectionEvent): string {
  const { node_url: node } = event
  switch (event.type) {
    case 'connection_established':
      return `established node=${node} cluster=${event.cluster_id} link=${event.link} instance=${event.instance_id || '-'}`
    case 'connection_lost':
      return `lost node=${node} cluster=${event.cluster_id} link=${event.link} why=${event.why} code=${event.code} reason=${event.reason || '-'}`
    case 'instance_restarted':
      return `restarted node=${node} instance=${event.instance_id} before=${event.previous_instance_id || '-'}`
  }
}
