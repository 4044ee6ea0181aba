/**
 * Keeps the run that loses its id in a merge, if it has a signal that the winner lacks. It is kept
 * as failed, because only an operator can tell whether both runs should go on.
 *
 * A losing run of the other queue arrives in pieces, which gather under its new id. That id follows
 * from the claim of its queue, so a piece that is sent again finds the same place.
 */
import { hasEnded, JOB_PARTS, type JobPart, type JobRow } from '../../../../storage/index.ts'
import { EncryptionError, JOB_RELAY_PREFIX, type QueueMessage } from '../../../../wire/index.ts'
import { ARRIVING } from '../../../front/jobs/job-copies.ts'
import { JobMovingError } from '../../../front/jobs/job-errors.ts'
import { isFailure, KeptRun, keptIdOf } from '../../../front/jobs/kept-runs.ts'
import { storedText } from '../../../front/message-format.ts'
import type { LocalQueueState } from '../local-queue-state.ts'
import { type KeptCopy, keptParts, keptRow, storeKept } from './local-kept-runs.ts'

const DISPLACED =
  'another run had its id when two queues were merged; retry it to let it handle its signals'

/** Its methods block the process. They throw `JobMovingError` while a key is unavailable. */
export class DisplacedRuns {
  readonly #state: LocalQueueState

  constructor(state: LocalQueueState) {
    this.#state = state
  }

  mayKeep(loser: JobRow): boolean {
    const isUnfinished = !hasEnded(loser) || isFailure(loser.state)
    return isUnfinished && this.#state.config.keep_failed_runs === true
  }

  /** Returns whether a merge that was interrupted has already kept this run of the other queue. */
  hasKept(source: string, id: string): boolean {
    return (this.#state.jobs.getNow(keptIdOf(id, source))?.state ?? ARRIVING) !== ARRIVING
  }

  /** Takes a piece of a losing run of the queue with the claim `source`. */
  gather(source: string, { parts, row }: KeptCopy, { isLast }: { readonly isLast: boolean }): void {
    const { jobs, journal } = this.#state
    const run = this.#runFor(row.id, source)
    const copy = this.#copyOf(run, { parts, row })
    jobs.set({ ...copy.row, state: ARRIVING }, copy.parts)
    if (!isLast) return
    journal?.writeNow()
    const isNeeded = this.#hasKeyBesides(run.id, this.#keysOf(row.id))
    if (!(isNeeded && this.#store(row.id, { ...copy, parts: [] }))) jobs.remove(run.id)
  }

  /** The message of a queued run is its last piece. */
  gatherMessage(source: string, message: QueueMessage): void {
    const { defaults, jobs } = this.#state
    const { message_id: id } = message
    const row = jobs.getNow(keptIdOf(id, source))
    if (row?.state !== ARRIVING) return
    const parts = [{ name: JOB_PARTS.message, value: storedText(message, defaults) }]
    this.gather(source, { row: { ...row, id }, parts }, { isLast: true })
  }

  /**
   * Copies a run of this queue that is about to be replaced.
   * @param arrived The first parts of the winner. Its signals count as missing if they come later.
   */
  keepOwn(row: JobRow, arrived: readonly JobPart[]): void {
    const { defaults, env, jobs, journal, messages, name } = this.#state
    const { id } = row
    if (row.row !== null) journal?.record(['keepForJob', row.row])
    journal?.writeNow()
    if (!this.#hasKeyBesides(id, arrived)) return
    const parts = [...jobs.archive.now.jobParts(name, id, '', '', Number.MAX_SAFE_INTEGER)]
    const message = row.row === null ? messages.get(id)?.message : undefined
    if (message) parts.push({ name: JOB_PARTS.message, value: storedText(message, defaults) })
    this.#store(id, this.#copyOf(this.#runFor(id, env.random.ulid()), { parts, row }))
  }

  #runFor(id: string, occasion: string): KeptRun {
    return new KeptRun(this.#state.cipher, id, { id: keptIdOf(id, occasion) })
  }

  #copyOf(run: KeptRun, { parts, row }: KeptCopy): KeptCopy {
    const state = this.#state
    try {
      return {
        row: { ...keptRow(state, run, row), error: DISPLACED },
        parts: keptParts(state, run, parts),
      }
    } catch (error) {
      // The lookup of the key has begun, and the other queue repeats its request.
      throw error instanceof EncryptionError ? new JobMovingError(state.name, row.id) : error
    }
  }

  #store(formerId: string, copy: KeptCopy): boolean {
    const { log, name } = this.#state
    if (!storeKept(this.#state, formerId, copy)) return false
    log.warn(
      `each of two merged queues named ${name} had a run ${formerId}. One of them is kept as the failed run ${copy.row.id}; retry it to let it handle its signals`,
    )
    return true
  }

  #hasKeyBesides(id: string, others: readonly Pick<JobPart, 'name'>[]): boolean {
    const known = new Set(others.map(({ name }) => name))
    return this.#keysOf(id).some(({ name }) => !known.has(name))
  }

  /** Returns the keys of the signals that senders have given a run. */
  #keysOf(id: string): Pick<JobPart, 'name'>[] {
    const { signalKey } = JOB_PARTS
    return this.#state.jobs.archive.now
      .jobPartSizes(this.#state.name, id, signalKey)
      .filter(({ name }) => !name.startsWith(signalKey + JOB_RELAY_PREFIX))
  }
}
