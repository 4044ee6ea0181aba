/**
 * Delivers the events that find their runs by `match`. Those runs have different keys, and only the
 * job that holds a key's lane may change them. So the job of a match only finds the keys, and adds
 * a *copy* of itself to each of their lanes. It waits for no lane, and no lane waits for another.
 *
 * A copy stands behind the earlier events of its key, so it cannot overtake the start of its run.
 * It may stand behind later ones too. Each job of a lane therefore begins by applying the copies
 * of the matches that were stored before it.
 *
 * A match is *late* if later events have passed it, because it has failed. Its copies then wait for
 * their own turns, and tell the earlier runs from the later ones by their stamps.
 */
import { backoffMs, type Env, pause } from '../../../core/base/index.ts'
import { parseJson } from '../../../core/wire/index.ts'
import {
  EVENT_KEY_TAG,
  type EventEffect,
  type EventOutcome,
  isOpenJob,
  JOB_RETRY_HEADER,
  type JobState,
  NO_MATCHING_RUN,
  type Tags,
} from '../../wire/index.ts'
import { isInFlight, type StepClaim } from '../front/jobs/step-store.ts'
import type { UnsettledMessage } from '../front/message-operations.ts'
import { listJobs } from '../jobs/job-inspection.ts'
import type { WaitingEvent } from './bursts.ts'
import {
  type DeliveryAttempt,
  type DeliveryParts,
  type DeliveryPlan,
  LOST,
  reachAll,
} from './event-delivery.ts'
import {
  type Delivery,
  type EventJob,
  type EventPayload,
  isDebounce,
  laneOf,
  matchJob,
  noEffect,
  shortDigest,
} from './event-jobs.ts'
import { classOf } from './event-retries.ts'
import type { FailedLanes } from './failed-lanes.ts'
import { inFlow } from './flows.ts'
import { isMeantFor, MATCH_TAGS, valuesIn, valueTag } from './match-tags.ts'
import { matchTargets } from './match-targets.ts'
import { storeEvents } from './store-events.ts'
import { type DeliveredEvent, UndeliverableEventError } from './triggered-runs.ts'

export interface MatchesDeps extends Pick<DeliveryParts, 'collectors' | 'queue' | 'runs'> {
  readonly env: Env
  readonly lanes: FailedLanes
}

/** Says when an event was stored. The stamp decides between equal orders, as after a merge. */
interface Position {
  readonly order: number
  readonly stamp: string
}

type Turn = Pick<DeliveryAttempt, 'claim'>

const PARTS = {
  keys: 'match/keys',
  plan: 'match/plan',
  effects: 'match/effects',
  late: 'match/late',
}
const COLLECTORS_MAX = 500
const COPIES_AT_ONCE = 100
/** Further keys get the event too, but its result does not list them. */
const REPORTED_KEYS_MAX = 1_000
const POLLS = { initialMs: 5, maxMs: 250 }
const TRIES = 10

export class Matches {
  readonly #deps: MatchesDeps

  constructor(deps: MatchesDeps) {
    this.#deps = deps
  }

  /** Handles the job of a match, or of one of its copies, which has these tags. */
  async deliver(attempt: DeliveryAttempt, tags: Tags = {}): Promise<EventOutcome> {
    const { claim } = attempt
    const event = {
      ...attempt.event,
      isLate: attempt.event.isLate || (await this.#isLate(claim.id)),
    }
    if (event.key === undefined) return this.#spread({ ...attempt, event })
    // The matches of one value add their copies in order, so only another value can be overtaken.
    const others = (await this.#valuesOfLane(event)).filter((value) => value !== event.seeks)
    if (others.length > 0 && !event.isLate)
      await this.#applyBefore(positionOf({ tags, order: 0 }), event, others, claim)
    return { event: event.origin, effects: await this.#apply(claim.id, event, claim) }
  }

  /** Call it before an event with a key takes effect. */
  async catchUp(event: Delivery, { claim }: Turn): Promise<void> {
    const { cancels, signals, stamp, values = [] } = event
    if (stamp === undefined) return
    const position = await this.#positionOf(claim.id, stamp)
    // A mere start does not touch the other runs of its key, and so need not look at them.
    if (!cancels && !signals && (await this.#isClearUntil(position, event, values))) return
    const all = [...values, ...(await this.#valuesOfLane(event))]
    await this.#applyBefore(position, event, all, claim)
  }

  /** Call it before a collector with these tags starts its run. */
  async catchUpCollector(
    { delivery }: EventPayload,
    tags: Tags | undefined,
    turn: Turn,
  ): Promise<void> {
    const [key, values] = [tags?.[MATCH_TAGS.key], valuesIn(tags)]
    if (delivery === undefined || values.length === 0) return
    const lane = { ...delivery, key, stamp: '' }
    // A debounce may start the runs of its key's older debounces too.
    if (isDebounce(turn.claim.id)) {
      const query = { tags: { [EVENT_KEY_TAG]: laneOf(lane) }, open: true, limit: COLLECTORS_MAX }
      const { jobs } = await listJobs(this.#deps.queue.jobs, query)
      values.push(...jobs.flatMap((one) => valuesIn(one.tags)))
    }
    await this.catchUp({ ...lane, values }, turn)
  }

  /** Returns how many of a burst's first events can be collected without overtaking a match. */
  async countClear(waiting: readonly WaitingEvent[]): Promise<number> {
    const { operations } = this.#deps.queue
    for (let count = waiting.length; count > 0; count >>= 1) {
      // An event has no stamp if its workflow had no `match` when it was sent.
      const last = waiting.slice(0, count).findLast((one) => one.event.stamp !== undefined)
      if (last === undefined) return count
      const { event, message } = last
      const { stamp = '' } = event
      const values = waiting.slice(0, count).flatMap((one) => one.event.values ?? [])
      const order = await operations.orderOf(message.message_id)
      if (order !== undefined && (await this.#isClearUntil({ order, stamp }, event, values)))
        return count
    }
    return 0
  }

  async #spread({ claim, event }: DeliveryAttempt): Promise<EventOutcome> {
    const { queue } = this.#deps
    const { origin, seeks = '', stamp = '', workflow } = event
    const order = event.isLate
      ? Number.POSITIVE_INFINITY
      : (await this.#positionOf(claim.id, stamp)).order
    // An event becomes a collector or a run before it is settled, so one of the lists has it.
    const waiting = await queue.operations.unsettled(valueTag('event', seeks))
    const failed = await this.#deps.lanes.keysWith(seeks)
    const targets = await matchTargets(this.#deps, workflow, valueTag('run', seeks))
    const found = new Set([
      ...waiting.flatMap((one) => (one.order <= order && one.tags[MATCH_TAGS.key]) || []),
      ...failed,
      ...targets.map(({ key }) => key),
    ])
    // A failed start has lost its place in the queue, so only the stamps say which came first.
    const copyFor = (key: string): EventJob =>
      failed.has(key)
        ? copyOf({ ...event, isLate: true }, key, Number.POSITIVE_INFINITY)
        : copyOf(event, key, order)
    // The copies of an earlier attempt may have ended their runs already.
    const reported = await this.#once(claim.id, PARTS.keys, claim, async () =>
      [...found].slice(0, REPORTED_KEYS_MAX),
    )
    const keys = [...new Set([...reported, ...found])]
    for (let at = 0; at < keys.length; at += COPIES_AT_ONCE) {
      await this.#demand(claim)
      const copies = keys.slice(at, at + COPIES_AT_ONCE).map(copyFor)
      await storeEvents(
        queue,
        copies.map((job) => ({ jobs: [inFlow(job, 'copy')], isUnique: false })),
      )
    }
    const effects = keys.length === 0 ? [noEffect(workflow, NO_MATCHING_RUN)] : []
    const others = keys.slice(0, REPORTED_KEYS_MAX).map((key) => idOfCopy(event, key))
    return { event: origin, effects, others }
  }

  async #applyBefore(
    position: Position,
    lane: Delivery,
    values: readonly string[],
    claim: StepClaim,
  ): Promise<void> {
    const { random, timers } = this.#deps.env
    for (let tries = 1; await this.#isSought(values, position); tries++) {
      if (tries > TRIES)
        throw new Error('an earlier event that matches this run has yet to find it')
      await pause(timers, backoffMs(POLLS, tries, random.next()))
    }
    for (const id of await this.#copiesBefore(position, lane)) {
      const event = await this.#eventOf(id)
      if (event === undefined || (await this.#isLate(id))) continue
      await this.#apply(id, event, claim).catch((error: unknown) => {
        // A copy that can never succeed fails in its own turn, and must not fail a later event.
        if (!isFinal(error)) throw error
        return this.#markLate(id, claim)
      })
    }
  }

  /** A match adds its copies before it is settled, so the reads must be in this order. */
  async #isClearUntil(
    position: Position,
    lane: Delivery,
    values: readonly string[],
  ): Promise<boolean> {
    if (await this.#isSought(values, position)) return false
    return (await this.#copiesBefore(position, lane)).length === 0
  }

  /** Returns whether an earlier match for one of these values has yet to add its copies. */
  async #isSought(values: readonly string[], position: Position): Promise<boolean> {
    const { operations } = this.#deps.queue
    for (const value of new Set(values)) {
      const [oldest] = await operations.unsettled({ [MATCH_TAGS.seeks]: value }, 1)
      if (oldest !== undefined && compare(positionOf(oldest), position) < 0) return true
    }
    return false
  }

  /** Returns the ids of a lane's earlier copies that have not been applied, oldest first. */
  async #copiesBefore(position: Position, lane: Delivery): Promise<string[]> {
    const copies = await this.#deps.queue.operations.unsettled({ [MATCH_TAGS.lane]: laneOf(lane) })
    const earlier = copies.filter((one) => compare(positionOf(one), position) < 0)
    const due: UnsettledMessage[] = []
    // The copies of one value are applied in order, so the search ends at the latest that was.
    for (const same of Map.groupBy(earlier, ({ tags }) => tags[MATCH_TAGS.value]).values())
      for (const one of same.reverse()) {
        if ((await this.#part(one.id, PARTS.effects)) !== undefined) break
        due.push(one)
      }
    return due.sort((a, b) => compare(positionOf(a), positionOf(b))).map(({ id }) => id)
  }

  /** @param claim The delivery that holds the lane of the copy. */
  #apply(id: string, event: DeliveredEvent, claim: StepClaim): Promise<EventEffect[]> {
    return this.#once(id, PARTS.effects, claim, async () => {
      const find = (): Promise<DeliveryPlan> => this.#planOf(event, claim)
      // An id in the stored plan of a late copy may belong to another run by now.
      const plan = await (event.isLate ? find() : this.#once(id, PARTS.plan, claim, find))
      const effects = await reachAll(this.#deps, { claim, event }, plan)
      return effects.length > 0 ? effects : [noEffect(event.workflow, NO_MATCHING_RUN)]
    })
  }

  async #planOf(event: DeliveredEvent, claim: StepClaim): Promise<DeliveryPlan> {
    const deps = this.#deps
    const { isLate, seeks = '', workflow } = event
    // Looking at the collectors can start a run, so it comes first.
    const open = await deps.collectors.open(event)
    const runs = await deps.runs.open(event)
    const tags = { ...valueTag('run', seeks), [EVENT_KEY_TAG]: laneOf(event) }
    const targets = new Set((await matchTargets(deps, workflow, tags)).map(({ id }) => id))
    const collectors: string[] = []
    for (const { id } of open.filter((one) => targets.has(one.id)))
      if (!isLate || isMeantFor(event, await deps.collectors.tagsOf(id))) collectors.push(id)
    // Once this delivery has ended, the lists may have the runs of later events.
    await this.#demand(claim)
    return { collectors, runs: runs.filter((id) => targets.has(id)) }
  }

  /**
   * A retry leaves a header, and a redrive restarts the count of attempts. A job logs only its
   * latest attempts, so the answer is stored.
   */
  async #isLate(id: string): Promise<boolean> {
    const [job, mark] = await Promise.all([
      this.#deps.queue.jobs.stored(id),
      this.#part(id, PARTS.late),
    ])
    if (mark !== undefined || job?.message?.options.headers?.[JOB_RETRY_HEADER]) return true
    if (job === undefined || job.attemptLog.length <= job.attempts) return false
    await this.#markLate(id)
    return true
  }

  #markLate(id: string, claim?: StepClaim): Promise<void> {
    return this.#deps.queue.jobs.addParts([{ id, name: PARTS.late, value: 'true' }], claim)
  }

  /** Returns undefined if the copy has been cancelled or erased. */
  async #eventOf(id: string): Promise<DeliveredEvent | undefined> {
    const { encryption, jobs } = this.#deps.queue
    const job = await jobs.stored(id)
    if (job?.message === undefined || !isOpenJob(job.state as JobState)) return undefined
    const payload = parseJson(job.message.payload) as EventPayload | string
    if (typeof payload === 'string') throw encryption.cipher.explain(payload)
    return payload.match as DeliveredEvent
  }

  async #valuesOfLane(lane: Delivery): Promise<string[]> {
    const all = await matchTargets(this.#deps, lane.workflow, { [EVENT_KEY_TAG]: laneOf(lane) })
    return all.flatMap(({ values }) => values)
  }

  async #positionOf(id: string, stamp: string): Promise<Position> {
    const order = await this.#deps.queue.operations.orderOf(id)
    if (order === undefined) throw new Error(LOST)
    return { order, stamp }
  }

  async #demand(claim: StepClaim): Promise<void> {
    if (!(await isInFlight(this.#deps.queue.jobs.steps, claim))) throw new Error(LOST)
  }

  /** Keeps a result as a part of a job, for later attempts. Only a delivery in flight can. */
  async #once<T>(
    id: string,
    name: string,
    claim: StepClaim,
    compute: () => Promise<T>,
  ): Promise<T> {
    const stored = await this.#part(id, name)
    if (stored !== undefined) return JSON.parse(stored) as T
    const value = JSON.stringify(await compute())
    await this.#deps.queue.jobs.addParts([{ id, name, value }], claim)
    // A refused write reports nothing, and no delivery may act on a result that was not kept.
    const kept = await this.#part(id, name)
    if (kept === undefined) throw new Error(LOST)
    return JSON.parse(kept) as T
  }

  async #part(id: string, name: string): Promise<string | undefined> {
    return (await this.#deps.queue.jobs.parts(id, name, ''))[0]?.value
  }
}

/** A copy has the whole event in its payload, so that another job can apply it. */
function copyOf(event: DeliveredEvent, key: string, order: number): EventJob {
  const copy = { ...event, key }
  const tags = {
    ...event.tags,
    [MATCH_TAGS.lane]: laneOf(copy),
    [MATCH_TAGS.order]: `${order}`,
    [MATCH_TAGS.value]: `${event.seeks}`,
  }
  return matchJob(idOfCopy(event, key), copy, { headers: event.headers, tags })
}

function idOfCopy({ stamp, workflow }: Delivery, key: string): string {
  return shortDigest([stamp, workflow, key])
}

function positionOf({ order, tags }: Omit<UnsettledMessage, 'id'>): Position {
  return { order: Number(tags[MATCH_TAGS.order] ?? order), stamp: tags[MATCH_TAGS.stamp] ?? '' }
}

function compare(a: Position, b: Position): number {
  return a.order - b.order || Number(a.stamp > b.stamp) - Number(a.stamp < b.stamp)
}

function isFinal(error: unknown): boolean {
  return error instanceof UndeliverableEventError || classOf(error) === 'JobArgumentError'
}
