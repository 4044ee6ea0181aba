/**
 * The measurements of the workers that have only the database. No node may be running, so each
 * worker adds its own to one shared history, whose size does not depend on the number of
 * invocations. The replica that has the archive of ended replicas reads it.
 */
import type { Env, LogScope } from '../../../core/base/index.ts'
import { readIntact, type SharedPairs } from '../../../core/storage/index.ts'
import { WORK_INTERVAL_SECONDS } from '../../../core/telemetry/index.ts'
import type { WorkInterval } from '../../../core/wire/index.ts'
import { periodIn, slotOf } from './stored-history.ts'
import { floorTo, type Period, TIERS, WorkHistory } from './work-history.ts'

/** A worker's write may be this late, or its clock this far behind. */
const LATE_SECONDS = 60
/** While no worker has ever stored anything, the node looks this seldom. */
const UNUSED_PAUSE_SECONDS = 30
const PAUSE_SECONDS = 3
/** {@link readPeriods} reads this much of the latest time in single intervals. */
const FINE_SECONDS = 1_800

/** Adds an interval to the periods of all tiers. Rejects with `StorageError`. */
export async function storeInterval(
  log: LogScope,
  pairs: Pick<SharedPairs, 'update'>,
  interval: WorkInterval,
): Promise<void> {
  const own = new WorkHistory()
  own.add(interval)
  own.rollUpAll()
  const add = (period: Period) =>
    pairs.update(slotOf(period), (text) => {
      const stored = text === undefined ? undefined : intactPeriod(log, text)
      // The slot may still have a period from the ring's previous turn, or one from the next.
      if (stored === undefined || stored.start < period.start) return JSON.stringify(period)
      return JSON.stringify(own.sumWith(stored))
    })
  await Promise.all(own.periods().map(add))
}

export class WorkerHistoryReader {
  readonly history = new WorkHistory()
  readonly #env: Pick<Env, 'clock' | 'log'>
  /** Unix seconds. */
  #readAt = 0
  #isUsed = false

  constructor(env: Pick<Env, 'clock' | 'log'>) {
    this.#env = env
  }

  /** Reads what has changed, unless it has just done so. Rejects with `StorageError`. */
  async refresh(pairs: SharedPairs): Promise<void> {
    const { clock, log } = this.#env
    const now = clock.wall()
    const sinceRead = Math.abs(now - this.#readAt)
    if (sinceRead < (this.#isUsed ? PAUSE_SECONDS : UNUSED_PAUSE_SECONDS)) return
    const slots =
      sinceRead > LATE_SECONDS ? undefined : slotsBetween(now - sinceRead - LATE_SECONDS, now)
    for (const { value } of await pairs.read(slots)) {
      const period = intactPeriod(log.scope('core.persistence'), value)
      if (period !== undefined) this.history.restore(period)
      this.#isUsed = true
    }
    this.history.forgetOld(now)
    this.#readAt = now
  }
}

/**
 * Reads the end of a range in single intervals, and the time before it in minutes and hours. The
 * periods come in order, and one without work has no rows. Rejects with `StorageError`.
 * @param range It begins and ends with an interval, in Unix seconds.
 */
export async function readPeriods(
  { log }: Pick<Env, 'log'>,
  pairs: Pick<SharedPairs, 'read'>,
  { since, until }: { readonly since: number; readonly until: number },
): Promise<(Omit<Period, 'packed'> & Partial<Period>)[]> {
  const wanted: Omit<Period, 'packed'>[] = []
  for (let start = since; start < until;) {
    const ageSeconds = until - start
    const tiers = TIERS.filter(({ seconds }) => start % seconds === 0)
    const { seconds } =
      tiers.findLast((tier) => ageSeconds - tier.seconds >= FINE_SECONDS) ?? TIERS[0]
    wanted.push({ start, seconds })
    start += seconds
  }
  const stored = new Map((await pairs.read(wanted.map(slotOf))).map((one) => [one.key, one.value]))
  return wanted.map((period) => {
    const text = stored.get(slotOf(period))
    const found = text === undefined ? undefined : intactPeriod(log.scope('core.persistence'), text)
    return found?.start === period.start ? found : period
  })
}

function slotsBetween(since: number, until: number): string[] {
  const slots = new Set<string>()
  for (let time = until; time >= since; time -= WORK_INTERVAL_SECONDS)
    for (const { seconds } of TIERS) slots.add(slotOf({ seconds, start: floorTo(time, seconds) }))
  return [...slots]
}

function intactPeriod(log: LogScope, text: string): Period | undefined {
  return readIntact(log, "an entry of the workers' history", () => periodIn(text))
}
