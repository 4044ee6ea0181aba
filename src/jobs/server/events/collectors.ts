/**
 * Debounces and batches. A collector is a job in the queue of events that is suspended until it is
 * due. It keeps the events of one future run as its signals, and has the id of that run.
 *
 * Collectors and their events share an order key, so only one of them acts at a time.
 */
import { encodeJson, parseJson } from '../../../core/wire/index.ts'
import { JOB_PARTS, type NewJobSignal } from '../../storage/index.ts'
import {
  EVENT_KEY_TAG,
  type EventEffect,
  isOpenJob,
  JOB_PLACE_MAX,
  JOB_STEPS_MAX,
  type ReceivedQueueMessage,
  SCHEDULED_HEADER,
  type Tags,
} from '../../wire/index.ts'
import { numberedParts } from '../front/jobs/job-parts.ts'
import { jobOptions } from '../front/jobs/job-store.ts'
import { isAccepted } from '../front/jobs/signal-store.ts'
import type { StepClaim } from '../front/jobs/step-store.ts'
import type { Queue } from '../front/queue.ts'
import { withTagsHeader } from '../front/tag-options.ts'
import { type ListQuery, listAllJobs, listJobs } from '../jobs/job-inspection.ts'
import { type DebounceOrder, latestMoment, olderThan } from './debounce-order.ts'
import { type EventPayload, groupOf, isDebounce, laneOf, TOPICS } from './event-jobs.ts'
import { type EventRetries, isLastRefusal } from './event-retries.ts'
import { inFlow } from './flows.ts'
import { stampTag } from './match-tags.ts'
import {
  type EventMoment,
  firstTally,
  joinedTally,
  readTally,
  SEAL,
  type StoredTally,
  type Tally,
  tallyPart,
} from './tallies.ts'
import {
  cancellationReason,
  type DeliveredEvent,
  signalIdOf,
  type TriggeredRuns,
  UndeliverableEventError,
} from './triggered-runs.ts'

export interface CollectorParts {
  readonly queue: Queue
  readonly runs: TriggeredRuns
  readonly order: DebounceOrder
  readonly retries: EventRetries
}

const ROUNDING_SECONDS = 0.001
/** The pause of a collector that cannot start its run yet. */
const POSTPONED_SECONDS = { min: 10, max: 600 }
/** Up to this many collectors of a lane are ordered without any trust in the clock. */
const COMPARED_MAX = 16
/** The time at which a delivery began may be inexact by this much. */
const SLACK_SECONDS = 0.1
/** The reasons with which a collector is cancelled if another job starts its run. */
const FULL = 'it is full, and its run has started'
const OVERTAKEN = 'a later debounce of its key was due, so its run has started'

/** The collectors of a lane, as the delivery that holds its order key sees them. */
export class Collectors {
  readonly #queue: Queue
  readonly #runs: TriggeredRuns
  readonly #order: DebounceOrder
  readonly #retries: EventRetries
  readonly #claim: StepClaim
  /** When the delivery began, in Unix seconds. {@link ownPlaceFor} reads it. */
  #deliveredAt = 0
  /** No event in the lane's newest debounces is later than this, except this delivery's own. */
  #latest: EventMoment | undefined

  constructor({ order, queue, retries, runs }: CollectorParts, claim: StepClaim) {
    this.#queue = queue
    this.#runs = runs
    this.#order = order
    this.#retries = retries
    this.#claim = claim
  }

  /** Returns the open collectors of an event's lane. It first finishes those that are sealed. */
  async open(event: DeliveredEvent, more?: Tags): Promise<Tally[]> {
    const all = await this.list(event, more)
    const sealed = all.filter(({ isSealed }) => isSealed)
    if (sealed.length === 0) return all
    for (const { id } of sealed.reverse()) await this.finish(id).catch(leaveUndeliverable)
    // Finishing a debounce may have finished older ones too.
    return (await this.list(event, more)).filter(({ isSealed }) => !isSealed)
  }

  /** Returns the collector for an event, as it will be with that event. */
  async placeFor(event: DeliveredEvent, jobId: string): Promise<Tally> {
    const group = groupOf(event)
    const [own, all] = await Promise.all([
      this.ownPlaceFor(event, jobId),
      this.open(event, event.tags),
    ])
    const open = all.find(({ id }) => id.startsWith(group))
    if (open === undefined) return own
    // This attempt may be over, so nothing is sealed until its plan is stored.
    return joinedTally(open, event, own) ?? { ...own, follows: open.id }
  }

  /** Returns the collector that an event opens if it joins no other. */
  async ownPlaceFor(event: DeliveredEvent, jobId: string): Promise<Tally> {
    const job = await this.#queue.jobs.stored(jobId)
    this.#deliveredAt = job?.attemptLog.at(-1)?.started_at ?? 0
    return this.nextPlaceFor(event, job?.submittedMs ?? 0)
  }

  /** Like {@link ownPlaceFor}, which must come first, for a further event of this delivery. */
  async nextPlaceFor(event: DeliveredEvent, submittedMs: number): Promise<Tally> {
    const now = { at: this.#deliveredAt, turn: 0 }
    // A clock can stand still or go back, so the stored moments decide.
    if (event.starts?.debounce)
      this.#latest ??= await latestMoment(this.#queue.jobs, now, await this.#newest(event))
    return firstTally(event, submittedMs, this.#order.momentAfter(this.#latest ?? now))
  }

  /**
   * Resolves with false if the collector has ended without this event. If it is now full, the
   * caller must {@link finish} it.
   */
  async add(event: DeliveredEvent, tally: Tally): Promise<boolean> {
    const { count, follows, id } = tally
    const { jobs } = this.#queue
    if (follows !== undefined) await this.finish(follows)
    if (count === 1 && (await jobs.reports([id]))[0]?.state === 'unknown')
      await this.#create(event, id)
    if (!(await this.keep(event, id))) return false
    await jobs.addParts([{ id, ...tallyPart(tally) }])
    return true
  }

  /** Stores an event for the run: as its input, or as a signal if the workflow receives it. */
  async keep(event: DeliveredEvent, id: string): Promise<boolean> {
    const added = await this.#queue.jobs.signals.add(id, collectedSignal(event), 'sender')
    if (added.outcome === 'full' && event.signals)
      throw new UndeliverableEventError(
        `a debounce or batch of workflow '${event.workflow}' already has ${JOB_STEPS_MAX} events; retry this job when its run has started`,
      )
    return isAccepted(added)
  }

  async discard(event: DeliveredEvent, runId: string): Promise<EventEffect[]> {
    await this.#queue.jobs.cancel(runId, cancellationReason(event))
    return [{ workflow: event.workflow, effect: 'cancelled', runId }]
  }

  /** Handles the delivery of a collector. Resolves with undefined if it goes on waiting. */
  async handle(message: ReceivedQueueMessage): Promise<EventEffect[] | undefined> {
    const [claim, { jobs }] = [this.#claim, this.#queue]
    const [tally, { is_held: isHeld, now }] = await Promise.all([
      readTally(jobs, claim.id),
      jobs.steps.history(claim.id, JOB_PLACE_MAX, JOB_PLACE_MAX, claim),
    ])
    const dueAt = Math.min(tally.quietAt, tally.latestAt)
    if (!isHeld || (!tally.isSealed && dueAt > now + ROUNDING_SECONDS))
      return void (await jobs.steps.suspend(claim, JOB_PLACE_MAX, dueAt))
    try {
      return await this.#startRun(claim.id)
    } catch (error) {
      const [event] = await this.#eventsOf(claim.id)
      const isShed = event && (await this.#retries.mustMakeRoom(this.#queue, event, error))
      if (!isShed && !isLastRefusal(this.#queue, message, error)) throw error
      // A dead letter would not have the events, so the collector is suspended instead.
      return this.postpone()
    }
  }

  /** Suspends the delivered collector. The pause grows with the time since it was due. */
  async postpone(): Promise<undefined> {
    const [claim, { jobs }, { max, min }] = [this.#claim, this.#queue, POSTPONED_SECONDS]
    const { latestAt, quietAt } = await readTally(jobs, claim.id)
    const { now } = await jobs.steps.history(claim.id, JOB_PLACE_MAX, JOB_PLACE_MAX)
    const late = now - Math.min(quietAt, latestAt)
    await jobs.steps.suspend(claim, JOB_PLACE_MAX, now + Math.min(max, Math.max(min, late / 2)))
    return undefined
  }

  /** Starts the run of a collector that is full or sealed. */
  async finish(id: string): Promise<void> {
    if (!(await this.#isOpen(id))) return
    await this.#startRun(id)
    await this.#queue.jobs.cancel(id, FULL)
  }

  /** Starts the run of a collector. Repeating this changes nothing. */
  async #startRun(id: string): Promise<EventEffect[]> {
    const { jobs } = this.#queue
    await jobs.addParts([{ id, ...SEAL }])
    const events = await this.#eventsOf(id)
    const [first] = events
    if (first !== undefined && isDebounce(id))
      await this.#startOlder(first, await readTally(jobs, id))
    return this.#submit(id, events)
  }

  /** Starts the runs of the lane's debounces whose events are older than the last one of `own`. */
  async #startOlder(event: DeliveredEvent, own: Tally): Promise<void> {
    const { followers, jobs } = this.#queue
    const newest = await this.#newest(event)
    // A collector that was opened after that event has only later ones.
    const until = own.last?.count === own.count ? own.last.at + SLACK_SECONDS : undefined
    const all =
      newest.length < COMPARED_MAX ? newest : await this.#tallies({ ...openIn(event), until })
    const others = all.filter(({ id }) => id !== own.id && isDebounce(id))
    for (const { id } of await olderThan(jobs, own, others)) {
      // No stored plan names this collector, so only a delivery in flight may seal it.
      const recipients = [{ id, signals: [], parts: [SEAL] }]
      if (!(await followers.absorb(this.#claim, { completed: [], recipients })))
        throw new Error('an older debounce of this key has changed, or the delivery has timed out')
      await this.#submit(id, await this.#eventsOf(id)).then(
        () => jobs.cancel(id, OVERTAKEN),
        leaveUndeliverable,
      )
    }
  }

  /** Returns the tags that the run of a collector would get from its events so far. */
  async tagsOf(id: string): Promise<Tags> {
    return tagsOfRun((await this.#eventsOf(id)).filter(({ signals }) => !signals))
  }

  async #eventsOf(id: string): Promise<DeliveredEvent[]> {
    const events: DeliveredEvent[] = []
    for await (const text of numberedParts(this.#queue.jobs, id, JOB_PARTS.signal)) {
      const { value } = parseJson(text) as { readonly value: DeliveredEvent | string }
      if (typeof value === 'string') throw this.#queue.encryption.cipher.explain(value)
      events.push(value)
    }
    return events
  }

  async #submit(id: string, events: readonly DeliveredEvent[]): Promise<EventEffect[]> {
    const inputs = events.filter(({ signals }) => !signals)
    const last = inputs.at(-1)
    if (last === undefined) return []
    const data = last.starts?.batch ? inputs.map((one) => one.data) : last.data
    // An erasure judges the run by the time of its oldest data.
    const givenMs = inputs[0]?.headers[SCHEDULED_HEADER]
    const headers = { ...last.headers, ...(givenMs && { [SCHEDULED_HEADER]: givenMs }) }
    const key = last.isKeyless ? undefined : last.key
    const tags = tagsOfRun(inputs)
    const started = await this.#runs.start({ ...last, data, headers, key, tags }, id)
    for (const event of events.filter(({ signals }) => signals)) {
      const effects = await this.#runs.signal(event, id)
      if (event.starts && effects.length === 0) await this.#runs.startOrSignal(event)
    }
    return [started]
  }

  async #isOpen(id: string): Promise<boolean> {
    return (await this.#queue.jobs.reports([id])).some(({ state }) => isOpenJob(state))
  }

  /** Returns the collectors of an event's lane that have not ended, newest first. */
  list(event: DeliveredEvent, more?: Tags): Promise<StoredTally[]> {
    return this.#tallies(openIn(event, more))
  }

  #newest(event: DeliveredEvent): Promise<StoredTally[]> {
    return this.#tallies({ ...openIn(event), limit: COMPARED_MAX })
  }

  async #tallies(query: ListQuery): Promise<StoredTally[]> {
    const { jobs } = this.#queue
    const open = query.limit ? (await listJobs(jobs, query)).jobs : await listAllJobs(jobs, query)
    return Promise.all(open.map(({ job_id }) => readTally(jobs, job_id)))
  }

  async #create(event: DeliveredEvent, id: string): Promise<void> {
    const lane = laneOf(event)
    const tags = { ...event.tags, [EVENT_KEY_TAG]: lane }
    const options = jobOptions(
      withTagsHeader(this.#queue.name, { headers: event.headers, tags, order_key: lane }),
    )
    const payload: EventPayload = { delivery: { workflow: event.workflow, data: null } }
    const job = { id, topic: TOPICS.collector, payload, options, delivery: event }
    const sent = await this.#queue.enqueue(inFlow(job, 'collector'))
    // An erased collector keeps nothing, and the other events of the lane must not wait for it.
    if (sent.error_message !== null && sent.error_code !== 'id_taken')
      throw new Error(sent.error_message)
  }
}

export function collectedSignal(event: DeliveredEvent): NewJobSignal {
  return { key: signalIdOf(event), name: event.origin.name, value: encodeJson(event) }
}

function openIn(event: DeliveredEvent, more?: Tags): ListQuery {
  return { tags: { ...more, [EVENT_KEY_TAG]: laneOf(event) }, open: true }
}

function tagsOfRun(inputs: readonly DeliveredEvent[]): Tags {
  const last = inputs.at(-1)
  return { ...last?.tags, ...stampTag('first', inputs[0]), ...stampTag('last', last) }
}

/** A collector whose run can never start fails in its own delivery, and fails no other job. */
function leaveUndeliverable(error: unknown): void {
  if (!(error instanceof UndeliverableEventError)) throw error
}
