/** Events, their effects, and the names under which queues store them. */
import type { Tags } from './tags.ts'

/** This queue is the outbox. It has one job for each workflow that an event concerns. */
export const EVENTS_QUEUE = 'mpreg.events'
/** Holds an {@link EventOrigin} as JSON, on the jobs of an event and on the runs that it starts. */
export const EVENT_HEADER = 'x-mpreg-event'
/**
 * The descendants of such a run have the origin in this header, with their ancestors in its chain.
 */
export const ANCESTOR_EVENT_HEADER = 'x-mpreg-ancestor-event'
/**
 * Names the run that a tagged event may start, as the JSON of a `JobReference`. An erasure cannot
 * read the payload, and must keep a slow process from starting that run afterwards.
 */
export const EVENT_RUN_HEADER = 'x-mpreg-event-run'
/**
 * Names the *flow* of a job in {@link EVENTS_QUEUE}. A flow with a long backlog does not hold up
 * the others. Flows never change the order within an order key.
 */
export const EVENT_FLOW_HEADER = 'x-mpreg-event-flow'
/** A collector in {@link EVENTS_QUEUE} has such an id, and so has its run. */
export const COLLECTOR_ID = /^(?:batch|debounce)-[0-9a-f]{16}-[0-9a-f]{32}$/
/** The first job of each event has the event's name in this tag. */
export const EVENT_NAME_TAG = 'mpreg.event'

const EVENTS_PER_CALL_MAX = 1_000
/** It counts the copy that each workflow gets of an event. */
export const EVENT_CHARACTERS_PER_CALL_MAX = 8_000_000
export const WORKFLOWS_PER_EVENT_MAX = 100
export const CHAIN_NAMES_MAX = 12
export const NO_MATCHING_RUN = 'no open run matches it'

export function eventCountProblem(count: number): string | undefined {
  if (count <= EVENTS_PER_CALL_MAX) return undefined
  return `one call can send ${EVENTS_PER_CALL_MAX} events, and this one has ${count}; divide the list`
}

/**
 * The runs that have led to an event, each started by the one before, with an event or as a child.
 */
export interface EventChain {
  /** The id of the first of those runs. */
  readonly root: string
  /** The number of events in the chain. Starting a child adds none. */
  readonly length: number
  /** The workflows of the latest of those runs, oldest first. */
  readonly workflows: readonly string[]
}

/** What an event with `match` demands of the starting event of a run. */
export interface RunMatch {
  /** The digest of the value that it must have. */
  readonly seeks?: string | undefined
  /** Set if later events have passed the match. Its `stamp` then tells them from earlier ones. */
  readonly isLate?: boolean | undefined
  readonly stamp?: string | undefined
  readonly signals?: boolean | undefined
}

export interface EventOrigin {
  readonly name: string
  readonly id: string
  readonly chain?: EventChain | undefined
}

/** An event as `queue_event_send` takes it. */
export interface OutgoingEvent extends EventOrigin {
  readonly data: unknown
  /** The fields that its schema has changed, by their paths. Only triggers read them. */
  readonly parsed?: Readonly<Record<string, unknown>> | undefined
  readonly tags?: Tags | undefined
  readonly headers?: Readonly<Record<string, string>> | undefined
  /** Set if the sender has made up the id, so that no stored event needs to be looked up. */
  readonly is_unique?: boolean | undefined
}

export interface EventsAnswer {
  /** `job_id` is null if no worker has ever declared a trigger, so that nothing was stored. */
  readonly events: readonly { readonly job_id: string | null; readonly is_new: boolean }[]
  readonly refusal?: { readonly code: string; readonly text: string }
  /** These two are the arguments of `mpreg.send_prepared`, for a transaction. */
  readonly queue_id?: string | null
  readonly row?: string | null
}

/** What an event has done to one workflow or run. */
export interface EventEffect {
  readonly workflow: string
  /** `collected` means that a debounce or a batch keeps the event for a run that starts later. */
  readonly effect: 'started' | 'signalled' | 'cancelled' | 'collected' | 'none'
  readonly runId: string | null
  /** Why the effect is `none`, or that the run has failed and keeps the event for its retry. */
  readonly reason?: string
}

/** The result of a job in {@link EVENTS_QUEUE}. */
export interface EventOutcome {
  readonly event: EventOrigin
  readonly effects: readonly EventEffect[]
  /** The first job of an event lists the ids of its other jobs, and a match lists its copies. */
  readonly others?: readonly string[] | undefined
}

/** Each copy of a match reports for one key. `none` stays only if it holds for all of them. */
export function mergedEffects<T extends EventEffect>(all: readonly T[]): T[] {
  const told = new Set(all.flatMap(({ effect, workflow }) => (effect === 'none' ? [] : workflow)))
  const isIdle = ({ reason }: T): boolean => reason === NO_MATCHING_RUN
  return all.filter((one) => !isIdle(one) || (!told.has(one.workflow) && told.add(one.workflow)))
}

/** A sender can set the header of a run, so it may contain anything. */
export function eventOriginIn(
  headers: Readonly<Record<string, string>> | null | undefined,
  header = EVENT_HEADER,
): EventOrigin | undefined {
  try {
    const origin = JSON.parse(headers?.[header] ?? 'null') as EventOrigin | null
    return typeof origin?.name === 'string' ? origin : undefined
  } catch {
    return undefined
  }
}
