/** Orders the debounces of one key by their last events, so that the last run has the latest. */
import { JOB_PARTS, numberedPart } from '../../storage/index.ts'
import type { SignalRecord } from '../../wire/index.ts'
import type { JobStore } from '../front/jobs/job-store.ts'
import type { EventMoment, Tally } from './tallies.ts'

export class DebounceOrder {
  #turns = 0
  #latestAt = 0

  /** As with a Lamport clock, the result follows the given moment, even one of another process. */
  momentAfter({ at, turn }: EventMoment): EventMoment {
    this.#turns = Math.max(this.#turns, turn) + 1
    this.#latestAt = Math.max(this.#latestAt, at)
    return { at: this.#latestAt, turn: this.#turns }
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

/** A stored tally may lack the moment of its last event, whose signal then gives the time. */
async function lastMomentOf(jobs: JobStore, { count, id, last }: Tally): Promise<EventMoment> {
  if (last?.count === count) return last
  const [signal] = await jobs.parts(id, numberedPart(JOB_PARTS.signal, Math.max(0, count - 1)), '')
  return { at: signal ? (JSON.parse(signal.value) as SignalRecord).at : 0, turn: 0 }
}

function compare(a: EventMoment, b: EventMoment): number {
  return a.at - b.at || a.turn - b.turn
}
