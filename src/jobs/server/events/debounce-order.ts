/** Orders the debounces of one key by their last events, so that the last run has the latest. */
import type { Env } from '../../../core/base/index.ts'
import { logOncePer } from '../../../core/telemetry/index.ts'
import { JOB_PARTS, numberedPart } from '../../storage/index.ts'
import type { SignalRecord } from '../../wire/index.ts'
import type { JobStore } from '../front/jobs/job-store.ts'
import { laneOf } from './event-jobs.ts'
import type { EventMoment, Tally } from './tallies.ts'
import type { DeliveredEvent } from './triggered-runs.ts'

const LANES_MAX = 10_000
const WARNING_INTERVAL_MS = 3_600_000

export class DebounceOrder {
  /** Whether a debounce ends early when a later one is due. Otherwise a wrong order is logged. */
  readonly isEnforced: boolean
  readonly #env: Env
  readonly #warnings: ReturnType<typeof logOncePer>
  /** The event of the run that this process has started last in each lane. */
  readonly #started = new Map<string, EventMoment>()
  #turns = 0
  #latestAt = 0

  constructor(env: Env, { ordersDebounces }: { readonly ordersDebounces: boolean }) {
    this.isEnforced = ordersDebounces
    this.#env = env
    this.#warnings = logOncePer({ clock: env.clock, intervalMs: WARNING_INTERVAL_MS })
  }

  /** As with a Lamport clock, the result follows the given moment, even one of another process. */
  momentAfter({ at, turn }: EventMoment): EventMoment {
    this.#turns = Math.max(this.#turns, turn) + 1
    this.#latestAt = Math.max(this.#latestAt, at)
    return { at: this.#latestAt, turn: this.#turns }
  }

  noteStarted(event: DeliveredEvent, { count, last }: Tally): void {
    if (this.isEnforced || last?.count !== count) return
    const [lane, started] = [laneOf(event), this.#started]
    const before = started.get(lane)
    started.delete(lane)
    started.set(lane, last)
    if (started.size > LANES_MAX) started.delete(started.keys().next().value as string)
    if (before === undefined || compare(before, last) <= 0) return
    const text = `workflow '${event.workflow}' has started a run with an older event than the previous run of the same key, because their names, tags or debounce options differ. Set defaults: '0.8' to start such runs in order`
    this.#warnings.log(event.workflow, (more) => this.#env.log.scope('queue').warn(text + more))
  }
}

/** Returns the collectors whose last event came before that of `own`, oldest first. */
export async function olderThan(
  jobs: JobStore,
  own: Tally,
  others: readonly Tally[],
): Promise<Tally[]> {
  const end = await lastMomentOf(jobs, own)
  const timed = await Promise.all(
    others.map(async (tally) => ({ tally, moment: await lastMomentOf(jobs, tally) })),
  )
  return timed
    .filter(({ moment }) => compare(moment, end) < 0)
    .sort((a, b) => compare(a.moment, b.moment))
    .map(({ tally }) => tally)
}

/** Returns the latest among `now` and the last events of these collectors. */
export async function latestMoment(
  jobs: JobStore,
  now: EventMoment,
  tallies: readonly Tally[],
): Promise<EventMoment> {
  const moments = await Promise.all(tallies.map((tally) => lastMomentOf(jobs, tally)))
  return moments.reduce((a, b) => (compare(a, b) < 0 ? b : a), now)
}

/** If release 0.7.0 has collected the last event, only its signal has a time. */
async function lastMomentOf(jobs: JobStore, { count, id, last }: Tally): Promise<EventMoment> {
  if (last?.count === count) return last
  const [signal] = await jobs.parts(id, numberedPart(JOB_PARTS.signal, Math.max(0, count - 1)), '')
  return { at: signal ? (JSON.parse(signal.value) as SignalRecord).at : 0, turn: 0 }
}

function compare(a: EventMoment, b: EventMoment): number {
  return a.at - b.at || a.turn - b.turn
}
