/**
 * Debounces and batches. A collector is a job in the queue of events that is delayed by the
 * longest wait. It keeps the events of one future run as its signals, and has the id of that run.
 *
 * Collectors, their timers and their events share an order key, so only one acts at a time.
 */
import type { Clock } from '../../../core/base/index.ts'
import { encodeJson, parseJson } from '../../../core/wire/index.ts'
import { JOB_PARTS, numberedPart } from '../../storage/index.ts'
import {
  EVENT_KEY_TAG,
  type EventEffect,
  isOpenJob,
  JOB_STEPS_MAX,
  type QueueSendOptions,
  type Tags,
} from '../../wire/index.ts'
import type { OutgoingMessage } from '../front/intake.ts'
import { numberedParts } from '../front/jobs/job-parts.ts'
import { jobOptions } from '../front/jobs/job-store.ts'
import { isAccepted } from '../front/jobs/signal-store.ts'
import type { Queue } from '../front/queue.ts'
import { withTagsHeader } from '../front/tag-options.ts'
import { listJobs } from '../jobs/job-inspection.ts'
import { laneOf, shortDigest, TOPICS } from './event-jobs.ts'
import {
  cancellationReason,
  type DeliveredEvent,
  signalIdOf,
  type TriggeredRuns,
} from './triggered-runs.ts'

/** A collector, with the number and size of its events. */
export interface Tally {
  readonly id: string
  readonly count: number
  readonly characters: number
}

/** These parts are numbered downwards, so that one short read finds the latest. */
const TALLY = 'tally/'
/** This part comes first. It says that the run may have started, so no event may be added. */
const SEALED = numberedPart(TALLY, 0)
/** The other half of a job's signals is left for the events that its run receives. */
const EVENTS_MAX = JOB_STEPS_MAX / 2
const BATCH_CHARACTERS_MAX = 500_000
const DEBOUNCE_CHARACTERS_MAX = 16_000_000

export class Collectors {
  readonly #clock: Clock
  readonly #queue: Queue
  readonly #runs: TriggeredRuns

  constructor(clock: Clock, queue: Queue, runs: TriggeredRuns) {
    this.#clock = clock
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
  async placeFor(event: DeliveredEvent): Promise<Tally> {
    const own = firstPlaceOf(event)
    const group = groupOf(event)
    const open = (await this.open(event, event.tags)).find(({ id }) => id.startsWith(group))
    if (open === undefined) return own
    const characters = open.characters + own.characters
    const charactersMax = event.starts?.batch ? BATCH_CHARACTERS_MAX : DEBOUNCE_CHARACTERS_MAX
    if (open.count < countMaxOf(event) && characters <= charactersMax)
      return { id: open.id, count: open.count + 1, characters }
    await this.#finish(open.id)
    return own
  }

  /**
   * @param sentAt The waits count from this time, in Unix seconds.
   * @returns False if the collector has ended without this event.
   */
  async add(event: DeliveredEvent, tally: Tally, sentAt: number): Promise<boolean> {
    const { count, id } = tally
    const { jobs } = this.#queue
    const { batch, debounce } = event.starts ?? {}
    if (count === 1 && (await jobs.reports([id]))[0]?.state === 'unknown') {
      const options = jobOptions(this.#delayed(event, sentAt, (batch ?? debounce)?.maxMs ?? 0))
      await this.#send({ id, topic: TOPICS.collector, payload: null, options })
    }
    if (!(await this.keep(event, id))) return false
    await jobs.addParts([
      { id, name: numberedPart(TALLY, JOB_STEPS_MAX - count), value: JSON.stringify(tally) },
    ])
    if (count >= countMaxOf(event)) await this.#finish(id)
    else if (debounce !== undefined) {
      const options = { ...this.#delayed(event, sentAt, debounce.quietMs), replace_key: id }
      await this.#send({ topic: TOPICS.quiet, payload: tally, options })
    }
    return true
  }

  /** Stores an event for the run: as its input, or as a signal if the workflow receives it. */
  async keep(event: DeliveredEvent, id: string): Promise<boolean> {
    const signal = { key: signalIdOf(event), name: event.origin.name, value: encodeJson(event) }
    return isAccepted(await this.#queue.jobs.signals.add(id, signal, 'sender'))
  }

  async discard(event: DeliveredEvent, runId: string): Promise<EventEffect[]> {
    await this.#queue.jobs.cancel(runId, cancellationReason(event))
    return [{ workflow: event.workflow, effect: 'cancelled', runId }]
  }

  /** Ends a debounce, unless another event has come since this timer was set. */
  async quiet({ count, id }: Tally): Promise<void> {
    const now = await this.#tallyOf(id)
    if (now === 'sealed' || now.count === count) await this.#finish(id)
  }

  /** Starts the run of a collector. Repeating this changes nothing. */
  async startRun(id: string): Promise<EventEffect[]> {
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
    const started = await this.#runs.start({ ...last, data }, id)
    for (const event of events) if (event.signals) await this.#runs.signal(event, id)
    return [started]
  }

  /** Starts the run before the longest wait is over. */
  async #finish(id: string): Promise<void> {
    const { jobs } = this.#queue
    if (!(await jobs.reports([id])).some(({ state }) => isOpenJob(state))) return
    await this.startRun(id)
    await jobs.cancel(id, 'its run has started before the longest wait was over')
  }

  async #tallyOf(id: string): Promise<Tally | 'sealed'> {
    const [latest] = await this.#queue.jobs.parts(id, TALLY, '', 1)
    if (latest === undefined) return { id, count: 0, characters: 0 }
    return latest.name === SEALED ? 'sealed' : JSON.parse(latest.value)
  }

  #delayed(event: DeliveredEvent, sentAt: number, ms: number): QueueSendOptions {
    const lane = laneOf(event)
    const passedSeconds = Math.max(0, this.#clock.wall() - sentAt)
    return withTagsHeader(this.#queue.name, {
      headers: event.headers,
      tags: { ...event.tags, [EVENT_KEY_TAG]: lane },
      order_key: lane,
      delay_seconds: Math.max(0, ms / 1000 - passedSeconds),
    })
  }

  async #send(message: OutgoingMessage): Promise<void> {
    const { error_message: refusal } = await this.#queue.enqueue(message)
    if (refusal !== null) throw new Error(refusal)
  }
}

/** Returns the collector that an event opens if it joins no other. */
export function firstPlaceOf(event: DeliveredEvent): Tally {
  const id = groupOf(event) + shortDigest(event.origin.id)
  return { id, count: 1, characters: encodeJson(event.data).length }
}

/**
 * Events with different tags never share a run, because each run has one encryption key, and an
 * erasure finds its data by its tags.
 */
function groupOf(event: DeliveredEvent): string {
  const { origin, starts, tags } = event
  const digest = shortDigest([laneOf(event), origin.name, starts, tags])
  return `${starts?.batch ? 'batch' : 'debounce'}-${digest.slice(0, 16)}-`
}

function countMaxOf({ starts }: DeliveredEvent): number {
  return starts?.batch?.max ?? EVENTS_MAX
}
