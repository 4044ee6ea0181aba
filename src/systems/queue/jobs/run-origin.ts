/** Collects the input of a run, and the releases that have worked on it, from its records. */
import {
  encodeJson,
  type JobValue,
  RUN_INPUT_KEPT,
  type RunStart,
  type StepRecord,
} from '../../../wire/index.ts'

const RELEASES_MAX = 20
const RELEASE_LENGTH_MAX = 100

export class RunOrigin {
  readonly releases = new Set<string>()
  #input: string | undefined
  #isContinued = false

  add({ input, note, release, result }: StepRecord): void {
    if (typeof release === 'string' && this.releases.size < RELEASES_MAX)
      this.releases.add(release.slice(0, RELEASE_LENGTH_MAX))
    if (typeof input === 'string') this.#input ??= input
    const start = note === 'start' ? (result as RunStart | undefined) : undefined
    if (start?.generation === undefined) return
    this.#input = encodeJson(start.input)
    this.#isContinued = true
  }

  /**
   * Returns undefined if the job's payload is the input. That payload is deleted when the run
   * completes, and is outdated once the run has continued as a new one.
   */
  input(hasPayload: boolean): JobValue | undefined {
    if (this.#input === undefined || (hasPayload && !this.#isContinued)) return undefined
    return {
      json: this.#input.slice(0, RUN_INPUT_KEPT),
      is_cut: this.#input.length >= RUN_INPUT_KEPT,
    }
  }
}
