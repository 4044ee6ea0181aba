/**
 * Deletes the failed runs that the job table has spared. The queue must decide that itself, because
 * it alone knows which of them have a dead letter, or are being retried.
 */
import {
  type FailureLimits,
  isFailure,
  JOB_HOLD_SECONDS,
  JOBS_PRUNED_AT_ONCE,
  type ListedFailure,
  type NeededFailures,
} from '../../../../storage/index.ts'
import { failureLimitsOf } from '../../../front/jobs/failure-limits.ts'
import { OUTCOME_CHARACTERS_MAX } from '../../../front/jobs/job-store.ts'
import type { LocalQueueState } from '../local-queue-state.ts'

/** In a merge, a failed run arrives before its dead letter. */
const MERGE_GRACE_MS = 600_000

export class FailurePruning {
  readonly #state: LocalQueueState
  #isRunning = false

  constructor(state: LocalQueueState) {
    this.#state = state
  }

  async run(): Promise<void> {
    const { config, jobs, journal, name } = this.#state
    if (config.keep_failed_runs === undefined || !jobs.archive.isVisitDue) return
    if (this.#isRunning) return
    this.#isRunning = true
    try {
      do await journal?.settled()
      while (
        this.#prune(await jobs.archive.table.listFailures(name, this.#needed())) ===
        JOBS_PRUNED_AT_ONCE
      )
    } catch {
      // The journal already reports storage failures, and the next round prunes what is left.
    }
    this.#isRunning = false
  }

  #limits(): FailureLimits {
    const { isDurable, outcomeLimits: usual } = this.#state.jobs.archive
    const own = failureLimitsOf(this.#state, usual)
    // If the option has been turned off, the runs that it has spared get the usual limits.
    if (own === undefined) return { ...usual, expiresLetters: true }
    return isDurable ? own : { ...own, charactersMax: OUTCOME_CHARACTERS_MAX }
  }

  #needed(): NeededFailures {
    const { countMax, expiresLetters, seconds } = this.#limits()
    const oldMs = this.#state.jobs.nowMs() - seconds * 1000
    return {
      endedUntilMs: Number.isFinite(countMax) ? undefined : oldMs,
      withLetterUntilMs: expiresLetters ? oldMs : 0,
    }
  }

  /** Deletes one batch, and returns its size. */
  #prune(failures: readonly ListedFailure[]): number {
    const { config, jobs, tally } = this.#state
    if (jobs.isClosed || jobs.nowMs() - jobs.mergedAtMs < MERGE_GRACE_MS) return 0
    const limits = this.#limits()
    const ids = this.#unchanged(this.#beyond(failures, limits))
    for (const id of ids) {
      if (config.keep_failed_runs) jobs.messages?.dropDeadLetter(id)
      jobs.remove(id)
    }
    if (config.keep_failed_runs) tally.prunedFailures(ids, limits)
    return ids.length
  }

  #beyond(failures: readonly ListedFailure[], limits: FailureLimits): ListedFailure[] {
    const { deadLetters, jobs, journal } = this.#state
    const nowMs = jobs.nowMs()
    const unsaved = journal?.unsavedJobIds()
    deadLetters.prefetch(failures.map(({ id }) => id))
    let { charactersMax: charactersLeft = Number.POSITIVE_INFINITY, countMax: runsLeft } = limits
    function takeRoom(characters = 0): boolean {
      charactersLeft -= characters
      return --runsLeft >= 0 && charactersLeft >= 0
    }
    const all = failures.filter(({ characters, hasHold, id, sinceMs }) => {
      if (unsaved?.has(id) || deadLetters.redriving.has(id) || deadLetters.isReserved(id))
        return false
      const ageSeconds = (nowMs - sinceMs) / 1000
      const isOld = ageSeconds >= limits.seconds
      const isBeyond = deadLetters.has(id)
        ? isOld && limits.expiresLetters
        : !takeRoom(characters) || isOld
      return isBeyond && !(hasHold && ageSeconds < JOB_HOLD_SECONDS) && !jobs.archive.isPinned(id)
    })
    return all.slice(-JOBS_PRUNED_AT_ONCE)
  }

  /** A run may have been retried since it was listed. Reading its row again blocks the process. */
  #unchanged(failures: readonly ListedFailure[]): string[] {
    if (failures.length === 0) return []
    const { jobs } = this.#state
    const endsMs = new Map(failures.map(({ id, sinceMs }) => [id, sinceMs]))
    return jobs
      .allNow([...endsMs.keys()])
      .flatMap((row) => (isFailure(row.state) && row.sinceMs === endsMs.get(row.id) ? row.id : []))
  }
}
