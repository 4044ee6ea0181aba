/**
 * Gives the workers' history to the detectors, as a node gives them its rows. A new instance first
 * replays the last two days, at the resolution that the history has of them.
 */
import type { Env } from '../../../core/base/index.ts'
import {
  type Finding,
  graded,
  UsualTimes,
  WORK_INTERVAL_SECONDS,
} from '../../../core/telemetry/index.ts'
import {
  FIRST_BYTE,
  PASSIVE_NODE_ID,
  queueOfStep,
  type WorkChange,
  type WorkRow,
  workflowOfQueue,
  workflowQueue,
} from '../../../core/wire/index.ts'
import {
  ACCEPT,
  type Degradation,
  findingsAbout,
  WorkJudge,
} from '../../../observe/diagnosis/index.ts'
import { unpackRows } from '../work/packed-rows.ts'
import { isOfStatement } from '../work/top-rows.ts'
import { floorTo } from '../work/work-history.ts'
import { readPeriods } from '../work/worker-history.ts'
import type { Place } from './about-worker.ts'
import { stateOf, type Worker } from './known-workers.ts'
import type { WorkerSource } from './worker-source.ts'

const REPLAYED_SECONDS = 2 * 86_400
/** A worker stores an interval within this time of its end, unless the database is slow. */
const SAVING_SECONDS = 3
/** The measurements of a busy call are awaited for this long after the end of their interval. */
const AWAITED_SECONDS = 30
/** By default, one run has four attempts of a step, and one message has fewer than this too. */
const LOST_ATTEMPTS_MIN = 6
const LOST_SECONDS_MIN = 30

export class WorkerDegradations {
  readonly usual = new UsualTimes()
  readonly #env: Pick<Env, 'clock' | 'log'>
  readonly #place: Place
  #judge: WorkJudge | undefined
  /** The end of the latest interval that has been judged, in Unix seconds. */
  #judgedUntil = 0
  #found: readonly Degradation[] = []
  readonly #reportedUntil = new Map<string, number>()

  constructor(env: Pick<Env, 'clock' | 'log'>, place: Place) {
    this.#env = env
    this.#place = place
  }

  get hasWork(): boolean {
    return this.#judge?.isIdle === false
  }

  get judgedUntil(): number {
    return this.#judgedUntil
  }

  /** Returns until when the detectors have reported failures of a queue's work, or else 0. */
  reportedUntil(queue: string): number {
    return this.#reportedUntil.get(queue) ?? 0
  }

  /**
   * Judges the intervals that the workers have stored since the last time. Each is judged only
   * once, so it waits for the calls that may still add to it. Two calls must not overlap.
   * @param now A time that the workers' clocks have reached, in Unix seconds.
   */
  async catchUp(
    history: WorkerSource['history'],
    workers: readonly Worker[],
    now: number,
  ): Promise<void> {
    // Until the first new record showed that its clock is ahead, the judge has read too early.
    if (this.#judgedUntil > now + SAVING_SECONDS) [this.#judge, this.#judgedUntil] = [undefined, 0]
    const calls = workers.flatMap((worker) => worker.calls)
    const open = calls.filter((call) => stateOf(call, now) === 'running')
    const storedAt = Math.min(now, ...open.map(({ seen_at }) => seen_at))
    const until = floorTo(storedAt - SAVING_SECONDS, WORK_INTERVAL_SECONDS)
    const isAwaited = (start: number, end: number): boolean =>
      now - end < AWAITED_SECONDS &&
      calls.some(
        ({ seen_at, started_at, tasks }) => tasks > 0 && started_at < end && seen_at >= start,
      )
    const since = Math.max(this.#judgedUntil, floorTo(now - REPLAYED_SECONDS, 3_600))
    if (since >= until) return
    const periods = await readPeriods(this.#env, history, { since, until })
    const changes = workers.flatMap(releasesOf).filter(({ at }) => at >= since)
    for (const { packed, seconds, start } of periods) {
      if (packed === undefined && isAwaited(start, start + seconds)) return
      this.#judgedUntil = start + seconds
      const rows = packed === undefined ? [] : unpackRows(packed).filter(isJudged)
      if (rows.length > 0) this.#judge ??= new WorkJudge(start)
      const judge = this.#judge
      if (judge === undefined) continue
      for (const change of changes)
        if (change.at >= start && change.at < start + seconds) judge.changed(change)
      this.usual.add(rows)
      // A worker is idle between its calls, so absent work does not show that any has stopped.
      this.#found = judge.judge({ start, rows, isComplete: () => false, isOfWorkers: true })
      if (this.#found.some(({ symptom }) => symptom === 'failures')) this.#noteReported()
    }
  }

  #noteReported(): void {
    for (const [finding, { series, symptom }] of this.findings()) {
      const queue = symptom === 'failures' ? queueOf(series) : undefined
      if (queue !== undefined && !finding.minor && graded(finding).severity !== 'info')
        this.#reportedUntil.set(queue, this.#judgedUntil)
    }
  }

  /** Returns the findings, each with the degradation that it reports. */
  findings(): Map<Finding, Degradation> {
    const { clusterId, nodeId = 'worker' } = this.#place
    const found = this.#found.map((one) => withoutLevels(one, this.#judgedUntil))
    const names = { clusterId, nodeId, nodeIdOf: () => undefined, subscribedPatterns: () => [] }
    const all = findingsAbout(found, names)
    if (this.#place.nodeId !== undefined && nodeId !== PASSIVE_NODE_ID) return all
    return new Map([...all].map(([finding, degradation]) => [withSilence(finding), degradation]))
  }

  /** See {@link WorkJudge.accept}. */
  accept(degradation: Degradation): void {
    this.#judge?.accept(degradation)
  }
}

/** Advises a silence instead of an acknowledgement, which only a running node can keep. */
function withSilence(finding: Finding): Finding {
  const command = `mpreg act kind silence ${finding.code} --reason intended --input minutes=${REPLAYED_SECONDS / 60}`
  const advice = `If this is intended, it becomes the usual level within two days. Until then, you can silence all problems of this kind: ${command}`
  return { ...finding, remedy: finding.remedy.replace(ACCEPT, advice) }
}

function queueOf({ kind, name }: Degradation['series']): string | undefined {
  if (kind === 'step') return queueOfStep(name)
  if (kind === 'run') return workflowQueue(name)
  return kind === 'message' ? name : undefined
}

/** These rows repeat others, so a node does not judge them either. */
function isJudged(row: WorkRow): boolean {
  return row.labels.operation !== FIRST_BYTE && !isOfStatement(row)
}

/**
 * A node sees runs and messages pile up behind attempts that fail, but a worker measures no open
 * work. So the attempts themselves count as lost here, once they are more than those of one run.
 */
function withoutLevels(one: Degradation, now: number): Degradation {
  const { affected, overallShare = 0, seenAt, series, since, symptom } = one
  // The time of a run includes its waits for the scheduler, which may be late.
  if (series.kind === 'run' && symptom === 'time') return { ...one, isMinor: true }
  const isAttempt =
    series.operation === 'handle' &&
    (series.kind === 'step' || workflowOfQueue(series.name) === undefined)
  const lastedSeconds = (seenAt.at(-1) ?? since) - since
  if (!isAttempt || symptom !== 'failures' || overallShare < 1) return one
  if (affected < LOST_ATTEMPTS_MIN || lastedSeconds < LOST_SECONDS_MIN) return one
  return { ...one, isStreak: false, harm: { share: 1, count: affected, seconds: now - since } }
}

/** Old deployments may still be called, so only the first call of a release counts. */
function releasesOf({ calls, name }: Worker): WorkChange[] {
  const firsts = [...Map.groupBy(calls, ({ release }) => release).values()].flatMap(
    ([first]) => first ?? [],
  )
  return firsts.flatMap(({ release, started_at: at }, index) => {
    const before = firsts[index - 1]
    if (release === undefined || before === undefined) return []
    const replaced = before.release === undefined ? '' : `, in place of ${before.release}`
    const summary = `${name} started with release ${release}${replaced}`
    return { at, kind: 'release', summary, labels: { node: name, release } }
  })
}
