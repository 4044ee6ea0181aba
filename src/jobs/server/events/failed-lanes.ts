/**
 * Keeps the order of a lane whose workflow has refused an event for good. A dead letter frees its
 * order key, so a payment could otherwise pass the start of its order, and find no run.
 *
 * The refused job begins a linked list, which each later job of the lane joins until all before it
 * have ended. A job fails if its predecessor has failed, so one redrive repeats them in order. The
 * lists are in the key-value store, because a dead letter outlives the record of its job.
 */
import type { Clock } from '../../../core/base/index.ts'
import type { KeyValueStore, Promised } from '../../../core/storage/index.ts'
import { commands } from '../../../core/telemetry/index.ts'
import { EVENTS_QUEUE, isOpenJob, JOB_PLACE_MAX, tagsIn } from '../../wire/index.ts'
import { isInFlight, type StepClaim } from '../front/jobs/step-store.ts'
import type { Queue } from '../front/queue.ts'
import { shortDigest } from './event-jobs.ts'
import { MATCH_TAGS } from './match-tags.ts'

/** The delivery of an event that holds a lane. Only such a delivery changes the lane's list. */
export interface LaneHolder {
  readonly claim: StepClaim
  readonly lane: string
  /** The values by which matches find the run that it starts. */
  readonly values: readonly string[]
}

/** The lane has no list, or the job is the first of it, or its delivery has been ended. */
type Admission = 'free' | 'first' | 'ended'

const NAMESPACE = 'queue.failed-lanes'
const KEYS = {
  any: 'any',
  last: (lane: string) => `last/${shortDigest(lane)}`,
  before: (id: string) => `before/${shortDigest(id)}`,
  value: (value: string, id?: string) => `value/${value}/${id ? shortDigest(id) : ''}`,
}
const NO_JOB = ''
/** This limit removes the entries of jobs that were purged or erased. */
const KEPT_MS = 365 * 86_400_000
const YIELDED_SECONDS = 0.1

/** Promises reject with `StorageError`. */
export class FailedLanes {
  readonly #clock: Clock
  readonly #keys: Promised<KeyValueStore>
  readonly #queue: Queue
  #any: Promise<string | undefined> | undefined

  /** It serves the jobs of one fetch, which share a single read as long as no lane has failed. */
  constructor(clock: Clock, keys: Promised<KeyValueStore>, queue: Queue) {
    this.#clock = clock
    this.#keys = keys
    this.#queue = queue
  }

  /** Ends the delivery if an earlier job of the lane has yet to take effect. */
  async admit(holder: LaneHolder): Promise<Admission> {
    const { claim, lane } = holder
    const { attempt, consumer, id, token } = claim
    this.#any ??= this.#get(KEYS.any)
    const last = (await this.#any) && (await this.#get(KEYS.last(lane)))
    if (!last) return 'free'
    const before = await this.#get(KEYS.before(id))
    const earlier = await this.#unfinishedFrom(before ?? last, id)
    if (earlier === undefined) {
      if (before !== undefined) return 'first'
      if (await this.#holds(holder)) await this.#keys.remove(NAMESPACE, KEYS.last(lane))
      return 'free'
    }
    await this.join(holder)
    if (earlier.hasFailed) {
      const detail = `it must follow job ${earlier.id} of its key, which has failed; run ${commands.queueRedrive(EVENTS_QUEUE)}, or erase that job and retry this one`
      await this.#queue.durably.reject(id, consumer, { attempt, detail, token, requeue: false })
    } else {
      // A redrive has put the earlier job behind this one, which therefore goes to the back too.
      const wakeAt = this.#clock.wall() + YIELDED_SECONDS
      await this.#queue.jobs.steps.suspend(claim, JOB_PLACE_MAX, wakeAt)
    }
    return 'ended'
  }

  /** Call it before the job gives up its lane. A repetition completes an interrupted call. */
  async join(holder: LaneHolder): Promise<void> {
    const { claim, lane, values } = holder
    const [last = NO_JOB, before] = await Promise.all([
      this.#get(KEYS.last(lane)),
      this.#get(KEYS.before(claim.id)),
    ])
    const hasJoined = before !== undefined && last !== NO_JOB && last !== before
    if (hasJoined || !(await this.#holds(holder))) return
    await Promise.all([
      this.#put(KEYS.any, 'true'),
      this.#put(KEYS.before(claim.id), last),
      ...values.map((value) => this.#put(KEYS.value(value, claim.id), claim.id)),
    ])
    await this.#put(KEYS.last(lane), claim.id)
  }

  /** Call it when the first job of a list has completed, or can never succeed. */
  async leave({ claim: { id }, values }: LaneHolder): Promise<void> {
    const keys = [KEYS.before(id), ...values.map((value) => KEYS.value(value, id))]
    await Promise.all(keys.map((key) => this.#keys.remove(NAMESPACE, key)))
  }

  /** Returns the keys of the listed events that will start a run with this value. */
  async keysWith(value: string): Promise<Set<string>> {
    const { jobs, operations } = this.#queue.erasure
    const found = new Set<string>()
    for (const { value: id } of await this.#keys.list(NAMESPACE, KEYS.value(value), this.#nowMs)) {
      const [letter] = await operations.lettersOf([id])
      const tags = letter ? tagsIn(letter.message.options.headers) : (await jobs.stored(id))?.tags
      const key = tags?.[MATCH_TAGS.key]
      if (key !== undefined) found.add(key)
    }
    return found
  }

  /** Walks back over the jobs that an operator has cancelled or erased. */
  async #unfinishedFrom(first: string, own: string) {
    const { jobs, operations } = this.#queue.erasure
    const seen = new Set([NO_JOB, own])
    for (let id = first; !seen.has(id); ) {
      seen.add(id)
      const before = await this.#get(KEYS.before(id))
      if (before === undefined) break
      const isDead = (await operations.lettersOf([id])).length > 0
      const state = isDead ? 'failed' : ((await jobs.reports([id]))[0]?.state ?? 'unknown')
      if (state === 'failed' || isOpenJob(state)) return { id, hasFailed: state === 'failed' }
      id = before
    }
    return undefined
  }

  #holds({ claim }: LaneHolder): Promise<boolean> {
    return isInFlight(this.#queue.jobs.steps, claim)
  }

  get #nowMs(): number {
    return Math.floor(1000 * this.#clock.wall())
  }

  #get(key: string): Promise<string | undefined> {
    return this.#keys.get(NAMESPACE, key, this.#nowMs)
  }

  #put(key: string, value: string): Promise<void> {
    return this.#keys.put(NAMESPACE, key, value, this.#nowMs + KEPT_MS)
  }
}
