/** Adds the jobs of a queue that is merged into this one, by the rules of job-copies.ts. */
import { hasEnded, JOB_PARTS, type JobPart, type JobRow } from '../../../../storage/index.ts'
import { ARRIVING, SentCopies, waitsWithoutMessage } from '../../../front/jobs/job-copies.ts'
import { type JobEntry, readEntry } from '../../../front/jobs/job-entries.ts'
import { JobMovingError } from '../../../front/jobs/job-errors.ts'
import type { LocalQueueState } from '../local-queue-state.ts'
import { DisplacedRuns } from './displaced-runs.ts'
import type { JobMessages } from './job-records.ts'
import { isHistory } from './job-transfer.ts'
import type { JobTurns } from './job-turns.ts'

interface ArrivalListener {
  /** A suspended job has arrived, and is due at this time. */
  wakeBy(wakeMs: number | null): void
  /** A job has arrived that has failed because of a dependency. */
  failedParent(): void
}

export class ArrivingJobs {
  readonly #state: LocalQueueState
  readonly #turns: JobTurns
  readonly #messages: JobMessages
  readonly #listener: ArrivalListener
  readonly #displaced: DisplacedRuns

  constructor(
    state: LocalQueueState,
    turns: JobTurns,
    messages: JobMessages,
    listener: ArrivalListener,
  ) {
    this.#state = state
    this.#turns = turns
    this.#messages = messages
    this.#listener = listener
    this.#displaced = new DisplacedRuns(state)
  }

  /**
   * Rejects with `StorageError` or `JobMovingError`.
   * @param source The claim of the queue that sends the entries.
   */
  async takeOver(entries: readonly JobEntry[], source: string): Promise<void> {
    const { journal, messages, name, reserved, sends } = this.#state
    const ids = entries.map(([id]) => id)
    for (;;) {
      await journal?.flushed()
      // A change that has read a job before its arrival would write over the parts that it brings.
      // A job that is being submitted has its record in the storage before it has entered the
      // queue.
      const change = this.#turns.latestOf(ids) ?? ids.map((id) => sends.arriving(id)).find(Boolean)
      if (change !== undefined) await Promise.allSettled([change])
      else if (ids.some((id) => messages.get(id)?.place === 'recording')) await journal?.written()
      else break
    }
    const movingId = ids.find((id) => reserved.has(id))
    if (movingId !== undefined) throw new JobMovingError(name, movingId)
    for (const entry of entries) this.#add(entry, source)
    await journal?.written()
  }

  #add(entry: JobEntry, source: string): void {
    const { jobs: records, messages, name } = this.#state
    const { parts, row } = readEntry(entry)
    const { isLeased, isStaged, signalCount } = entry[1]
    const other = { ...row, signalCount }
    const own = records.getNow(row.id)
    const ownCopy = own && records.copyNow(own)
    const sent = new SentCopies(ownCopy?.sent ?? [])
    if (!isStaged && (hasEnded(row) || waitsWithoutMessage(row)))
      parts.push(SentCopies.partFor(source, other), ...sent.twinParts(source, other, ownCopy))
    if (!sent.replaces(source, other, ownCopy)) {
      // The attempts of an outcome that comes again may belong to an earlier run of this id.
      const isKept = (part: JobPart): boolean =>
        isHistory(part) && !(sent.has(other) && part.name.startsWith(JOB_PARTS.attempt))
      if (!sent.has(other)) this.#noteLoser(entry, source)
      records.archive.writeParts(row.id, parts.filter(isKept))
      return
    }
    // A cancelled job keeps its message, and so its id, while a handler with its key still runs.
    if (own?.state === 'cancelled' && messages.get(row.id) !== undefined && !hasEnded(row))
      throw new JobMovingError(name, row.id)
    if (own !== undefined && own.state !== ARRIVING) this.#giveUp(own, row, parts)
    records.set(isStaged ? { ...row, state: ARRIVING, sinceMs: records.nowMs() } : row, parts)
    if (isStaged) return
    if (hasEnded(row)) records.archive.countEnded()
    if (isLeased) records.lease(row.id)
    if (row.state === 'suspended') {
      records.suspended++
      this.#listener.wakeBy(row.wakeMs)
    }
    if (row.cause !== null) this.#listener.failedParent()
  }

  #noteLoser(entry: JobEntry, source: string): void {
    const { log, name } = this.#state
    const { parts, row } = readEntry(entry)
    if (this.#displaced.mayKeep(row))
      this.#displaced.gather(source, { parts, row }, { isLast: !entry[1].isStaged })
    else if (!hasEnded(row) && this.#lacksSignals(row.id, parts))
      log.warn(
        `job ${row.id} of queue ${name} was in both of two merged queues, and the copy of the newer queue is discarded with its signals. Send again any signals that the job still needs`,
      )
  }

  /** Returns whether the parts of another copy may have a signal that this queue's copy lacks. */
  #lacksSignals(id: string, parts: readonly JobPart[]): boolean {
    const count = Number(parts.find(({ name }) => name === JOB_PARTS.signalCount)?.value ?? 0)
    const keys = parts.filter(({ name }) => name.startsWith(JOB_PARTS.signalKey))
    const { archive } = this.#state.jobs
    // The keys of a large job may have come in an earlier entry.
    return (
      keys.length < count ||
      (count > 0 && keys.some(({ name }) => archive.partNow(id, name) === undefined))
    )
  }

  /** Removes the message and the run of a job whose copy from another queue replaces it. */
  #giveUp(own: JobRow, other: JobRow, arrived: readonly JobPart[]): void {
    if (this.#displaced.mayKeep(own)) this.#displaced.keepOwn(own, arrived)
    const { deadLetters, jobs: records, name } = this.#state
    const { archive, attempts } = records
    const { id } = own
    attempts.end(id, 'the job had already ended in a merged queue')
    if (own.state === 'suspended') records.suspended--
    records.set({ ...own, state: ARRIVING, sinceMs: records.nowMs(), row: null })
    this.#messages.withdrawMessage(own)
    for (const part of archive.now.jobPartSizes(name, id, ''))
      if (!isHistory(part)) archive.write(['jobPart', id, part.name, null])
    // A dead letter of a failed job may be the one that came from the other queue.
    if (other.state !== 'failed' && !deadLetters.isReserved(id)) this.#messages.dropDeadLetter(id)
  }
}
