/** The latest calls of `work`, and the workers that they belong to. */
import type { WorkerCallRow } from '../../../core/wire/index.ts'
import {
  CALL_LIMITS,
  CALLS_KEPT_SECONDS,
  type CallRecord,
  laneOf,
  signPauseSeconds,
} from './call-record.ts'

/** The calls with one name that have queues in common. Two applications may use the same name. */
export interface Worker {
  readonly name: string
  /** The queues that its latest call has served, and that no other worker has served since. */
  readonly queues: readonly string[]
  /** Every worker dispatches the events, so they count for the one that was called last. */
  readonly ownsEvents: boolean
  /** The oldest comes first. */
  readonly calls: readonly CallRecord[]
  /** The call with the latest sign of life. */
  readonly latest: CallRecord
}

/** A step may block its process for a while, and the database may be slow. */
const SILENCE_SECONDS = 20
/** A call that is alive returns within `forMs`, and needs at most this long to store its end. */
const LATE_SECONDS = 3

export class KnownWorkers {
  #calls = new Map<string, CallRecord>()

  add(calls: readonly CallRecord[], now: number): void {
    const all = new Map([...this.#calls, ...calls.map((call) => [call.id, call] as const)])
    const latestFirst = [...all.values()]
      .filter(({ seen_at }) => Math.abs(now - seen_at) < CALLS_KEPT_SECONDS)
      .sort((a, b) => b.seen_at - a.seen_at)
    const kept = [...Map.groupBy(latestFirst, laneOf).values()]
      .flatMap((lane) => lane.slice(0, CALL_LIMITS.perLane).map((call, place) => ({ call, place })))
      .sort((a, b) => a.place - b.place)
      .slice(0, CALL_LIMITS.total)
    this.#calls = new Map(kept.map(({ call }) => [call.id, call]))
  }

  /** The worker that was called last comes first. */
  list(): Worker[] {
    const workers: (Worker & { calls: CallRecord[] })[] = []
    const taken = new Set<string>()
    for (const call of [...this.#calls.values()].sort((a, b) => b.seen_at - a.seen_at)) {
      const { name } = call
      const known = workers.find(
        (one) =>
          one.name === name && call.queues.some((queue) => one.latest.queues.includes(queue)),
      )
      if (known !== undefined) {
        known.calls.push(call)
        continue
      }
      const queues = call.queues.filter((queue) => !taken.has(queue))
      workers.push({ name, queues, ownsEvents: workers.length === 0, calls: [call], latest: call })
      for (const queue of queues) taken.add(queue)
    }
    for (const { calls } of workers) calls.sort((a, b) => a.started_at - b.started_at)
    return workers
  }
}

export function stateOf(call: CallRecord, now: number): WorkerCallRow['state'] {
  const { end, for_ms: forMs = Number.POSITIVE_INFINITY, seen_at, started_at } = call
  if (end !== undefined) return end.has_failed ? 'failed' : 'returned'
  const isOverdue = now > started_at + forMs / 1000 + LATE_SECONDS
  const missedSeconds = now - seen_at - signPauseSeconds(secondsOf(call))
  return missedSeconds > (isOverdue ? LATE_SECONDS : SILENCE_SECONDS) ? 'killed' : 'running'
}

export function secondsOf({ seen_at, started_at }: CallRecord): number {
  return Math.max(0, seen_at - started_at)
}
