/**
 * The stored output of one job. Its marks and its batches of chunks are parts of the job, so this
 * one class serves every storage, and the output is merged and pruned with its job.
 *
 * A worker that crashes cannot take its chunks back. So whichever node next reads or writes the
 * output decides from the job itself which attempts have counted, and adds the mark.
 */

import { JOB_PARTS, numberedPart } from '../../storage/index.ts'
import type { JobReport, OutputChange, OutputPosition, StepRecord } from '../../wire/index.ts'
import { OUTPUT_BYTES_MAX, readablePart } from '../../wire/index.ts'
import { numberedParts } from '../front/jobs/job-parts.ts'
import type { JobStore } from '../front/jobs/job-store.ts'
import { isInFlight, type StepClaim } from '../front/jobs/step-store.ts'
import {
  type ChunkBatch,
  type LoggedAttempt,
  type OutputMark,
  OutputMarks,
  RANGE_SIZE,
  rangeOf,
} from './output-marks.ts'

type Extent = Pick<OutputMark, 'bytes' | 'end'>

/** A read that returns fewer characters than this has certainly reached the last mark. */
const SHORT_READ = 100_000
const ROUNDING_MS = 0.01
/** It sorts after every number. */
const ANY_COUNT = 'z'

/**
 * The methods that read or add marks must not run concurrently. All may reject with StorageError.
 */
export class StoredOutput {
  readonly #jobs: JobStore
  readonly #id: string
  marks = new OutputMarks()

  constructor(jobs: JobStore, id: string) {
    this.#jobs = jobs
    this.#id = id
  }

  /** Reads the new marks. The last known one is read again, in case the job is another one now. */
  async load(): Promise<void> {
    for (let isMore = true; isMore;) {
      const known = this.marks.places
      const before = known < 2 ? '' : markName(known - 2)
      const parts = await this.#jobs.parts(this.#id, JOB_PARTS.outputMark, before)
      if (known > 0 && parts[0]?.value !== this.marks.lastText) {
        this.marks = new OutputMarks()
        continue
      }
      for (const { name, value } of parts)
        if (name === markName(this.marks.places)) this.marks.add(readablePart(value))
      const characters = parts.reduce((sum, { value }) => sum + value.length, 0)
      isMore = this.marks.places > known && characters > SHORT_READ
    }
  }

  /** Returns about a page of batches, from the one that has the chunk after this offset. */
  async read(after: number, charactersMax: number): Promise<ChunkBatch[]> {
    const before = batchName(after, ANY_COUNT)
    const parts = await this.#jobs.parts(this.#id, JOB_PARTS.outputChunks, before, charactersMax)
    return parts.map(({ name, value }) => {
      const lines = readablePart(value).split('\n')
      return { after: numbersIn(name)[0] - lines.length, lines }
    })
  }

  /** Stores a batch and returns its last offset, or undefined if the delivery is over. */
  async write(claim: StepClaim, after: number, lines: string): Promise<number | undefined> {
    const count = lines.split('\n').length
    const name = batchName(after + count, count)
    await this.#jobs.addParts([{ id: this.#id, name, value: lines }], claim)
    // A delivery that is still in flight was so during the write.
    return (await isInFlight(this.#jobs.steps, claim)) ? after + count : undefined
  }

  /** Also confirms that all chunks which the writer has stored are there, and can still count. */
  async change(claim: StepClaim, change: OutputChange): Promise<OutputPosition> {
    const { begin, discard, key, offset } = change
    for (await this.load(); this.marks.last?.key !== key;) {
      const delivery = await this.#running()
      if (!isOf(claim, delivery)) return { is_held: false }
      if (await this.#settleUnless(delivery)) continue
      const extent = await this.#extent()
      if (offset !== (this.marks.isOpen ? extent.end : 0)) return { is_held: false }
      if (discard === undefined && (begin === undefined || extent.bytes > OUTPUT_BYTES_MAX))
        return { is_held: true, attempt: 0, offset, bytes: extent.bytes }
      const discarded = discard === undefined ? undefined : [discard]
      await this.#add({ ...extent, key, delivery, begin, discarded }, claim)
    }
    const { last, lastStart, length } = this.marks
    return { is_held: true, attempt: length, offset: lastStart, bytes: (last as OutputMark).bytes }
  }

  /** Closes the range of a delivery that is over, and decides on its attempts. */
  async settle(): Promise<void> {
    while (this.marks.delivery !== undefined)
      if (!(await this.#settleUnless(await this.#running()))) return
  }

  /** A run that continues as a new one deletes the records from which its attempts are judged. */
  async settleBeforeRestart(claim: StepClaim): Promise<void> {
    for (await this.load(); this.marks.delivery !== undefined;)
      if (!isOf(claim, await this.#running()) || !(await this.#settleUnless(undefined))) return
  }

  /**
   * Returns false if there was nothing to mark.
   * @param running The delivery that was in flight at some time after the marks were read.
   */
  async #settleUnless(running: LoggedAttempt | undefined): Promise<boolean> {
    const { delivery, isOpen, undecided } = this.marks
    if (delivery === undefined || isSame(delivery, running)) return false
    const job = await this.#jobs.stored(this.#id)
    const ended = job?.attemptLog.find((entry) => isSame(delivery, entry))
    const { attempts, error, state } = await this.#report()
    // A delivery that suspends its job also ends without an error, but earlier. A failed delivery
    // may sort after the last one, if the job was retried within the same millisecond.
    const last = job?.attemptLog.findLast(
      (entry) => entry.attempt === attempts && entry.ended_at !== null && entry.error === null,
    )
    const hasCompleted = state === 'completed' && isSame(delivery, last)
    // The chunks of a cancelled delivery stay undecided, because a retry discards them after all.
    const hasEndedWithJob = 1000 * (ended?.ended_at ?? 0) > (job?.sinceMs ?? 0) - ROUNDING_MS
    const isCancelled = state === 'cancelled' && ended?.error === error && hasEndedWithJob
    const recorded = await this.#recordedAttempts()
    const kept: number[] = []
    const discarded: number[] = []
    for (const [attempt, { begin }] of undecided)
      if (begin?.steps === undefined ? hasCompleted : recorded.has(attempt)) kept.push(attempt)
      else if (!isCancelled) discarded.push(attempt)
    if (!isOpen && kept.length + discarded.length === 0) return false
    const mark = { ...(await this.#extent()), kept, discarded }
    await this.#add(mark).catch((error: unknown) => {
      // Every node comes to this mark for a completed job, so a full disk need not stop its
      // readers.
      if (state !== 'completed' || this.marks.delivery !== delivery) throw error
      this.marks.add(JSON.stringify(mark))
    })
    return true
  }

  /** The attempt of a step counts if the step's record names it. */
  async #recordedAttempts(): Promise<Set<number | undefined>> {
    const [first] = this.marks.undecided.values()
    const recorded = new Set<number | undefined>()
    if (first?.begin?.steps === undefined) return recorded
    for await (const list of numberedParts(this.#jobs, this.#id, JOB_PARTS.step, first.begin.steps))
      for (const { output } of JSON.parse(list) as StepRecord[]) recorded.add(output)
    return recorded
  }

  /** A crash of the queue's node leaves an attempt without an end, so the state is needed too. */
  async #running(): Promise<LoggedAttempt | undefined> {
    const [{ state }, job] = await Promise.all([this.#report(), this.#jobs.stored(this.#id)])
    const entry =
      state === 'running' ? job?.attemptLog.findLast((one) => one.ended_at === null) : undefined
    if (entry === undefined) return undefined
    const { attempt, started_at, worker } = entry
    return { attempt, worker, started_at, token: job?.token }
  }

  async #report(): Promise<JobReport> {
    return (await this.#jobs.reports([this.#id]))[0] as JobReport
  }

  /** A range ends before the first batch that a failover or a restore has lost. */
  async #extent(): Promise<Extent> {
    const { isOpen, last, lastStart, length } = this.marks
    const batches = isOpen ? await this.#jobs.partSizes(this.#id, rangeName(length)) : []
    let end = lastStart
    let bytes = (last?.bytes ?? 0) + this.marks.lastText.length
    for (const { name, size } of batches) {
      const [offset, count = offset - end] = numbersIn(name)
      if (offset - count === end) end = offset
      bytes += size
    }
    return { end, bytes }
  }

  /** If nodes add a mark at the same time, the first one stays, and all of them then read it. */
  async #add(mark: OutputMark, claim?: StepClaim): Promise<void> {
    const name = markName(this.marks.places)
    await this.#jobs.addParts([{ id: this.#id, name, value: JSON.stringify(mark) }], claim)
    await this.load()
  }
}

function isOf(claim: StepClaim, delivery: LoggedAttempt | undefined): boolean {
  const { attempt, consumer, token = delivery?.token } = claim
  return delivery?.worker === consumer && delivery.attempt === attempt && delivery.token === token
}

function isSame(a: LoggedAttempt, b: LoggedAttempt | undefined): boolean {
  if (a.token !== undefined && b?.token !== undefined && a.token !== b.token) return false
  return a.started_at === b?.started_at && a.attempt === b.attempt && a.worker === b.worker
}

function rangeName(range: number): string {
  return numberedPart(JOB_PARTS.outputChunks, range)
}

function markName(place: number): string {
  return numberedPart(JOB_PARTS.outputMark, place)
}

/** A batch is named after its last offset, in eighteen digits, and the number of its chunks. */
function batchName(offset: number, count: number | typeof ANY_COUNT): string {
  return `${rangeName(rangeOf(offset))}${String(offset % RANGE_SIZE).padStart(10, '0')}+${count}`
}

/** A name without a count belongs to a batch that follows the previous one. */
function numbersIn(name: string): [offset: number, count?: number] {
  return name.slice(JOB_PARTS.outputChunks.length).split('+').map(Number) as [number, number?]
}
