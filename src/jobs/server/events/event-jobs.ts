/** Turns an event into the jobs that carry it to its workflows. It stores nothing. */
import type { Random } from '../../../core/base/index.ts'
import {
  encodeJson,
  ownerOfJob,
  RawJson,
  withoutMatchTags,
  workflowQueue,
} from '../../../core/wire/index.ts'
import {
  EVENT_HEADER,
  EVENT_NAME_TAG,
  EVENT_RUN_HEADER,
  EVENTS_QUEUE,
  type EventContent,
  type EventEffect,
  type EventOrigin,
  fieldOf,
  keyFieldOf,
  matchedFieldOf,
  type OutgoingEvent,
  pathAdvice,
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
import { MATCH_TAGS, matchTagsOf } from './match-tags.ts'

export interface WorkflowTrigger extends StoredTrigger {
  readonly workflow: string
  readonly requiresEncryption?: true
  /** The fields that any trigger of the workflow has in `match`. */
  readonly matchedFields?: readonly string[] | undefined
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
  /** In a workflow with `match`, each event has a ULID. Those of one process ascend. */
  readonly stamp?: string | undefined
  /** The values by which matches find the run that it starts. See match-tags.ts. */
  readonly values?: readonly string[] | undefined
  /** A match has the value that it looks for. Only its copies have a key. */
  readonly seeks?: string | undefined
  /** Set if a match has lost its place in the queue, so that only stamps say what came before. */
  readonly isLate?: boolean | undefined
}

type AddressedEvent = Delivery & { readonly origin: EventOrigin; readonly tags: Tags }

/** The payload of a job of an event. */
export interface EventPayload {
  readonly delivery?: Delivery | undefined
  /** It replaces `delivery` in the jobs of {@link matchJob}. */
  readonly match?: Delivery | undefined
  /** Only the first job has these two. */
  readonly skipped?: readonly EventEffect[]
  readonly others?: readonly string[] | undefined
}

export interface EventJob {
  readonly id: string
  readonly topic: string
  readonly payload: RawJson
  readonly options: QueueSendOptions
  /** What the payload says, unless the event concerns no workflow. */
  readonly delivery: Delivery | undefined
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
  random: Pick<Random, 'ulid'>,
): EventJob[] {
  const { chain, id, name } = event
  // Tags for matches that the sender has passed on would give the event the values of another run.
  const tags = withoutMatchTags(event.tags)
  const matches = triggers.map((trigger) => match(trigger, event, random))
  const skipped = matches.filter((one) => 'effect' in one)
  const deliveries = matches.filter((one) => 'data' in one).map((one) => withOwnLane(one, tags))
  const first = deliveries.find(({ seeks }) => seeks === undefined)
  const headers = { ...event.headers, [EVENT_HEADER]: JSON.stringify({ name, id, chain }) }
  const job = (jobId: string, payload: EventPayload, more?: Tags): EventJob => ({
    id: jobId,
    delivery: payload.delivery,
    topic: TOPICS.event,
    payload: new RawJson(encodeJson(payload)),
    options: jobOptions({
      ...withTagsHeader(EVENTS_QUEUE, {
        headers: { ...headers, ...runHeaderOf(event, payload.delivery) },
        tags: { ...tags, ...more, ...matchTagsOf('event', payload.delivery) },
      }),
      order_key: payload.delivery && isOrdered(payload.delivery) ? laneOf(payload.delivery) : null,
    }),
  })
  const others = deliveries
    .filter((one) => one !== first)
    .map((delivery) => {
      const { seeks, workflow } = delivery
      const jobId = shortDigest([name, id, workflow])
      if (seeks === undefined) return job(jobId, { delivery })
      return matchJob(jobId, delivery, { headers, tags: { ...tags, [MATCH_TAGS.seeks]: seeks } })
    })
  const own = { delivery: first, skipped, others: others.map((one) => one.id) }
  return [job(idOfEvent(event), own, { [EVENT_NAME_TAG]: name }), ...others]
}

/**
 * Returns the job of a match, or of one of its copies. As in a collector, its `delivery` only names
 * the workflow.
 */
export function matchJob(
  id: string,
  delivery: Delivery,
  { headers, tags }: Pick<OutgoingEvent, 'headers' | 'tags'>,
): EventJob {
  const { key, seeks, stamp, workflow } = delivery
  const payload: EventPayload = { delivery: { workflow, data: null }, match: delivery }
  const options = jobOptions({
    ...withTagsHeader(EVENTS_QUEUE, { headers, tags: { ...tags, [MATCH_TAGS.stamp]: stamp } }),
    order_key: key === undefined ? seeks : laneOf(delivery),
  })
  return { id, delivery, topic: TOPICS.event, payload: new RawJson(encodeJson(payload)), options }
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
 * missing encryption key holds up no other tenant. The lane is named in `key`, from which
 * {@link laneOf} derives the order key.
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
    job_id: runIdOf({ ...delivery, origin, tags: { ...tags, ...matchTagsOf('run', delivery) } }),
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
export function match(
  trigger: WorkflowTrigger,
  event: EventContent,
  random?: Pick<Random, 'ulid'>,
): Delivery | EventEffect {
  const { matchedFields = [], workflow } = trigger
  const found = byKey(trigger, event)
  if ('effect' in found || matchedFields.length === 0) return found
  const stamp = random?.ulid()
  function valuesAt(field: string): string[] {
    const value = keyFieldOf(event, field)
    return value === undefined ? [] : [shortDigest([workflow, field, value])]
  }
  const matched = matchedFieldOf(trigger)
  if (matched === undefined)
    return { ...found, stamp, values: found.starts && matchedFields.flatMap(valuesAt) }
  const effect =
    trigger.signals === undefined
      ? { cancels: true, data: null }
      : { signals: true, data: event.data }
  return { workflow, ...effect, stamp, seeks: valuesAt(matched)[0] }
}

function byKey(trigger: WorkflowTrigger, event: EventContent): Delivery | EventEffect {
  const { cancels, signals, workflow } = trigger
  const { data = null } = event
  const { fairKey, where = {}, ...start } = trigger.starts ?? {}
  const differing = Object.keys(where).find((field) => fieldOf(event, field) !== where[field])
  if (differing !== undefined && !signals && !cancels)
    return noEffect(workflow, `the field '${differing}' is not ${JSON.stringify(where[differing])}`)
  const key = keyFieldOf(event, trigger.key)
  if (key === undefined && trigger.key !== undefined)
    return noEffect(workflow, `${LACKS_KEY} '${trigger.key}'${pathAdvice(event, trigger.key)}`)
  const starts =
    trigger.starts && differing === undefined
      ? { ...start, fairKey: keyFieldOf(event, fairKey)?.slice(0, FAIR_KEY_CHARACTERS_MAX) }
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
