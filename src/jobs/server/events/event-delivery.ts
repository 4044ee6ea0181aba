/**
 * Gives one event its effects on one workflow. If those depend on which runs are open, the choice
 * is first stored as a step of the event's job. Only the attempt that is in flight can store it,
 * and every later attempt follows it. So neither a crash nor a frozen process repeats an effect.
 */
import { mapConcurrently } from '../../../core/base/index.ts'
import { type EventEffect, JOB_PLACE_MAX, type StepRecord } from '../../wire/index.ts'
import { isInFlight, type StepClaim } from '../front/jobs/step-store.ts'
import { Burst, type BurstParts } from './bursts.ts'
import { idOfEvent, noEffect } from './event-jobs.ts'
import { roomIn, type Tally } from './tallies.ts'
import { type DeliveredEvent, UndeliverableEventError } from './triggered-runs.ts'

export type DeliveryParts = BurstParts

export interface DeliveryAttempt {
  readonly event: DeliveredEvent
  readonly claim: StepClaim
  /** Unix seconds. */
  readonly sentAt: number
  /** Set if the events behind it may be out of order, so that no burst may collect them. */
  readonly isAlone?: boolean
}

export interface DeliveryPlan {
  /** The runs and collectors that the event signals or cancels. */
  readonly runs: readonly string[]
  readonly collectors: readonly string[]
  /** The collector that takes the event as input. */
  readonly place?: Tally | undefined
}

/** A key can have thousands of failed runs, each of which keeps the event for its retry. */
const CALLS_AT_ONCE = 500

export const LOST = 'the delivery of the event has timed out, or its job was cancelled'

export async function deliverEvent(
  parts: DeliveryParts,
  attempt: DeliveryAttempt,
): Promise<EventEffect[]> {
  const { runs } = parts
  const { event } = attempt
  const { signals, starts, workflow } = event
  // A stored job may have the trigger's mark for `match`, but no data. See `matchedFieldOf`.
  if ((signals ?? event.cancels) === false)
    throw new UndeliverableEventError(
      `event '${event.origin.name}' was stored without the data for the match of workflow '${workflow}'; send it again with another id`,
    )
  const plan = await planOf(parts, attempt)
  const effects = await reachAll(parts, attempt, plan)
  if (plan.place !== undefined) effects.push(await collect(parts, attempt, plan.place))
  else if (starts && !signals) effects.push(await runs.start(event, idOfEvent(event.origin)))
  return effects.length > 0 ? effects : [noEffect(workflow, 'no run of its key is open')]
}

/** Signals or cancels the runs and collectors of a plan. */
export async function reachAll(
  parts: Pick<DeliveryParts, 'collectors' | 'runs'>,
  attempt: Omit<DeliveryAttempt, 'sentAt'>,
  plan: DeliveryPlan,
): Promise<EventEffect[]> {
  const { claim, event } = attempt
  if (!event.cancels) return event.signals ? signalAll(parts, attempt, plan) : []
  const planned = new Set(plan.runs)
  return all([
    ...plan.runs.map((id) => () => parts.runs.cancel(event, id, claim, planned)),
    ...plan.collectors.map((id) => () => parts.collectors.discard(event, id)),
  ])
}

async function signalAll(
  { collectors, runs }: Pick<DeliveryParts, 'collectors' | 'runs'>,
  { claim, event }: Omit<DeliveryAttempt, 'sentAt'>,
  plan: DeliveryPlan,
): Promise<EventEffect[]> {
  const { starts, workflow } = event
  const keep = async (runId: string): Promise<EventEffect[]> =>
    (await collectors.keep(event, runId))
      ? [{ workflow, effect: 'collected', runId }]
      : runs.signal(event, runId)
  const effects = await all([
    ...plan.runs.map((id) => () => runs.signal(event, id, claim)),
    ...plan.collectors.map((id) => () => keep(id)),
  ])
  return starts && effects.length === 0 ? [await runs.startOrSignal(event)] : effects
}

/** The planned collector has ended if an operator has cancelled it, or has retried this job. */
async function collect(
  parts: DeliveryParts,
  attempt: DeliveryAttempt,
  planned: Tally,
): Promise<EventEffect> {
  const { collectors, queue, retries } = parts
  const { claim, event } = attempt
  const { workflow } = event
  let place = planned
  if (!(await collectors.add(event, place))) {
    if (!(await isInFlight(queue.jobs.steps, claim))) throw new Error(LOST)
    place = await collectors.ownPlaceFor(event, claim.id)
    if (!(await collectors.add(event, place)))
      return noEffect(workflow, 'its debounce or batch was cancelled or erased')
  }
  await fillAndStart(parts, attempt, place).catch(async (error: unknown) => {
    // The collector has the event, and will start its run by itself.
    if (!(await retries.mustMakeRoom(queue, event, error))) throw error
  })
  return { workflow, effect: 'collected', runId: place.id }
}

/** Collects the events that wait behind this one, and starts the run of a full collector. */
async function fillAndStart(
  parts: DeliveryParts,
  { claim, event, isAlone }: DeliveryAttempt,
  place: Tally,
): Promise<void> {
  const { collectors } = parts
  if (roomIn(place, event) <= 0) return collectors.finish(place.id)
  // The burst of an earlier attempt may have sealed a collector, which `open` finishes.
  if (claim.attempt > 1 || isAlone) return void (await collectors.open(event))
  const full = await new Burst(parts, claim).collect(event, place)
  if (full !== undefined) await collectors.finish(full)
}

async function planOf(
  parts: DeliveryParts,
  { claim, event, sentAt }: DeliveryAttempt,
): Promise<DeliveryPlan> {
  const { cancels, signals, starts } = event
  const collects = (starts?.batch ?? starts?.debounce) !== undefined
  if (!signals && !cancels && !collects) return { runs: [], collectors: [] }
  const { steps } = parts.queue.jobs
  const stored = async (): Promise<DeliveryPlan | undefined> => {
    const [list = '[]'] = (await steps.history(claim.id, 0, JOB_PLACE_MAX)).steps
    return (JSON.parse(list) as StepRecord[])[0]?.result as DeliveryPlan | undefined
  }
  const earlier = claim.attempt > 1 ? await stored() : undefined
  if (earlier !== undefined) return earlier
  // Looking at the collectors can start a run, so it comes first.
  const place = collects ? await parts.collectors.placeFor(event, claim.id) : undefined
  const collectors = collects ? [] : (await parts.collectors.open(event)).map(({ id }) => id)
  const result = { place, collectors, runs: signals || cancels ? await parts.runs.open(event) : [] }
  const record: StepRecord = {
    name: 'find runs',
    kind: 'step',
    state: 'completed',
    after: 0,
    started_at: sentAt,
    at: sentAt,
    result,
  }
  const plan = (await steps.append(claim, 0, JSON.stringify([record]))) ? result : await stored()
  if (plan === undefined) throw new Error(LOST)
  return plan
}

/** No call may still be under way when the next attempt, or the next event of the lane, begins. */
async function all(calls: readonly (() => Promise<EventEffect[]>)[]): Promise<EventEffect[]> {
  const errors: unknown[] = []
  const effects = await mapConcurrently(calls, CALLS_AT_ONCE, (call) =>
    call().catch((error: unknown): EventEffect[] => {
      errors.push(error)
      return []
    }),
  )
  if (errors.length > 0) throw errors[0]
  return effects.flat()
}
