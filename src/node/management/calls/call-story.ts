/** Describes one call from its arrival to its response, as seen by the node that received it. */

import { traceIdOf } from '../../../core/base/index.ts'
import type { ListedCall } from '../../../core/telemetry/index.ts'
import type { CallRow, CallSpan, MonitoringEvent } from '../../../core/wire/index.ts'
import type { CallStory } from '../../../observe/http-api/index.ts'

export interface StorySources {
  readonly nodeId: string
  nameOf(nodeId: string): string
  /** Returns the events of a call in chronological order. */
  eventsOf(id: string): readonly MonitoringEvent[]
  listed(id: string): ListedCall | undefined
}

interface EventMetadata {
  readonly kind?: string
  readonly subject?: string
  readonly target_node?: string
  readonly topic?: string
  readonly queue?: string
  readonly commands?: readonly string[]
}

export function storyOf(sources: StorySources, id: string): CallStory | undefined {
  const { nameOf, nodeId } = sources
  const events = sources.eventsOf(id)
  const listed = sources.listed(id)
  if (events.length === 0 && listed === undefined) return undefined
  const spans = events
    .filter(({ event_type: type }) => type !== 'request_start')
    .map((event): CallSpan => {
      const { error_message: error, event_type: type, latency_ms: ms, timestamp } = event
      const about = event.metadata as EventMetadata
      // Work on another node is represented by the time that its response took.
      const where = about.target_node ?? nodeId
      return {
        node_id: where,
        node_name: nameOf(where),
        name: nameOfSpan(type, about, listed?.span.name),
        started_at: timestamp - ms / 1000,
        duration_ms: ms,
        depth: type === 'request_complete' ? 0 : 1,
        error: error ?? '',
      }
    })
    .sort((a, b) => a.started_at - b.started_at || a.depth - b.depth)
  return {
    trace_id: null,
    call: listed === undefined ? null : callRowOf(sources, listed),
    spans,
  }
}

/** A call in the list of one node. `forwarded_as` is its id on the node that ran it. */
export type OwnCallRow = CallRow & { readonly forwarded_as?: string | undefined }

/**
 * Merges the lists of several nodes. Both ends of a hop see a timeout or a broken stream, and the
 * node that ran the call knows more about it.
 */
export function mergedCalls(calls: readonly OwnCallRow[]): CallRow[] {
  const ids = new Set<string | undefined>(calls.map(({ id }) => id))
  return calls
    .filter(({ forwarded_as: there, id }) => there === id || !ids.has(there))
    .map(({ forwarded_as: _, ...call }) => call)
    .sort((a, b) => b.at - a.at || (a.id < b.id ? -1 : 1))
}

export function ownCallOf(sources: StorySources, call: ListedCall): OwnCallRow {
  return { ...callRowOf(sources, call), forwarded_as: call.span.forwarded?.id }
}

function callRowOf(sources: StorySources, call: ListedCall): CallRow {
  const { at, error, id, ms, name } = call.span
  return {
    id,
    trace_id: call.traceKey === undefined ? null : traceIdOf(call.traceKey),
    at,
    function: name,
    caller: call.caller,
    outcome: call.outcome,
    duration_ms: Math.round(ms * 10) / 10,
    reason: call.outcome === 'slow' ? `took ${(ms / 1000).toFixed(1)} s` : error,
    node_id: ranOn(sources, call),
  }
}

/** Returns the node on which a call ran, or null if it was refused and did not run. */
function ranOn(
  { eventsOf, nodeId }: StorySources,
  { outcome, span: { id } }: ListedCall,
): string | null {
  const hop = eventsOf(id).findLast(
    ({ metadata }) => (metadata as EventMetadata).target_node !== undefined,
  )
  return (
    (hop?.metadata as EventMetadata | undefined)?.target_node ??
    (outcome === 'refused' ? null : nodeId)
  )
}

function nameOfSpan(
  type: MonitoringEvent['event_type'],
  { commands, kind, queue, subject, topic }: EventMetadata,
  fun: string | undefined,
): string {
  if (type === 'request_complete') return subject || fun || 'request'
  if (kind === 'publish') return `publish ${topic}`
  if (kind === 'enqueue') return `send to queue ${queue}`
  return commands?.join(', ') ?? fun ?? kind ?? type
}
