/**
 * Debounces and batches. A collector is a job in the queue of events that is suspended until it is
 * due. It keeps the events of one future run as its signals, and has the id of that run.
 *
 * Collectors and their events share an order key, so only one of them acts at a time.
 */
import { encodeJson, parseJson } from '../../../core/wire/index.ts'
import { JOB_PARTS, numberedPart } from '../../storage/index.ts'
import {
  EVENT_KEY_TAG,
  type EventEffect,
  isOpenJob,
  JOB_PLACE_MAX,
  JOB_STEPS_MAX,
  SCHEDULED_HEADER,
  type Tags,
} from '../../wire/index.ts'
import { numberedParts } from '../front/jobs/job-parts.ts'
import { jobOptions } from '../front/jobs/job-store.ts'
import { isAccepted } from '../front/jobs/signal-store.ts'
import type { StepClaim } from '../front/jobs/step-store.ts'
import type { Queue } from '../front/queue.ts'
import { withTagsHeader } from '../front/tag-options.ts'
import { listJobs } from '../jobs/job-inspection.ts'
import { type EventPayload, groupOf, laneOf, runIdOf, TOPICS } from './event-jobs.ts'
import {
  cancellationReason,
  type DeliveredEvent,
  signalIdOf,
  type TriggeredRuns,
  UndeliverableEventError,
} from './triggered-runs.ts'

/** A collector, with the number and size of its events. */
export interface Tally {
  readonly id: string
  readonly count: number
  readonly characters: number
  /** It is due at the earlier of these times, in Unix seconds on the clock of the storage. */
  readonly quietAt: number
  readonly latestAt: number
  /** The earlier collector that had no room for the first event. */
  readonly follows?: string | undefined
}

/** These parts are numbered downwards, so that one short read finds the latest. */
const TALLY = 'tally/'
/** This part comes first. It says that the run may have started, so no event may be added. */
const SEALED = numberedPart(TALLY, 0)
/** The other half of a job's signals is left for the events that its run receives. */
const EVENTS_MAX = JOB_STEPS_MAX / 2
const ROUNDING_SECONDS = 0.001
const BATCH_CHARACTERS_MAX = 500_000
const DEBOUNCE_CHARACTERS_MAX = 16_000_000

export class Collectors {
  readonly #queue: Queue
  readonly #runs: TriggeredRuns

  constructor(queue: Queue, runs: TriggeredRuns) {
    this.#queue = queue
    this.#runs = runs
  }

  /** Returns the open collectors of an event's lane. It first finishes those that are sealed. */
  async open(event: DeliveredEvent, more?: Tags): Promise<Tally[]> {
    const query = { tags: { ...more, [EVENT_KEY_TAG]: laneOf(event) }, open: true }
    const found: Tally[] = []
    for (let cursor: string | null | undefined; cursor !== null; ) {
      const page = await listJobs(this.#queue.jobs, { ...query, cursor })
      for (const { job_id: id } of page.jobs) {
        const tally = await this.#tallyOf(id)
        if (tally === 'sealed') await this.#finish(id)
        else found.push(tally)
      }
      cursor = page.cursor
    }
    return found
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
    const characters = open.characters + own.characters
    const charactersMax = event.starts?.batch ? BATCH_CHARACTERS_MAX : DEBOUNCE_CHARACTERS_MAX
    if (open.count < countMaxOf(event) && characters <= charactersMax)
      return {
        ...open,
        follows: undefined,
        count: open.count + 1,
        characters,
        quietAt: Math.max(open.quietAt, own.quietAt),
      }
    // This attempt may be over, so nothing is sealed until its plan is stored.
    return { ...own, follows: open.id }
  }

  /** Returns the collector that an event opens if it joins no other. */
  async ownPlaceFor(event: DeliveredEvent, jobId: string): Promise<Tally> {
    const { maxMs = 0, quietMs = maxMs } = { ...event.starts?.batch, ...event.starts?.debounce }
    const { submittedMs = 0 } = (await this.#queue.jobs.stored(jobId)) ?? {}
    return {
      id: runIdOf(event),
      count: 1,
      characters: encodeJson(event.data).length,
      quietAt: (submittedMs + quietMs) / 1000,
      latestAt: (submittedMs + maxMs) / 1000,
    }
  }

  /** Resolves with false if the collector has ended without this event. */
  async add(event: DeliveredEvent, tally: Tally): Promise<boolean> {
    const { count, follows, id } = tally
    const { jobs } = this.#queue
    if (follows !== undefined) await this.#finish(follows)
    if (count === 1 && (await jobs.reports([id]))[0]?.state === 'unknown')
      await this.#create(event, id)
    if (!(await this.keep(event, id))) return false
    const name = numberedPart(TALLY, JOB_STEPS_MAX - count)
    await jobs.addParts([{ id, name, value: JSON.stringify(tally) }])
    if (count >= countMaxOf(event)) await this.#finish(id)
    return true
  }

  /** Stores an event for the run: as its input, or as a signal if the workflow receives it. */
  async keep(event: DeliveredEvent, id: string): Promise<boolean> {
    const signal = { key: signalIdOf(event), name: event.origin.name, value: encodeJson(event) }
    const added = await this.#queue.jobs.signals.add(id, signal, 'sender')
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

  /** Handles a delivery of a collector. Resolves with undefined if it is not due yet. */
  async handle(claim: StepClaim): Promise<EventEffect[] | undefined> {
    const { steps } = this.#queue.jobs
    const [tally, { is_held: isHeld, now }] = await Promise.all([
      this.#tallyOf(claim.id),
      steps.history(claim.id, JOB_PLACE_MAX, JOB_PLACE_MAX, claim),
    ])
    const dueAt = tally === 'sealed' ? 0 : Math.min(tally.quietAt, tally.latestAt)
    if (isHeld && dueAt <= now + ROUNDING_SECONDS) return this.#startRun(claim.id)
    await steps.suspend(claim, JOB_PLACE_MAX, dueAt)
    return undefined
  }

  /** Starts the run of a collector. Repeating this changes nothing. */
  async #startRun(id: string): Promise<EventEffect[]> {
    const { jobs } = this.#queue
    await jobs.addParts([{ id, name: SEALED, value: '' }])
    const events: DeliveredEvent[] = []
    for await (const text of numberedParts(jobs, id, JOB_PARTS.signal)) {
      const { value } = parseJson(text) as { readonly value: DeliveredEvent | string }
      if (typeof value === 'string') throw this.#queue.encryption.cipher.explain(value)
      events.push(value)
    }
    const inputs = events.filter(({ signals }) => !signals)
    const last = inputs.at(-1)
    if (last === undefined) return []
    const data = last.starts?.batch ? inputs.map((one) => one.data) : last.data
    // An erasure judges the run by the time of its oldest data.
    const givenMs = inputs[0]?.headers[SCHEDULED_HEADER]
    const headers = { ...last.headers, ...(givenMs && { [SCHEDULED_HEADER]: givenMs }) }
    const started = await this.#runs.start({ ...last, data, headers }, id)
    for (const event of events.filter(({ signals }) => signals)) {
      const effects = await this.#runs.signal(event, id)
      if (event.starts && effects.length === 0) await this.#runs.startOrSignal(event)
    }
    return [started]
  }

  /** Starts the run of a collector that is full. */
  async #finish(id: string): Promise<void> {
    const { jobs } = this.#queue
    if (!(await jobs.reports([id])).some(({ state }) => isOpenJob(state))) return
    await this.#startRun(id)
    await jobs.cancel(id, 'it is full, and its run has started')
  }

  async #tallyOf(id: string): Promise<Tally | 'sealed'> {
    const [latest] = await this.#queue.jobs.parts(id, TALLY, '', 1)
    if (latest === undefined) return { id, count: 0, characters: 0, quietAt: 0, latestAt: 0 }
    return latest.name === SEALED ? 'sealed' : JSON.parse(latest.value)
  }

  async #create(event: DeliveredEvent, id: string): Promise<void> {
    const lane = laneOf(event)
    const tags = { ...event.tags, [EVENT_KEY_TAG]: lane }
    const options = jobOptions(
      withTagsHeader(this.#queue.name, { headers: event.headers, tags, order_key: lane }),
    )
    const payload: EventPayload = { delivery: { workflow: event.workflow, data: null } }
    const sent = await this.#queue.enqueue({ id, topic: TOPICS.collector, payload, options })
    // An erased collector keeps nothing, and the other events of the lane must not wait for it.
    if (sent.error_message !== null && sent.error_code !== 'id_taken')
      throw new Error(sent.error_message)
  }
}

function countMaxOf({ starts }: DeliveredEvent): number {
  return starts?.batch?.max ?? EVENTS_MAX
}
