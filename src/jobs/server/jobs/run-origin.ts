/** Finds the input of a run, and the releases that have worked on it, in its records. */
import { defined } from '../../../core/base/index.ts'
import { encodeJson, type JobValue } from '../../../core/wire/index.ts'
import { RUN_INPUT_KEPT, type RunStart, type StepRecord } from '../../wire/index.ts'
import type { StoredJob } from '../front/jobs/job-store.ts'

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

export interface RunMessage {
  /** It is undefined if the run has completed, and its records do not have the whole input. */
  readonly payload: string | undefined
  readonly headers: Readonly<Record<string, string>>
  readonly priority?: number | undefined
}

/**
 * Returns the payload, the headers and the priority with which a run was started. A completed job
 * no longer has its message, so they then come from the records.
 * @param lists The first stored lists of records.
 */
export function messageOfRun({ message }: StoredJob, lists: readonly string[]): RunMessage {
  if (message !== undefined) {
    const { headers, priority } = message.options
    return { payload: message.payload, headers: headers ?? {}, priority: priority ?? undefined }
  }
  for (const text of lists)
    for (const { input, origin } of JSON.parse(text) as StepRecord[]) {
      if (typeof input !== 'string' && origin === undefined) continue
      const { due_at, input: whole, priority, schedule } = origin ?? {}
      const payload = typeof input === 'string' && input.length < RUN_INPUT_KEPT ? input : whole
      return { payload, headers: defined({ due_at, schedule }), priority }
    }
  return { payload: undefined, headers: {} }
}
