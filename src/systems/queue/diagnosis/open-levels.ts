/**
 * Reports the unfinished messages of each queue, and the unfinished runs of each workflow, to the
 * table of measurements. Storage answers asynchronously, so the queues are examined shortly before
 * each interval ends.
 *
 * The rows of all nodes are added up, so only one node may report queues that nodes share. Each
 * interval belongs to the first node that claims it in the database. The node that had the previous
 * interval asks first, and the others ask later in case it has stopped.
 */
import type { Cancel, Env } from '../../../base/index.ts'
import type { SharedQueueStore } from '../../../storage/index.ts'
import {
  type LevelReading,
  WORK_INTERVAL_SECONDS,
  type WorkTable,
} from '../../../telemetry/index.ts'
import { errorLine, OPEN_WORK, workflowOfQueue } from '../../../wire/index.ts'
import { openWaits } from '../front/counts/open-work.ts'
import type { Queue } from '../front/queue.ts'

export interface OpenLevelsDeps {
  readonly env: Env
  readonly work: WorkTable
  readonly queues: { list(): readonly Queue[] }
  /** Set only if the queues are in PostgreSQL. */
  readonly claims: Pick<SharedQueueStore['openWork'], 'claim' | 'release'> | undefined
}

/** How long before the end of an interval a node looks, if it had the previous one and if not. */
const LEAD_SECONDS = { reporter: 2, standby: 1 }
/** If the storage is slow, the result of the previous look is reported once more. */
const STALE_MS = 1.5 * WORK_INTERVAL_SECONDS * 1000

export class OpenLevels {
  readonly #deps: OpenLevelsDeps
  readonly #cancelReading: Cancel
  #cancelTimer: Cancel | undefined
  /** The start of the latest interval that this node reports, in Unix seconds. */
  #claimed: number | undefined
  #latest: { readonly readings: readonly LevelReading[]; readonly atMs: number } | undefined
  #isLooking = false
  #isClosed = false

  constructor(deps: OpenLevelsDeps) {
    this.#deps = deps
    this.#cancelReading = deps.work.addLevels(() => this.#read())
    this.#plan(startOfInterval(deps.env.clock.wall() + LEAD_SECONDS.reporter))
  }

  close(): void {
    const { claims, env } = this.#deps
    this.#isClosed = true
    this.#cancelTimer?.()
    this.#cancelReading()
    if (this.#claimed === startOfInterval(env.clock.wall()))
      claims?.release(this.#claimed).catch(() => {})
  }

  /** Called when an interval has just ended. */
  #read(): readonly LevelReading[] {
    const { clock } = this.#deps.env
    const ended = startOfInterval(clock.wall() - WORK_INTERVAL_SECONDS / 2)
    const ageMs = clock.monotonic() - (this.#latest?.atMs ?? Number.NEGATIVE_INFINITY)
    return this.#claimed === ended && ageMs < STALE_MS ? (this.#latest?.readings ?? []) : []
  }

  #plan(start: number): void {
    const { claims, env } = this.#deps
    const isReporter = claims === undefined || this.#claimed === start - WORK_INTERVAL_SECONDS
    const at = start + WORK_INTERVAL_SECONDS - LEAD_SECONDS[isReporter ? 'reporter' : 'standby']
    const waitMs = Math.max(0, Math.ceil(1000 * (at - env.clock.wall())))
    this.#cancelTimer = env.timers.after(waitMs, () => void this.#report())
  }

  async #report(): Promise<void> {
    const { claims, env, queues } = this.#deps
    const start = startOfInterval(env.clock.wall())
    try {
      if (queues.list().length > 0 && (claims === undefined || (await claims.claim(start)))) {
        this.#claimed = start
        if (!this.#isLooking) void this.#look()
      }
    } catch (error) {
      env.log.scope('queue').debug(`open work not claimed: ${errorLine(error)}`)
    }
    if (!this.#isClosed) this.#plan(start + WORK_INTERVAL_SECONDS)
  }

  /** A queue whose storage fails has no row, which means that its level is unknown. */
  async #look(): Promise<void> {
    const { env, queues } = this.#deps
    this.#isLooking = true
    const found = await Promise.allSettled(queues.list().map(levelsOf))
    this.#isLooking = false
    const readings = found.flatMap((one) => (one.status === 'fulfilled' ? one.value : []))
    this.#latest = { readings, atMs: env.clock.monotonic() }
  }
}

async function levelsOf(queue: Queue): Promise<LevelReading[]> {
  const workflow = workflowOfQueue(queue.name)
  const subject = { kind: workflow ? 'run' : 'message', name: workflow || queue.name } as const
  const waits = openWaits(queue, await queue.openGroups())
  if (waits.length === 0) return [{ ...subject, labels: { operation: OPEN_WORK }, level: 0 }]
  return waits.map(({ count, key, oldestMs, reason }) => ({
    ...subject,
    labels: { operation: OPEN_WORK, reason, key },
    level: count,
    oldestMs,
  }))
}

function startOfInterval(within: number): number {
  return Math.floor(within / WORK_INTERVAL_SECONDS) * WORK_INTERVAL_SECONDS
}
