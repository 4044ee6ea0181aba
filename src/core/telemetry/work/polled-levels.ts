/**
 * Reports levels that have to be read from storage. Storage answers asynchronously, so it is asked
 * shortly before each interval ends.
 *
 * The rows of all nodes are added up, so only one node may report a subject that nodes share. Each
 * interval belongs to the first node that claims it in the database. The node that had the previous
 * interval asks first, and the others ask later in case it has stopped.
 */
import type { Cancel, Env } from '../../base/index.ts'
import { errorLine } from '../../wire/index.ts'
import type { LevelReading } from './levels.ts'
import { WORK_INTERVAL_SECONDS } from './work-feed.ts'
import type { WorkTable } from './work-table.ts'

export interface LevelSource {
  /** Set only if nodes share the subject. */
  readonly claims:
    | { claim(start: number): Promise<boolean>; release(start: number): Promise<void> }
    | undefined
  /**
   * Whether the reporting node continues while its claims fail or hang. Such levels stay visible
   * when the database is in trouble, at the risk that two nodes report them.
   */
  readonly outlastsClaims?: boolean
  /** Returns true if there is nothing to read, and therefore nothing to claim. */
  isEmpty?(): boolean
  levels(): Promise<readonly LevelReading[]>
}

/** How long before the end of an interval a node looks, if it had the previous one and if not. */
const LEAD_SECONDS = { reporter: 2, standby: 1 }
/** If the storage is slow, the result of the previous look is reported once more. */
const STALE_MS = 1.5 * WORK_INTERVAL_SECONDS * 1000

export class PolledLevels {
  readonly #env: Env
  readonly #source: LevelSource
  readonly #cancelReading: Cancel
  #cancelTimer: Cancel | undefined
  /** The start of the latest interval that this node reports, in Unix seconds. */
  #claimed: number | undefined
  #latest: { readonly readings: readonly LevelReading[]; readonly atMs: number } | undefined
  #isClaiming = false
  #isLooking = false
  #isClosed = false

  constructor(env: Env, work: WorkTable, source: LevelSource) {
    this.#env = env
    this.#source = source
    this.#cancelReading = work.addLevels(() => this.#read())
    this.#plan(startOfInterval(env.clock.wall() + LEAD_SECONDS.reporter))
  }

  close(): void {
    this.#isClosed = true
    this.#cancelTimer?.()
    this.#cancelReading()
    if (this.#claimed === startOfInterval(this.#env.clock.wall()))
      this.#source.claims?.release(this.#claimed).catch(() => {})
  }

  /** Called when an interval has just ended. */
  #read(): readonly LevelReading[] {
    const { clock } = this.#env
    const ended = startOfInterval(clock.wall() - WORK_INTERVAL_SECONDS / 2)
    const ageMs = clock.monotonic() - (this.#latest?.atMs ?? Number.NEGATIVE_INFINITY)
    return this.#claimed === ended && ageMs < STALE_MS ? (this.#latest?.readings ?? []) : []
  }

  #plan(start: number): void {
    const { claims } = this.#source
    const isReporter = claims === undefined || this.#claimed === start - WORK_INTERVAL_SECONDS
    const at = start + WORK_INTERVAL_SECONDS - LEAD_SECONDS[isReporter ? 'reporter' : 'standby']
    const waitMs = Math.max(0, Math.ceil(1000 * (at - this.#env.clock.wall())))
    this.#cancelTimer?.()
    this.#cancelTimer = this.#env.timers.after(waitMs, () => this.#report())
  }

  #report(): void {
    const start = startOfInterval(this.#env.clock.wall())
    if (this.#source.outlastsClaims && this.#claimed !== undefined) this.#take(start)
    this.#plan(start + WORK_INTERVAL_SECONDS)
    if (!this.#isClaiming && !this.#source.isEmpty?.()) void this.#claim(start)
  }

  async #claim(start: number): Promise<void> {
    const { claims } = this.#source
    this.#isClaiming = true
    try {
      const isGranted = claims === undefined || (await claims.claim(start))
      if (this.#isClosed || start !== startOfInterval(this.#env.clock.wall())) return
      if (!isGranted) this.#claimed = undefined
      else if (this.#claimed !== start) this.#take(start)
      this.#plan(start + WORK_INTERVAL_SECONDS)
    } catch (error) {
      this.#env.log.scope('server').debug(`levels not claimed: ${errorLine(error)}`)
    } finally {
      this.#isClaiming = false
    }
  }

  #take(start: number): void {
    this.#claimed = start
    if (!this.#isLooking) void this.#look()
  }

  /** If the storage fails there are no rows, which means that the levels are unknown. */
  async #look(): Promise<void> {
    this.#isLooking = true
    const readings = await this.#source.levels().catch(() => [])
    this.#isLooking = false
    this.#latest = { readings, atMs: this.#env.clock.monotonic() }
  }
}

function startOfInterval(within: number): number {
  return Math.floor(within / WORK_INTERVAL_SECONDS) * WORK_INTERVAL_SECONDS
}
