/** The formats of the parts that a job keeps beside its row, which all storages share. */

import { traceIdIn } from '../../../../core/base/index.ts'
import { RawJson, type StoredError } from '../../../../core/wire/index.ts'
import { JOB_PARTS, type JobPart, lastPages, numberedPart } from '../../../storage/index.ts'
import {
  type ConcreteQueueOptions,
  type DependencyOutcome,
  ENCRYPTED_PART,
  JOB_WAITER_HEADER,
  type JobReference,
  type QueueSendOptions,
  RUN_TIMEOUT_HEADER,
  readablePart,
  referenceText,
  tagsIn,
  termsOf,
} from '../../../wire/index.ts'
import { messageIn } from '../message-format.ts'
import { scheduledMsOf } from '../ticks.ts'
import type { JobHold, JobStore, StoredJobMessage } from './job-store.ts'

/**
 * A dependency's outcome is stored as its result or, if it has none, as this marker followed by
 * `[state, error, error_details]`. A stored outcome may lack the third member.
 */
const FAILURE_PREFIX = '!'

/** The part `JOB_PARTS.error`. Its first two members identify an entry in the log of attempts. */
export interface AttemptError {
  readonly attempt: number
  readonly ended_at: number
  readonly error: StoredError
}

/** The part `JOB_PARTS.inheritedError`. It applies while the job has failed for this reason. */
export interface InheritedError {
  readonly reason: string
  readonly error: StoredError
}

/** The stores shorten a long reason. Its start names the dependency, and how that has ended. */
const REASON_COMPARED = 500

/** Returns the error in an {@link InheritedError}, if it applies to a failure with this reason. */
export function inheritedErrorIn({ value }: JobPart, reason: string): StoredError | undefined {
  if (value.startsWith(ENCRYPTED_PART)) return undefined
  const inherited = JSON.parse(value) as InheritedError
  return reason.startsWith(inherited.reason.slice(0, REASON_COMPARED)) ? inherited.error : undefined
}

export function dependencyPart(place: number): string {
  return JOB_PARTS.dependency + String(place).padStart(4, '0')
}

export function placeOf(name: string): number {
  return Number(name.slice(JOB_PARTS.dependency.length))
}

type Outcome = Omit<DependencyOutcome, keyof JobReference>

export function outcomeText({ error, error_details: thrown, result, state }: Outcome): string {
  return (
    result?.text ?? FAILURE_PREFIX + JSON.stringify([state, error, ...(thrown ? [thrown] : [])])
  )
}

export function outcomeIn(text: string): Outcome {
  if (!readablePart(text).startsWith(FAILURE_PREFIX))
    return { state: 'completed', result: new RawJson(text), error: null }
  const [state, error, thrown] = JSON.parse(text.slice(FAILURE_PREFIX.length))
  return { state, result: null, error, ...(thrown && { error_details: thrown }) }
}

export function parentPart(parent: JobReference): JobPart {
  return { name: JOB_PARTS.parent + referenceText(parent), value: referenceText(parent) }
}

export function holdPart({ job_id: id, key }: JobHold): JobPart & { readonly id: string } {
  return { id, name: JOB_PARTS.hold + key, value: '' }
}

/**
 * Returns the hold for the waiter that a message announces, if any. It ends when that waiter is
 * linked as a parent. By then, the waiter has a hold of its own. `enqueueAdded` adds the same part
 * in PostgreSQL.
 */
export function announcedHolds({ headers }: QueueSendOptions): JobPart[] {
  const waiter = headers?.[JOB_WAITER_HEADER]
  return waiter ? [{ name: JOB_PARTS.announcedHold, value: JOB_PARTS.parent + waiter }] : []
}

/** Returns the parts in which a local queue keeps what an erasure selects a job by. */
export function tagParts(options: QueueSendOptions): JobPart[] {
  const terms = termsOf(tagsIn(options.headers ?? undefined))
  const parts = terms.map((term) => ({ name: JOB_PARTS.tag + term, value: '' }))
  const scheduledMs = scheduledMsOf(options)
  if (scheduledMs !== undefined)
    parts.push({ name: JOB_PARTS.scheduled, value: String(scheduledMs) })
  return parts
}

/** Returns the dependencies for which no part with an outcome exists. */
export function waitsOf(after: readonly JobReference[], partNames: readonly string[]) {
  const known = new Set(partNames.map(placeOf))
  return after.filter((_, place) => !known.has(place))
}

/**
 * Reads the message that a job has kept. It is the JSON of a {@link StoredJobMessage} if the job
 * never left the blocked state, and otherwise the stored text of its queue message. That message
 * has already served its delay and replaced its predecessor, so a retry does neither again.
 */
export function jobMessageIn(text: string, defaults: ConcreteQueueOptions): StoredJobMessage {
  if (text.startsWith('{')) return JSON.parse(text) as StoredJobMessage
  const { options, payload, topic } = messageIn(text, defaults)
  const { delay_seconds: _, replace_key: __, ...rest } = options
  return { topic, payload: payload.text, options: rest }
}

export function keyOf(options: QueueSendOptions): string | null {
  return options.order_key ?? options.fair_key ?? options.replace_key ?? null
}

/** https://www.w3.org/TR/trace-context/#traceparent-header */
export function traceIdOf({ headers }: QueueSendOptions): string | null {
  return traceIdIn(headers?.traceparent) ?? null
}

/** Returns the timeout of a run. Any sender can set the header, so it may contain anything. */
export function timeoutMsOf({ headers }: QueueSendOptions): number | undefined {
  const text = headers?.[RUN_TIMEOUT_HEADER]
  return text !== undefined && /^\d{1,13}$/.test(text) ? Number(text) : undefined
}

/** Yields all parts of a job that have a prefix, a bounded number at a time. */
export async function* pagesOfParts(
  store: Pick<JobStore, 'parts'>,
  id: string,
  prefix: string,
  charactersMax?: number,
): AsyncGenerator<readonly JobPart[]> {
  for (let afterName = ''; ;) {
    const parts = await store.parts(id, prefix, afterName, charactersMax)
    const last = parts.at(-1)
    if (last === undefined) return
    afterName = last.name
    yield parts
    if (lastPages.has(parts)) return
  }
}

/** Yields the values of a job's numbered parts, from a place on. */
export async function* numberedParts(
  store: JobStore,
  id: string,
  prefix: string,
  first = 0,
): AsyncGenerator<string> {
  for (let place = first; ;) {
    const parts = await store.parts(id, prefix, place === 0 ? '' : numberedPart(prefix, place - 1))
    if (parts.length === 0) return
    place += parts.length
    for (const { value } of parts) yield value
    if (lastPages.has(parts)) return
  }
}
