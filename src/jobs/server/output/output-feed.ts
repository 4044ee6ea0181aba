/**
 * Serves the readers of one job on one node. They all share its marks and its recent chunks. Each
 * reader asks for its next page when it is ready, so the node keeps nothing for a slow one.
 */
import type { Cancel, Clock } from '../../../core/base/index.ts'
import {
  isOpenJob,
  type JobReport,
  type OutputPage,
  type OutputRequest,
  unknownOutput,
} from '../../wire/index.ts'
import type { Queue } from '../front/queue.ts'
import type { QueueAccess } from '../registry/queue-access.ts'
import { type ChunkBatch, isChecked, rangeOf, type Selection } from './output-marks.ts'
import { StoredOutput } from './stored-output.ts'

/** Replicas may have no link, so a feed that hears nothing for this long asks the database. */
const POLL_MS = 2_000
/** A feed outlasts the pause between two requests of a reader. */
const IDLE_MS = 5_000
const UNKNOWN = Number.POSITIVE_INFINITY

export class OutputFeed {
  readonly queue: Queue
  readonly id: string
  readonly stored: StoredOutput
  readonly #clock: Clock
  readonly #access: Pick<QueueAccess, 'isMerging'>
  readonly #recent = new RecentChunks()
  /** It was read before the marks. It is undefined while the job may be moving between nodes. */
  #job: Pick<JobReport, 'attempts' | 'error' | 'state'> | undefined
  /** Whether the job or its marks may have changed since they were read. */
  #isStale = true
  /**
   * Whether the job has been watched since it was read, and has not changed. The number of its
   * attempt alone does not show that, because it begins at 1 again after a suspension.
   */
  #isUnchanged = false
  #refreshing: Promise<void> | undefined
  #turn: Promise<unknown> = Promise.resolve()
  /** The storage is believed to have no chunk beyond this offset. */
  #storedEnd = UNKNOWN
  /**
   * Counts the reasons to doubt `#storedEnd`, so that a read which they overtake is not trusted.
   */
  #doubts = 0
  #changed: PromiseWithResolvers<void> | undefined
  #unwatch: Cancel | undefined
  #users = 0
  #usedMs: number
  #heardMs: number
  #isClosed = false

  constructor(clock: Clock, access: Pick<QueueAccess, 'isMerging'>, queue: Queue, id: string) {
    this.#clock = clock
    this.#access = access
    this.queue = queue
    this.id = id
    this.stored = new StoredOutput(queue.jobs, id)
    this.#usedMs = clock.monotonic()
    this.#heardMs = this.#usedMs
  }

  get hasReaders(): boolean {
    return this.#unwatch !== undefined
  }

  get isRunning(): boolean {
    return this.#job?.state === 'running'
  }

  get isIdle(): boolean {
    const isFollowed = this.#job === undefined || isOpenJob(this.#job.state)
    return this.#users === 0 && (!isFollowed || this.#clock.monotonic() - this.#usedMs > IDLE_MS)
  }

  /** Resolves as soon as there is anything new, or with an empty page when the wait is over. */
  async read(request: OutputRequest, signal?: AbortSignal): Promise<OutputPage> {
    const { after, revision, waitMs } = request
    const deadlineMs = this.#clock.monotonic() + waitMs
    // An ended job may have been retried just now, and the reader may come from another replica.
    const { marks } = this.stored
    const isAhead = revision > marks.length || !marks.fits(marks.unchecked(after))
    if (isAhead || waitMs === 0 || !this.isRunning || !this.hasReaders) this.#doubt()
    if (waitMs > 0) this.#unwatch ??= this.queue.jobs.watch([this.id], () => this.#jobChanged())
    this.#users++
    try {
      while (!this.#isClosed && signal?.aborted !== true) {
        this.#changed ??= Promise.withResolvers()
        const changed = this.#changed.promise
        if (this.#isStale || this.#refreshing !== undefined) await this.#refreshed()
        if (this.#job === undefined || this.#isClosed) break
        const page = await this.#nextPage(request)
        if (page !== undefined) return page
        if (this.#clock.monotonic() >= deadlineMs) break
        await changed
      }
      return { rewind: null, chunks: [], after, revision, end: null }
    } finally {
      this.#release()
    }
  }

  /** Runs the reads and changes of the marks one after another. */
  inTurn<T>(work: (stored: StoredOutput) => Promise<T>): Promise<T> {
    this.#users++
    const done = this.#turn.then(async () => {
      const { marks } = this.stored
      try {
        return await work(this.stored)
      } finally {
        if (this.stored.marks !== marks) this.#recent.clear()
        this.#release()
      }
    })
    this.#turn = done.catch(() => {})
    return done
  }

  /** Takes chunks from their writer. Without lines, the storage has reached this offset. */
  hear(after: number, lines: string): void {
    if (!this.hasReaders) return
    this.#heardMs = this.#clock.monotonic()
    if (rangeOf(after) > this.stored.marks.length) this.#isStale = true
    if (lines === '') {
      this.#doubts++
      this.#storedEnd = Math.max(this.#storedEnd, after)
    } else this.#recent.add(after, lines, this.#heardMs)
    this.#wake()
  }

  /** It is called about once a second, which also ends the waits that are over. */
  tick(): void {
    const nowMs = this.#clock.monotonic()
    this.#recent.expire(nowMs)
    if (this.queue.shared !== undefined && this.isRunning && nowMs - this.#heardMs >= POLL_MS) {
      this.#heardMs = nowMs
      this.#doubt()
    }
    this.#wake()
  }

  close(): void {
    this.#isClosed = true
    this.#unwatch?.()
    this.#wake()
  }

  async #nextPage(request: OutputRequest): Promise<OutputPage | undefined> {
    const job = this.#job
    if (job?.state === 'unknown') return unknownOutput(job.error)
    const { marks } = this.stored
    const revision = marks.length
    const asked = marks.unchecked(request.after)
    const valid = marks.validUntil(asked, request.revision)
    const from = marks.skipEnds(valid)
    let found = marks.select(this.#recent.from(from), from, request.charactersMax)
    const isStored = from < marks.lastStart || (marks.isOpen && from < this.#storedEnd)
    if (found.after === from && isStored) {
      found = await this.#readStored(from, request.charactersMax)
      if (this.stored.marks !== marks || marks.length !== revision) return this.#nextPage(request)
    }
    const { after, chunks } = found
    const hasEnded = job !== undefined && !isOpenJob(job.state) && !marks.isOpen
    if (hasEnded && after === from && after < marks.lastStart)
      return unknownOutput('a part of its output is no longer stored')
    const end = hasEnded && after >= marks.lastStart ? { state: job.state, error: job.error } : null
    const rewind = valid < asked ? valid : null
    const isNews = after > from || rewind !== null || end !== null
    if (!isNews) return undefined
    // A reader compares the offsets that it has, so all of them must be of one kind.
    if (valid !== 0 && !isChecked(request.after)) return { rewind, chunks, after, revision, end }
    for (const chunk of chunks) chunk[0] = marks.checked(chunk[0])
    const offsets = { rewind: rewind && marks.checked(rewind), after: marks.checked(after) }
    return { ...offsets, chunks, revision, end }
  }

  async #readStored(from: number, charactersMax: number): Promise<Selection> {
    const doubts = this.#doubts
    const batches = await this.stored.read(from, charactersMax)
    if (batches.length === 0 && doubts === this.#doubts) this.#storedEnd = from
    return this.stored.marks.select(batches, from, charactersMax)
  }

  /** Resolves after a refresh that began after the latest change. Concurrent readers share it. */
  async #refreshed(): Promise<void> {
    await this.#refreshing
    if (this.#isStale && this.#refreshing === undefined) {
      this.#isStale = false
      this.#refreshing = this.inTurn(() => this.#refresh())
    }
    await this.#refreshing
  }

  async #refresh(): Promise<void> {
    const { queue, stored } = this
    const wasRunning = this.#isUnchanged && this.isRunning
    this.#isUnchanged = this.hasReaders
    try {
      const [{ attempts, error, state }] = (await queue.jobs.reports([this.id])) as [JobReport]
      // The parts of such a job may not all have arrived.
      const mayBeMoving = ['waiting', 'unknown'].includes(state) && this.#access.isMerging(queue)
      const isSameAttempt = wasRunning && state === 'running' && attempts === this.#job?.attempts
      if (!mayBeMoving) await stored.load()
      if (!mayBeMoving && !isSameAttempt) await stored.settle()
      this.#job = mayBeMoving ? undefined : { attempts, error, state }
    } catch (error) {
      this.#isStale = true
      this.#isUnchanged = false
      throw error
    } finally {
      this.#refreshing = undefined
      this.#wake()
    }
  }

  #doubt(): void {
    this.#isStale = true
    this.#storedEnd = UNKNOWN
    this.#doubts++
  }

  #jobChanged(): void {
    this.#isStale = true
    this.#isUnchanged = false
    this.#wake()
  }

  #wake(): void {
    this.#changed?.resolve()
    this.#changed = undefined
  }

  #release(): void {
    this.#users--
    this.#usedMs = this.#clock.monotonic()
  }
}

/** A reader that is further behind than either limit reads from the storage. */
const CHARACTERS_MAX = 200_000
const KEPT_MS = 2_000
/** About what a line costs in memory, besides its text. */
const LINE_OVERHEAD = 32

interface RecentBatch extends ChunkBatch {
  readonly characters: number
  readonly addedMs: number
}

/** The latest chunks of a job, from which its live readers are served before they are stored. */
class RecentChunks {
  /** In the order of their offsets, perhaps with gaps. */
  #batches: RecentBatch[] = []
  #characters = 0

  /** Ignores a batch that comes after a later one. */
  add(after: number, text: string, nowMs: number): void {
    if (after <= (this.#batches.at(-1)?.after ?? 0)) return
    const lines = text.split('\n')
    const characters = text.length + lines.length * LINE_OVERHEAD
    this.#batches.push({ after, lines, characters, addedMs: nowMs })
    this.#characters += characters
    while (this.#characters > CHARACTERS_MAX) this.#dropOldest()
  }

  /** Returns the batches from the one that may have the chunk after this offset. */
  from(offset: number): readonly ChunkBatch[] {
    const first = this.#batches.findLastIndex(({ after }) => after <= offset)
    return first === -1 ? [] : this.#batches.slice(first)
  }

  expire(nowMs: number): void {
    while ((this.#batches[0]?.addedMs ?? nowMs) < nowMs - KEPT_MS) this.#dropOldest()
  }

  clear(): void {
    this.#batches = []
    this.#characters = 0
  }

  #dropOldest(): void {
    this.#characters -= (this.#batches.shift() as RecentBatch).characters
  }
}
