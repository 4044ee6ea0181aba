/**
 * Keeps the run that loses its id in a merge, if it has a signal that the winner lacks. It is kept
 * as failed, because only an operator can tell whether both runs should go on.
 *
 * A losing run of the other queue arrives in pieces, which gather under its new id. That id follows
 * from the claim of its queue, so a piece that is sent again finds the same place. If a merge is
 * abandoned and repeated, the run may arrive again with further signals, and gets the next id.
 */
import {
  hasEnded,
  isFailure,
  JOB_PARTS,
  type JobPart,
  type JobRow,
} from '../../../../storage/index.ts'
import { EncryptionError, JOB_RELAY_PREFIX, type QueueMessage } from '../../../../wire/index.ts'
import { ARRIVING } from '../../../front/jobs/job-copies.ts'
import { JobMovingError } from '../../../front/jobs/job-errors.ts'
import { keptIdOf } from '../../../front/jobs/kept-ids.ts'
import { KeptRun } from '../../../front/jobs/kept-runs.ts'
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

  /** Takes a piece of a losing run of the queue with the claim `source`. */
  gather(source: string, { parts, row }: KeptCopy, { isLast }: { readonly isLast: boolean }): void {
    const { jobs, journal } = this.#state
    const { earlier, id } = this.#placeFor(source, row.id)
    const run = this.#runFor(row.id, id)
    const copy = this.#copyOf(run, { parts, row })
    jobs.set({ ...copy.row, state: ARRIVING }, copy.parts)
    if (!isLast) return
    journal?.writeNow()
    const known = [row, ...earlier].flatMap((one) => this.#keysOf(one.id))
    if (this.#hasKeyBesides(id, known) && this.#store(row.id, { ...copy, parts: [] }))
      this.#supersede(earlier, id)
    else jobs.remove(id)
  }

  /** Returns the id for the pieces of a run, and the copies that earlier merges have kept. */
  #placeFor(source: string, formerId: string): { earlier: JobRow[]; id: string } {
    const { jobs } = this.#state
    const idAt = (count: number): string => keptIdOf(formerId, `${source} ${count}`)
    const earlier: JobRow[] = []
    for (let count = 0; ; count++) {
      const id = idAt(count)
      const row = jobs.getNow(id)
      // An earlier copy may have been pruned since the previous piece.
      if (row ? row.state === ARRIVING : !jobs.getNow(idAt(count + 1))) return { earlier, id }
      if (row !== undefined) earlier.push(row)
    }
  }

  /** A retry of all failed runs must not handle the signals of an untouched copy twice. */
  #supersede(earlier: readonly JobRow[], id: string): void {
    for (const row of earlier)
      if (row.error === DISPLACED && !this.#hasKeyBesides(row.id, this.#keysOf(id)))
        this.#state.jobs.set({ ...row, state: 'removed', error: null })
  }

  /** The message of a queued run is its last piece. */
  gatherMessage(source: string, message: QueueMessage): void {
    const { defaults, jobs } = this.#state
    const { message_id: id } = message
    const row = jobs.getNow(this.#placeFor(source, id).id)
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
    const run = this.#runFor(id, keptIdOf(id, env.random.ulid()))
    this.#store(id, this.#copyOf(run, { parts, row }))
  }

  #runFor(formerId: string, id: string): KeptRun {
    return new KeptRun(this.#state.cipher, formerId, { id })
  }

  #copyOf(run: KeptRun, { parts, row }: KeptCopy): KeptCopy {
    const state = this.#state
    try {
      return {
        row: { ...keptRow(state, run, row), error: DISPLACED },
        parts: keptParts(state, run, parts),
      }
    } catch (error) {
      // The other queue repeats its request until this node has the key.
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
