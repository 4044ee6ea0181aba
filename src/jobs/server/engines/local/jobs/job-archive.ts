/**
 * The job table of one local queue, with the pruning of its ended jobs. A durable queue writes
 * through its journal, so that a job changes in the same transaction as its message.
 */

import type { Promised } from '../../../../../core/storage/index.ts'
import {
  JOB_HOLD_SECONDS,
  type JobChange,
  type JobPart,
  type JobRow,
  type JobTable,
  MemoryJobs,
  type PrunedJobs,
  type PruningLimits,
} from '../../../../storage/index.ts'
import { OUTCOME_CHARACTERS_MAX, type OutcomeLimits } from '../../../front/jobs/job-store.ts'
import type { Journal, QueuePlace } from '../storage/journal.ts'

export interface JobArchiveInit {
  readonly name: string
  /**
   * Returns the retention limits. It is called for each round of pruning, because the options of a
   * queue can change.
   */
  limits(): OutcomeLimits
  sparesFailures(): boolean
  nowMs(): number
  /** `place` and `journal` are set only if the queue is durable. */
  readonly place: QueuePlace | undefined
  readonly journal: Journal | undefined
}

/** A durable queue may exceed its limit by this fraction, so that it prunes many jobs at a time. */
const SLACK = 0.1
const SLACK_MAX = 1_000
/** A durable queue that has set aside n times this many jobs visits them in every nth round. */
const VISITED_PER_ROUND = 20_000

export class JobArchive {
  readonly #init: JobArchiveInit
  readonly #memory: MemoryJobs | undefined
  /**
   * Synchronous access to the table. Reads from storage block the process, so only rare paths use
   * it.
   */
  readonly now: JobTable
  /** Non-blocking access to the table. It sees a change once the journal has written it. */
  readonly table: JobTable | Promised<JobTable>
  /** The number of ended jobs within the limits. It is exact after each round of pruning. */
  kept = 0
  /**
   * The number of ended jobs that remain only for a hold or a failure. It is exact after `tidy`.
   */
  #setAside = 0
  /** The number of jobs that were pruned before their time, to make room. */
  dropped = 0
  #isPruning = false
  #needsCount = false
  #roundsSinceVisit = 1
  readonly #pins = new Set<{ readonly ids: readonly string[] }>()

  constructor(init: JobArchiveInit) {
    const { place } = init
    this.#init = init
    this.#memory = place ? undefined : memoryJobs(init.limits())
    this.now = place?.storage.now.jobs ?? (this.#memory as MemoryJobs)
    this.table = place?.storage.jobs ?? this.now
  }

  get endedJobs(): number {
    return this.kept + this.#setAside
  }

  /** Whether the next call of {@link tidy} visits the jobs that are set aside. */
  get isVisitDue(): boolean {
    if (this.#setAside === 0) return false
    return !this.isDurable || this.#setAside <= this.#roundsSinceVisit * VISITED_PER_ROUND
  }

  get outcomeLimits(): OutcomeLimits {
    return this.#init.limits()
  }

  get isDurable(): boolean {
    return this.#memory === undefined
  }

  write(change: JobChange): void {
    this.#memory?.change(this.#init.name, change)
    this.#init.journal?.record(change)
  }

  writeParts(id: string, parts: readonly JobPart[]): void {
    for (const { name, value } of parts) this.write(['jobPart', id, name, value])
  }

  /**
   * Returns the row if it is in memory, null if there is none, and undefined if it must be read
   * from storage.
   */
  peek(id: string): JobRow | null | undefined {
    if (this.#memory !== undefined) return this.readNow(id) ?? null
    return this.#init.journal?.unsavedJob(id)
  }

  readNow(id: string): JobRow | undefined {
    return this.now.readJobs(this.#init.name, [id])[0]
  }

  /** Blocks the process. It misses a change that the journal has not written yet. */
  partNow(id: string, name: string): string | undefined {
    return this.partsNow(id, name)[0]?.value
  }

  /** Like {@link partNow}, for the first page of the parts with a prefix. */
  partsNow(id: string, prefix: string): readonly JobPart[] {
    return this.now.jobParts(this.#init.name, id, prefix, '')
  }

  /** Reads the message of a queued job from the store of a durable queue. */
  async messageBody(row: number): Promise<string | undefined> {
    const { name, place } = this.#init
    return (await place?.storage.queues.bodies(name, [row]))?.[0] ?? undefined
  }

  noteRead(id: string): void {
    this.#memory?.noteRead(this.#init.name, id)
  }

  /** Says why a job may be unknown, if the queue has had to drop outcomes before their time. */
  whyUnknown(): string | undefined {
    if (this.dropped === 0) return undefined
    const limits = `keepJobsMax${this.#memory === undefined ? '' : ' or job_unread_characters_max'}`
    return `there never was such a job, or its outcome is no longer kept. The queue has dropped ${this.dropped} outcomes to make room; read results sooner, or raise ${limits}`
  }

  /**
   * Keeps other jobs from taking these ids until `work` has ended. It must be brief, because
   * nothing is pruned meanwhile, and `startOrSignal` has to ask again.
   */
  async pin<T>(ids: readonly string[], work: () => Promise<T>): Promise<T> {
    const pin = { ids }
    this.#pins.add(pin)
    try {
      return await work()
    } finally {
      this.#pins.delete(pin)
    }
  }

  isPinned(id: string): boolean {
    return this.#pins.values().some(({ ids }) => ids.includes(id))
  }

  /** Notes that a job has ended. */
  countEnded(): void {
    const { countMax } = this.#init.limits()
    const isFull = ++this.kept > countMax + Math.min(SLACK_MAX, countMax * SLACK)
    if (isFull || this.#memory !== undefined) this.#prune()
  }

  /** Prunes, and also counts the held jobs, which would take too long for every round. */
  tidy(): void {
    const { isVisitDue } = this
    this.#needsCount ||= isVisitDue
    this.#roundsSinceVisit = isVisitDue ? 1 : this.#roundsSinceVisit + 1
    this.#prune()
  }

  #prune(): void {
    if (this.#pins.size > 0) return
    if (this.#memory !== undefined) this.pruneNow()
    else if (!this.#isPruning) void this.#pruneStored()
  }

  /** Prunes one batch, and counts the jobs that remain. */
  pruneNow(): void {
    const { name } = this.#init
    this.#count(this.now.pruneJobs(name, this.#limits()), 0)
    this.#setAside = this.now.countSetAside(name)
  }

  /** It goes on while the journal is stalled, because that may be for lack of space. */
  async #pruneStored(): Promise<void> {
    const { journal, name } = this.#init
    this.#isPruning = true
    try {
      for (let isMore = true; isMore;) {
        await journal?.settled()
        if (this.#pins.size > 0) break
        const before = this.kept
        const wasStalled = journal?.isStalled
        const pruned = await this.table.pruneJobs(name, {
          ...this.#limits(),
          skippedIds: [...(journal?.unsavedJobIds() ?? [])],
          skipsSetAside: this.#setAside > VISITED_PER_ROUND && !this.#needsCount,
        })
        // The table's count lacks the jobs whose end a stalled journal has yet to store.
        const isBehind = wasStalled || journal?.isStalled
        this.#count(isBehind ? { ...pruned, kept: before } : pruned, this.kept - before)
        isMore = pruned.isMore
      }
      if (this.#needsCount) this.#setAside = await this.table.countSetAside(name)
      this.#needsCount = false
    } catch {
      // The journal already reports storage failures, and the next round prunes what is left.
    }
    this.#isPruning = false
  }

  #limits(): PruningLimits {
    const { countMax, seconds } = this.#init.limits()
    const nowMs = this.#init.nowMs()
    const holdsEndedUntilMs = nowMs - JOB_HOLD_SECONDS * 1000
    return {
      endedUntilMs: nowMs - seconds * 1000,
      keptMax: countMax,
      holdsEndedUntilMs,
      sparesFailures: this.#init.sparesFailures(),
    }
  }

  #count({ dropped, kept, spared }: PrunedJobs, endedSince: number): void {
    this.kept = kept + endedSince
    this.#setAside += spared
    this.dropped += dropped
  }
}

function memoryJobs({ unreadCharactersMax }: OutcomeLimits): MemoryJobs {
  return new MemoryJobs(undefined, { charactersMax: OUTCOME_CHARACTERS_MAX, unreadCharactersMax })
}
