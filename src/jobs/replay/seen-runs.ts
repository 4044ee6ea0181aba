/** What the runs of one workflow show of the code that is deployed. Its size is bounded. */

import type { StepRecord } from '../wire/index.ts'
import { noteName } from '../workflows/history.ts'
import type { RunExport } from './run-export.ts'

const PATHS_MAX = 500
const NAMES_MAX = 200_000
const CHANGES_MAX = 1_000
const ERRORS_MAX = 200
const NAMES_PER_ERROR_MAX = 500

/** Tells on which code a run began. */
export interface RunEra {
  readonly beganAt: number
  readonly release: string | undefined
  /** The changes whose new path it has taken. */
  readonly changes: readonly string[]
}

export function eraOf({ records }: RunExport): RunEra {
  const patches = records.filter(({ note }) => note === 'patch')
  return {
    beganAt: records[0]?.started_at ?? 0,
    release: records[0]?.release,
    changes: patches.map(({ name }) => name.slice(noteName('patch', '').length)),
  }
}

export class SeenRuns {
  /** The names of the steps of some runs. No set is a part of an earlier one. */
  readonly #paths: ReadonlySet<string>[] = []
  #names = 0
  /** The names of the steps of the first run that has failed with each error. */
  readonly #errors = new Map<string, ReadonlySet<string>>()
  #latest: RunEra | undefined
  /** When the latest run began that has taken each change. */
  readonly #changes = new Map<string, number>()

  /** @param isWanted Selects the records whose steps count as stored. */
  add(run: RunExport, isWanted = ({ note }: StepRecord) => note === undefined): void {
    const era = eraOf(run)
    if (era.beganAt > (this.#latest?.beganAt ?? 0)) this.#latest = era
    for (const change of era.changes)
      if (this.#changes.has(change) || this.#changes.size < CHANGES_MAX)
        this.#changes.set(change, Math.max(era.beganAt, this.#changes.get(change) ?? 0))
    const names = run.records.filter(isWanted).map(({ name }) => name)
    const error = run.error ?? ''
    if (run.state === 'failed' && this.#errors.size < ERRORS_MAX && !this.#errors.has(error))
      this.#errors.set(error, new Set(names.slice(-NAMES_PER_ERROR_MAX)))
    if (this.#paths.length >= PATHS_MAX || this.#names >= NAMES_MAX) return
    if (this.hasAll(names)) return
    this.#paths.push(new Set(names))
    this.#names += names.length
  }

  /** Whether one run has stored all of these steps. */
  hasAll(names: readonly string[]): boolean {
    return this.#paths.some((path) => names.every((name) => path.has(name)))
  }

  /** Whether one run has stored all of these steps, and has failed with this message. */
  hasFailedWith(message: string, steps: readonly string[] = []): boolean {
    if (message === '') return false
    return this.#errors
      .entries()
      .some(([error, names]) => error.includes(message) && steps.every((one) => names.has(one)))
  }

  /** Whether a run began on earlier code than the latest runs, so that no new run is like it. */
  isOutdated({ beganAt, changes, release }: RunEra): boolean {
    const lacksChange = [...this.#changes].some(
      ([change, takenAt]) => takenAt > beganAt && !changes.includes(change),
    )
    return lacksChange || release !== this.#latest?.release
  }
}
