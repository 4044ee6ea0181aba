/** Reads the messages in the queue of events. */
import { withoutMatchTags } from '../../../core/wire/index.ts'
import {
  EVENT_HEADER,
  EVENT_NAME_TAG,
  EVENT_RUN_HEADER,
  type EventEffect,
  type EventOrigin,
  type EventOutcome,
  type QueueMessage,
  SCHEDULED_HEADER,
  tagsIn,
} from '../../wire/index.ts'
import type { EventPayload } from './event-jobs.ts'
import { matchTagsOf } from './match-tags.ts'
import type { DeliveredEvent } from './triggered-runs.ts'

const PASSED_HEADERS = [EVENT_HEADER, EVENT_RUN_HEADER, 'baggage', 'traceparent', 'tracestate']

/** Any service can send to the queue, so the payload may be no object. */
export function contentOf({ payload }: QueueMessage): EventPayload {
  return Object(payload.parse())
}

/** Returns undefined if the event concerns no workflow. */
export function deliveredEvent(
  { created_at: sentAt, options }: QueueMessage,
  origin: EventOrigin,
  { delivery, match }: EventPayload,
): DeliveredEvent | undefined {
  const { [EVENT_NAME_TAG]: _, ...own } = withoutMatchTags(tagsIn(options.headers))
  const tags = { ...own, ...matchTagsOf('run', delivery) }
  const headers = Object.fromEntries(
    Object.entries(options.headers).filter(([name]) => PASSED_HEADERS.includes(name)),
  )
  // Like a tick, the run holds data that the application has given earlier.
  headers[SCHEDULED_HEADER] = String(Math.floor(1000 * sentAt))
  return delivery && { ...delivery, origin, tags, headers, ...match }
}

export function outcomeOf(
  origin: EventOrigin,
  { others, skipped = [] }: EventPayload,
  effects: readonly EventEffect[],
): EventOutcome {
  return { event: origin, effects: [...effects, ...skipped], others }
}
