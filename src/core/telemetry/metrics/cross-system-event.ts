/**
 * Typed cross-system events, and their conversion into records.
 *
 * A caller describes what happened in its own terms, such as a publication reaching a subscriber or
 * a peer being dialled. Only this file decides which systems are involved and what goes into the
 * metadata. `id` is the request id that all related events share.
 */
import type { EventSystem, HealthStatus, MonitoringEventType } from '../../wire/index.ts'

interface Outcome {
  readonly latencyMs: number
  readonly ok: boolean
  readonly error?: string
}

export type CrossSystemEvent =
  /** `subject` is the command, topic or queue that the request concerns. */
  | {
      readonly kind: 'request_start'
      readonly id: string
      readonly system: EventSystem
      readonly subject?: string
    }
  | ({
      readonly kind: 'request_complete'
      readonly id: string
      readonly system: EventSystem
      readonly subject?: string
    } & Outcome)
  /** One level of a dependency graph has run. */
  | ({
      readonly kind: 'dependency_resolved'
      readonly id: string
      readonly level: number
      readonly commands: readonly string[]
    } & Outcome)
  /**
   * A request was forwarded to another node and answered. `hopCount` is the number of hops to the
   * executing node, if the response includes it. `foreign` means that the node belongs to another
   * cluster.
   */
  | ({
      readonly kind: 'hop'
      readonly id: string
      readonly system: EventSystem
      readonly targetNode: string
      readonly targetCluster: string
      readonly hopCount?: number
      readonly foreign: boolean
    } & Outcome)
  /** A message was published. `from` is the publishing system, unless a client published it. */
  | ({
      readonly kind: 'publish'
      readonly id: string
      readonly topic: string
      readonly from?: EventSystem
      readonly subscribers: number
    } & Outcome)
  /** A message was put into a queue on behalf of another system. */
  | ({
      readonly kind: 'enqueue'
      readonly id: string
      readonly queue: string
      readonly messageId: string
      /** The size of a batch, whose first message is the one that is named. */
      readonly count?: number
      readonly from: EventSystem
    } & Outcome)
  | ({ readonly kind: 'dial'; readonly id: string; readonly url: string } & Outcome)
  | {
      readonly kind: 'route_change'
      readonly id: string
      readonly destination: string
      readonly nextHop: string | null
      readonly reason: string
    }
  | {
      readonly kind: 'circuit_breaker'
      readonly id: string
      readonly endpoint: string
      readonly state: string
    }
  | {
      readonly kind: 'health_check'
      readonly id: string
      readonly system: EventSystem
      readonly score: number
      readonly status: HealthStatus
      readonly trackingId: string
    }
  | {
      readonly kind: 'performance_alert'
      readonly id: string
      readonly severity: string
      readonly metric: string
      readonly clusterId: string
      readonly message: string
    }
  | {
      readonly kind: 'system_start' | 'system_stop'
      readonly id: string
      readonly system: EventSystem
    }

/** Additional data about an event. The values must be JSON-serialisable. */
type Metadata = Readonly<Record<string, unknown>>

/** An event before it has its ids and its time. */
export interface EventInput {
  readonly correlation_id: string
  readonly event_type: MonitoringEventType
  readonly source_system: EventSystem
  readonly target_system?: EventSystem | null
  readonly latency_ms?: number
  readonly success?: boolean
  readonly metadata?: Metadata
  readonly error_message?: string | null
  readonly tracking_id?: string
  /** The time of the event in Unix seconds. Defaults to now. */
  readonly timestamp?: number
  /**
   * Marks an event as node maintenance and not part of a request. Such events never count as
   * correlations, and are stored separately so that they cannot evict requests from the history.
   */
  readonly upkeep?: boolean
}

/**
 * Converts an event into its record. The tracking id is the request id that related events share.
 */
export function eventInput(event: CrossSystemEvent): EventInput {
  switch (event.kind) {
    case 'request_start':
    case 'request_complete':
      return request(event)
    case 'dependency_resolved':
      return {
        ...chained(event, event.kind, 'rpc'),
        ...outcome(event),
        metadata: { level: event.level, commands: event.commands },
      }
    case 'hop':
      return {
        // Only a hop that leaves the cluster counts as federation. A hop within it counts as
        // transport.
        ...chained(
          event,
          'cross_system_correlation',
          event.system,
          event.foreign ? 'federation' : 'transport',
        ),
        ...outcome(event),
        metadata: {
          kind: 'hop',
          ...(event.hopCount !== undefined && { hop_count: event.hopCount }),
          target_cluster: event.targetCluster,
          target_node: event.targetNode,
        },
      }
    case 'publish':
      return {
        ...(event.from === undefined
          ? chained(event, 'cross_system_correlation', 'pubsub')
          : chained(event, 'cross_system_correlation', event.from, 'pubsub')),
        ...outcome(event),
        metadata: { kind: 'publish', topic: event.topic, subscribers: event.subscribers },
      }
    case 'enqueue':
      return {
        ...chained(event, 'cross_system_correlation', event.from, 'queue'),
        ...outcome(event),
        metadata: {
          kind: 'enqueue',
          queue: event.queue,
          message_id: event.messageId,
          ...(event.count && { messages: event.count }),
        },
      }
    case 'dial':
      return {
        ...upkeep(event, 'cross_system_correlation', 'transport'),
        ...outcome(event),
        metadata: { kind: 'dial', url: event.url },
      }
    case 'route_change':
      return {
        ...upkeep(event, 'cross_system_correlation', 'federation'),
        metadata: {
          kind: 'route_change',
          destination: event.destination,
          next_hop: event.nextHop,
          reason: event.reason,
        },
      }
    case 'circuit_breaker':
      return {
        ...upkeep(event, 'cross_system_correlation', 'transport'),
        success: event.state !== 'open',
        metadata: { circuit_breaker: event.state, endpoint: event.endpoint },
      }
    case 'health_check':
      return {
        ...upkeep(event, event.kind, event.system),
        tracking_id: event.trackingId,
        success: event.status === 'healthy' || event.status === 'degraded',
        metadata: { health_score: event.score, health_status: event.status },
      }
    case 'performance_alert':
      return {
        ...upkeep(event, event.kind, 'federation'),
        success: false,
        error_message: event.message,
        metadata: { severity: event.severity, metric: event.metric, cluster_id: event.clusterId },
      }
    case 'system_start':
    case 'system_stop':
      return upkeep(event, event.kind, event.system)
  }
}

/**
 * The fields are written out one by one, because this runs for every request and object spreading
 * costs ten times as much.
 */
function request(
  event: Extract<CrossSystemEvent, { readonly kind: 'request_start' | 'request_complete' }>,
): EventInput {
  const completed = event.kind === 'request_complete' ? event : undefined
  return {
    correlation_id: event.id,
    tracking_id: event.id,
    event_type: event.kind,
    source_system: event.system,
    target_system: null,
    latency_ms: completed?.latencyMs ?? 0,
    success: completed?.ok ?? true,
    error_message: completed?.error ?? null,
    metadata: event.subject === undefined ? NOTHING : { subject: event.subject },
  }
}

const NOTHING: Metadata = {}

function chained(
  { id }: { readonly id: string },
  type: MonitoringEventType,
  source: EventSystem,
  target: EventSystem | null = null,
): EventInput {
  return {
    correlation_id: id,
    tracking_id: id,
    event_type: type,
    source_system: source,
    target_system: target,
  }
}

function upkeep(
  event: { readonly id: string },
  type: MonitoringEventType,
  source: EventSystem,
): EventInput {
  return { ...chained(event, type, source), upkeep: true }
}

function outcome({
  latencyMs,
  ok,
  error,
}: Outcome): Pick<EventInput, 'latency_ms' | 'success' | 'error_message'> {
  return { latency_ms: latencyMs, success: ok, error_message: error ?? null }
}
