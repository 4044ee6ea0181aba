/**
 * Judges the workers that have only the database, from their calls, measurements and queues.
 *
 *     const judge = new WorkerJudge(env, { clusterId })
 *     book.update(await judge.refresh(workerSourceOf(storage)))
 *
 * It needs no node, holds no connection or timer, and writes nothing. A new instance catches up
 * from what is stored, and a kept one reads only what is new.
 */
import type { Env } from '../../../core/base/index.ts'
import { readIntact } from '../../../core/storage/index.ts'
import { type Finding, graded, RECENT_SECONDS } from '../../../core/telemetry/index.ts'
import type { WorkerCallRow, WorkerRow } from '../../../core/wire/index.ts'
import type { BucketStore } from '../evidence/bucket-store.ts'
import type { Place } from './about-worker.ts'
import { CALLS_KEPT_SECONDS, type CallRecord, callIn, taskText } from './call-record.ts'
import { findKilledCalls } from './killed-calls.ts'
import { KnownWorkers, secondsOf, stateOf, type Worker } from './known-workers.ts'
import { findQueueFaults } from './queue-faults.ts'
import { rhythmOf } from './rhythm.ts'
import { findStoppedScheduler, questionAbout } from './stopped-scheduler.ts'
import { WorkerDegradations } from './worker-degradations.ts'
import type { WorkerSource } from './worker-source.ts'
import { WorkerTraces } from './worker-traces.ts'
import { WorkersClock } from './workers-clock.ts'

/** An acknowledgement can be taken back for this long before its level is accepted. */
const ACCEPT_AFTER_SECONDS = 30
const WORKERS_MAX = 50
const SHOWN_CALLS = 30

export class WorkerJudge {
  readonly #env: Pick<Env, 'clock' | 'log'>
  readonly #place: Place
  readonly #clock = new WorkersClock()
  readonly #known = new KnownWorkers()
  readonly #degradations: WorkerDegradations
  readonly #traces: WorkerTraces
  #workers: readonly Worker[] = []
  #rows: WorkerRow[] = []
  /** It never rejects. */
  #refreshed: Promise<unknown> = Promise.resolve()

  constructor(env: Pick<Env, 'clock' | 'log'>, place: Place) {
    this.#env = env
    this.#place = place
    this.#degradations = new WorkerDegradations(env, place)
    this.#traces = new WorkerTraces(env.clock, this.#degradations.usual)
  }

  /** The workers as of the latest {@link refresh}. The one that was called last comes first. */
  get workers(): WorkerRow[] {
    return this.#rows
  }

  /**
   * Returns when the scheduler has last called a worker, in Unix seconds. Without any queue, the
   * name alone identifies it.
   */
  scheduledAt({ name, queues }: Pick<Worker, 'name' | 'queues'>): number | undefined {
    const isOwn = ({ latest }: Worker) =>
      latest.name === name &&
      (queues.length === 0 || latest.queues.some((one) => queues.includes(one)))
    return this.#workers.find(isOwn)?.calls.findLast(({ is_scheduled }) => is_scheduled)?.started_at
  }

  /** Whether no worker has left a call or a measurement. */
  get isIdle(): boolean {
    return this.#workers.length === 0 && !this.#degradations.hasWork
  }

  /** Reads what is new, and resolves with all current findings. Rejects with `StorageError`. */
  refresh(source: WorkerSource): Promise<readonly Finding[]> {
    const findings = this.#refreshed.then(() => this.#judge(source))
    this.#refreshed = findings.catch(() => {})
    return findings
  }

  /**
   * Takes the level of each acknowledged slowdown as the usual one.
   * @param marked Returns a finding with the acknowledgement of its problem.
   */
  acceptAcknowledged(marked: (finding: Finding) => Finding): void {
    const now = this.#env.clock.wall()
    for (const [finding, degradation] of this.#degradations.findings()) {
      const { at = now, until } = marked(finding).acknowledged ?? {}
      if (until === undefined && now - at >= ACCEPT_AFTER_SECONDS)
        this.#degradations.accept(degradation)
    }
  }

  /** A caller that may write must call this, or newer traces displace those that are named. */
  storeTraceCopies(store: BucketStore): Promise<void> {
    return this.#traces.storeCopies(store)
  }

  async #judge(source: WorkerSource): Promise<Finding[]> {
    const readAt = this.#env.clock.wall()
    const calls = await this.#newCalls(source, readAt)
    this.#clock.observe(calls, readAt)
    const now = this.#clock.likely(readAt)
    this.#known.add(calls, now)
    this.#workers = this.#known.list().slice(0, WORKERS_MAX)
    await this.#degradations.catchUp(source.history, this.#workers, this.#clock.reached(readAt))
    const ofCalls = new Map<Worker, Finding[]>()
    for (const worker of this.#workers)
      ofCalls.set(worker, await this.#judgeCalls(worker, source, now))
    this.#rows = [...ofCalls].map(([worker, found]) => rowOf(worker, found, now))
    const measured = await this.#traces.attach([...this.#degradations.findings().keys()], source)
    const log = this.#env.log.scope('queue')
    // The database counts ages from the time of its statement, so the reads above must not count.
    const latest = this.#clock.likely(this.#env.clock.wall())
    const place = this.#place
    const judgement = { detectors: this.#degradations, log, now: latest, place, source }
    const ofQueues = await findQueueFaults(this.#workers, judgement)
    return [...[...ofCalls.values()].flat(), ...measured, ...ofQueues].map(graded)
  }

  async #judgeCalls(worker: Worker, source: WorkerSource, now: number): Promise<Finding[]> {
    const question = questionAbout(worker, now)
    const unclaimed = question && (await source.unclaimedWork(question))
    const stopped = unclaimed && findStoppedScheduler(worker, unclaimed, now, this.#place)
    // The last calls before a long silence say nothing about the present.
    const isPast = question !== undefined && now - worker.latest.seen_at > RECENT_SECONDS
    const killed =
      worker.queues.length > 0 && !isPast ? findKilledCalls(worker, now, this.#place) : undefined
    return [stopped, killed].filter((one) => one !== undefined)
  }

  async #newCalls({ calls }: WorkerSource, now: number): Promise<CallRecord[]> {
    const log = this.#env.log.scope('core.persistence')
    const since = Math.min(now, this.#clock.readUntil ?? now - CALLS_KEPT_SECONDS)
    const texts = await calls.expiringAfter(1000 * (since + CALLS_KEPT_SECONDS))
    return texts.flatMap(
      (text) => readIntact(log, 'the record of a call', () => callIn(text)) ?? [],
    )
  }
}

function rowOf({ calls, latest, name }: Worker, found: readonly Finding[], now: number): WorkerRow {
  const { lastCall, periodSeconds = null } = rhythmOf(calls)
  return {
    name,
    release: latest.release ?? null,
    queues: latest.queues,
    scheduled_at: lastCall.is_scheduled ? lastCall.started_at : null,
    period_seconds: periodSeconds,
    next_due_at: calls.findLast(({ end }) => end && !end.has_failed)?.end?.next_due_at ?? null,
    ...(found.length > 0 && { fault_codes: found.map(({ code }) => code) }),
    calls: calls
      .slice(-SHOWN_CALLS)
      .reverse()
      .map((call) => callRowOf(call, now)),
  }
}

function callRowOf(call: CallRecord, now: number): WorkerCallRow {
  const { for_ms = null, is_scheduled, running, started_at, tasks } = call
  const task = running.find(({ step }) => step !== undefined) ?? running[0]
  return {
    ...{ started_at, seconds: secondsOf(call), state: stateOf(call, now) },
    ...{ is_scheduled, for_ms, tasks },
    ...(task && { doing: taskText(task) }),
  }
}
