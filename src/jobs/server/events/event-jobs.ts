/** Turns an event into the jobs that carry it to its workflows. It stores nothing. */
import { encodeJson, ownerOfJob, RawJson, workflowQueue } from '../../../core/wire/index.ts'
import {
  EVENT_HEADER,
  EVENT_NAME_TAG,
  EVENT_RUN_HEADER,
  EVENTS_QUEUE,
  type EventEffect,
  type EventOrigin,
  type OutgoingEvent,
  type QueueSendOptions,
  type StoredTrigger,
  type Tags,
  type TriggeredStart,
  termsOf,
} from '../../wire/index.ts'
import { isMessageId } from '../front/config.ts'
import { jobOptions } from '../front/jobs/job-store.ts'
import { withTagsHeader } from '../front/tag-options.ts'
import { digestOf } from '../registry/publication-key.ts'

export interface WorkflowTrigger extends StoredTrigger {
  readonly workflow: string
  readonly requiresEncryption?: true
}

/** What an event is to do to one workflow. It is decided at the send, so no deploy changes it. */
export interface Delivery extends Pick<WorkflowTrigger, 'cancels' | 'signals' | 'workflow'> {
  /** The value of the key, in the form of an id. */
  readonly key?: string | undefined
  /** Set if the trigger has no key, so that `key` only names a lane. See {@link withOwnLane}. */
  readonly isKeyless?: boolean | undefined
  /** Its `fairKey` is the value of that field. */
  readonly starts?: Omit<TriggeredStart, 'where'> | undefined
  readonly data: unknown
}

type AddressedEvent = Delivery & { readonly origin: EventOrigin; readonly tags: Tags }

/** The payload of a job of an event. */
export interface EventPayload {
  readonly delivery?: Delivery | undefined
  /** Only the first job has these two. */
  readonly skipped?: readonly EventEffect[]
  readonly others?: readonly string[] | undefined
}

export interface EventJob {
  readonly id: string
  readonly topic: string
  readonly payload: RawJson
  readonly options: QueueSendOptions
}

/** The topics of the messages in the queue of events. */
export const TOPICS = { event: 'event', collector: 'collector' } as const
export const LACKS_KEY = 'the event has no number or non-empty string in its key field'
const DIGEST_CHARACTERS = 32
const FAIR_KEY_CHARACTERS_MAX = 255

/**
 * Returns at least one job. The id of the first depends only on the event's name and id, so that
 * job recognises a repeat.
 * @throws {QueueOptionError} If the tags are invalid.
 */
export function jobsOfEvent(
  event: OutgoingEvent,
  triggers: readonly WorkflowTrigger[],
): EventJob[] {
  const { chain, data = null, id, name, tags } = event
  const matches = triggers.map((trigger) => match(trigger, data))
  const skipped = matches.filter((one) => 'effect' in one)
  const [first, ...rest] = matches
    .filter((one) => 'data' in one)
    .map((one) => withOwnLane(one, tags))
  const headers = { ...event.headers, [EVENT_HEADER]: JSON.stringify({ name, id, chain }) }
  const job = (jobId: string, payload: EventPayload, more?: Tags): EventJob => ({
    id: jobId,
    topic: TOPICS.event,
    payload: new RawJson(encodeJson(payload)),
    options: jobOptions({
      ...withTagsHeader(EVENTS_QUEUE, {
        headers: { ...headers, ...runHeaderOf(event, payload.delivery) },
        tags: { ...tags, ...more },
      }),
      order_key: payload.delivery && isOrdered(payload.delivery) ? laneOf(payload.delivery) : null,
    }),
  })
  const others = rest.map((delivery) =>
    job(shortDigest([name, id, delivery.workflow]), { delivery }),
  )
  const own = { delivery: first, skipped, others: others.map((one) => one.id) }
  return [job(idOfEvent(event), own, { [EVENT_NAME_TAG]: name }), ...others]
}

/** Returns the id of an event's first job, which is also the id of the runs that it starts. */
export function idOfEvent({ id, name }: EventOrigin): string {
  return asId(`${name}~${id}`)
}

/** Returns the id of the run that an event starts, unless it joins an open debounce or batch. */
export function runIdOf(event: AddressedEvent): string {
  const { key = '', origin, signals, starts } = event
  if (starts?.batch ?? starts?.debounce) return groupOf(event) + shortDigest(origin.id)
  return signals ? key : idOfEvent(origin)
}

/**
 * Returns how the ids of the collectors begin that an event can join. Events with different tags
 * never share a run, because each run has one encryption key, and an erasure finds it by its tags.
 */
export function groupOf(event: AddressedEvent): string {
  const { origin, starts, tags } = event
  const digest = shortDigest([laneOf(event), origin.name, starts, termsOf(tags).sort()])
  return `${starts?.batch ? 'batch' : 'debounce'}-${digest.slice(0, 16)}-`
}

export function isDebounce(collectorId: string): boolean {
  return collectorId.startsWith('debounce-')
}

/**
 * Without a key, each tenant's debounces and batches get a lane of their own, so that a flood or a
 * missing encryption key holds up no other tenant. Release 0.7.0 derives the order key of a
 * collector from `key`, so the lane must be named there.
 */
function withOwnLane(delivery: Delivery, tags: Tags | undefined): Delivery {
  const [terms, fairKey] = [termsOf(tags).sort(), delivery.starts?.fairKey]
  const hasTenant = terms.length > 0 || fairKey !== undefined
  if (delivery.key !== undefined || !isOrdered(delivery) || !hasTenant) return delivery
  return { ...delivery, key: shortDigest([terms, fairKey ?? null]), isKeyless: true }
}

function runHeaderOf(
  origin: OutgoingEvent,
  delivery: Delivery | undefined,
): Record<string, string> {
  const { tags } = origin
  if (tags === undefined || delivery?.starts === undefined) return {}
  const run = {
    queue_name: workflowQueue(delivery.workflow),
    job_id: runIdOf({ ...delivery, origin, tags }),
  }
  return { [EVENT_RUN_HEADER]: JSON.stringify(run) }
}

/** Names a workflow with a key. The events of one lane take effect one at a time, in order. */
export function laneOf({ key = '', workflow }: Delivery): string {
  return asId(`${workflow.replace(/[%:]/g, encodeURIComponent)}:${key}`)
}

export function shortDigest(value: unknown): string {
  return digestOf(value).slice(0, DIGEST_CHARACTERS)
}

function isOrdered({ key, starts }: Delivery): boolean {
  return (key ?? starts?.batch ?? starts?.debounce) !== undefined
}

/** Text from a request must not become an id that names a user, or that is reserved. */
function asId(text: string): string {
  const fits = isMessageId(text) && ownerOfJob(text) === undefined && !text.startsWith('mpreg-')
  return fits ? text : shortDigest(text)
}

/** No reason quotes a value of the event. */
export function match(trigger: WorkflowTrigger, data: unknown): Delivery | EventEffect {
  const { cancels, signals, workflow } = trigger
  const { fairKey, where = {}, ...start } = trigger.starts ?? {}
  const differing = Object.keys(where).find((field) => valueAt(data, field) !== where[field])
  if (differing !== undefined && !signals && !cancels)
    return noEffect(workflow, `the field '${differing}' is not ${JSON.stringify(where[differing])}`)
  const key = keyAt(data, trigger.key)
  if (key === undefined && trigger.key !== undefined)
    return noEffect(workflow, `${LACKS_KEY} '${trigger.key}'`)
  const starts =
    trigger.starts && differing === undefined
      ? { ...start, fairKey: keyAt(data, fairKey)?.slice(0, FAIR_KEY_CHARACTERS_MAX) }
      : undefined
  return {
    workflow,
    key: key && asId(key),
    starts,
    signals,
    cancels,
    data: starts || signals ? data : null,
  }
}

export function noEffect(workflow: string, reason: string): EventEffect {
  return { workflow, effect: 'none', runId: null, reason }
}

function keyAt(data: unknown, field: string | undefined): string | undefined {
  const found = field === undefined ? undefined : valueAt(data, field)
  // A contract with `richValues` sends a bigint as `{ $mpreg: ['bigint', digits] }`.
  const value = valueAt(found, '$mpreg.0') === 'bigint' ? valueAt(found, '$mpreg.1') : found
  const isKey = value !== '' && ['string', 'number', 'bigint'].includes(typeof value)
  return isKey ? String(value) : undefined
}

function valueAt(data: unknown, field: string): unknown {
  const member = (value: unknown, name: string): unknown =>
    typeof value === 'object' && value !== null && Object.hasOwn(value, name)
      ? (value as Record<string, unknown>)[name]
      : undefined
  return member(data, field) ?? field.split('.').reduce(member, data)
}
