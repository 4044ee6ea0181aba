/** Stores the jobs of events in one transaction, so that an event has all its effects or none. */
import { MpregError, type QueueRefusal } from '../../../core/wire/index.ts'
import { EVENTS_QUEUE } from '../../wire/index.ts'
import type { Queue, SharedView } from '../front/queue.ts'
import { isRepeat } from '../front/send-result.ts'
import type { EventJob } from './event-jobs.ts'

export interface PlannedEvent {
  /** The first job stands for the event. */
  readonly jobs: readonly EventJob[]
  /** Whether the event cannot have been stored more than a few minutes ago. */
  readonly isUnique: boolean
}

export class EventRefusedError extends MpregError {
  override readonly name = 'EventRefusedError'
  readonly code = 'event_refused'
  readonly refusal: QueueRefusal

  constructor(refusal: QueueRefusal) {
    super(`queue ${EVENTS_QUEUE} has refused the events: ${refusal.text}`)
    this.refusal = refusal
  }
}

/** Resolves with whether each event is new. Rejects with `EventRefusedError` or `StorageError`. */
export async function storeEvents(
  queue: Queue,
  events: readonly PlannedEvent[],
): Promise<boolean[]> {
  const { shared } = queue
  const jobs = events.flatMap((one) => one.jobs)
  // A single job goes the usual way, on which concurrent sends share a statement.
  if (shared !== undefined && jobs.length > 1)
    return shared.sendPrepared(await prepareEvents(queue, shared, events))
  const known = await knownIds(queue, events)
  const fresh = events.map((one) =>
    known.has(one.jobs[0]?.id) ? [] : one.jobs.filter(({ id }) => !known.has(id)),
  )
  const sent = await (jobs.length > 1
    ? queue.enqueueTogether(fresh.flat())
    : Promise.all(fresh.flat().map((job) => queue.enqueue(job))))
  const refused = sent.find(({ success }) => !success)
  if (refused !== undefined)
    throw new EventRefusedError({
      code: refused.error_code ?? 'storage_failed',
      text: `${refused.error_message}`,
    })
  const firstOf = ({ length }: readonly EventJob[]) => sent.splice(0, length).slice(0, 1)
  return fresh.map((own) => firstOf(own).some((one) => !isRepeat(one)))
}

/** Returns the argument of `mpreg.send_prepared`, which is a list of rows for each event. */
export async function prepareEvents(
  queue: Queue,
  shared: SharedView,
  events: readonly PlannedEvent[],
): Promise<string> {
  const { cipher } = queue.encryption
  const all = events.flatMap(({ jobs }) => jobs)
  await Promise.all(all.map(({ options, payload }) => cipher.load(options, payload)))
  const rowOf = ({ id, options, payload, topic }: EventJob): string => {
    const prepared = shared.prepare(topic, payload, options, id)
    if ('row' in prepared) return prepared.row
    throw new EventRefusedError({ code: prepared.code, text: prepared.problem })
  }
  return `[${events.map(({ jobs }) => `[${jobs.map(rowOf)}]`)}]`
}

async function knownIds(
  queue: Queue,
  events: readonly PlannedEvent[],
): Promise<ReadonlySet<string | undefined>> {
  // The queue recognises a recent job by itself. But after a deploy, a repeat can have further
  // jobs.
  const ids = events.flatMap(({ isUnique, jobs }) =>
    isUnique && jobs.length === 1 ? [] : jobs.map(({ id }) => id),
  )
  const reports = ids.length === 0 ? [] : await queue.jobs.reports(ids)
  const { tombstones } = queue.erasure
  return new Set(
    reports.flatMap(({ job_id: id, state }) =>
      state !== 'unknown' || tombstones?.has(id) ? id : [],
    ),
  )
}
