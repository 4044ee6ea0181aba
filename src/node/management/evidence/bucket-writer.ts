/**
 * Writes a process's evidence in the background, one bucket at a time. What waits for the storage
 * has the form and the bounds of the buckets themselves, so an outage fills no buffer.
 */
import { type Cancel, type Env, TokenBucket } from '../../../core/base/index.ts'
import { errorLine } from '../../../core/wire/index.ts'
import type { BucketStore } from './bucket-store.ts'
import { type BucketWrite, mergedBucket, type Shelf } from './buckets.ts'

interface Waiting extends BucketWrite {
  /** When its oldest part was queued, in Unix seconds. */
  readonly since: number
  readonly dueMs: number
}

const WRITE_RATE = { ratePerSecond: 5, burst: 50 }
const RETRY_MS = 5_000
/** Samples of work that went well arrive all the time, so they are written less often. */
const SAMPLES_DELAY_MS = 10_000

export class BucketWriter {
  readonly #env: Pick<Env, 'clock' | 'log' | 'timers'>
  readonly #store: Pick<BucketStore, 'add'>
  readonly #budget: TokenBucket
  readonly #waiting = new Map<string, Waiting>()
  #current: { readonly write: Waiting; readonly done: Promise<boolean> } | undefined
  #cancelTimer: Cancel | undefined
  #pausedUntilMs = 0
  #pauses = 0
  #state: 'running' | 'draining' | 'given_up' = 'running'

  constructor(env: Pick<Env, 'clock' | 'log' | 'timers'>, store: Pick<BucketStore, 'add'>) {
    this.#env = env
    this.#store = store
    this.#budget = new TokenBucket(env.clock, WRITE_RATE)
  }

  /** Returns all that may not have reached the storage yet. */
  unsaved(): BucketWrite[] {
    const all = [...(this.#current ? [this.#current.write] : []), ...this.#waiting.values()]
    return all.map(({ bucket, key, shelf }) => ({ shelf, key, bucket }))
  }

  add(writes: readonly BucketWrite[]): void {
    const { clock } = this.#env
    for (const write of writes)
      this.#queue({
        ...write,
        since: clock.wall(),
        dueMs: clock.monotonic() + delayMs(write.shelf),
      })
    this.#schedule()
  }

  /** Stops the timer, and writes what waits. Resolves with false at the first failure. */
  async drain(): Promise<boolean> {
    if (this.#state === 'running') this.#state = 'draining'
    this.#cancelTimer?.()
    await this.#current?.done
    for (const write of this.#waiting.values()) if (!(await this.#write(write))) return false
    return this.#state !== 'given_up'
  }

  /** Writes nothing while `work` changes the stored buckets. */
  async pauseFor(work: () => Promise<unknown>): Promise<void> {
    this.#pauses++
    this.#cancelTimer?.()
    try {
      await this.#current?.done
      await work()
    } finally {
      this.#pauses--
      this.#schedule()
    }
  }

  /** Makes a slow {@link drain} fail after its present write. */
  giveUp(): void {
    this.#state = 'given_up'
    this.#waiting.clear()
  }

  #queue(write: Waiting): void {
    const known = this.#waiting.get(placeOf(write))
    const older = known?.bucket ?? { sections: [] }
    this.#waiting.set(placeOf(write), {
      ...write,
      bucket: mergedBucket(write.shelf, older, write.bucket, this.#env.clock.wall()),
      since: Math.min(write.since, known?.since ?? write.since),
      dueMs: Math.min(write.dueMs, known?.dueMs ?? write.dueMs),
    })
  }

  #schedule(): void {
    if (this.#state !== 'running' || this.#current !== undefined || this.#pauses > 0) return
    const { clock, timers } = this.#env
    this.#cancelTimer?.()
    const [next] = [...this.#waiting.values()].sort((a, b) => a.dueMs - b.dueMs)
    if (next === undefined) return
    const dueInMs = Math.max(next.dueMs, this.#pausedUntilMs) - clock.monotonic()
    if (dueInMs <= 0 && this.#budget.tryTake()) void this.#write(next).then(() => this.#schedule())
    else
      this.#cancelTimer = timers.after(Math.max(1, dueInMs, this.#budget.waitMs()), () =>
        this.#schedule(),
      )
  }

  #write(write: Waiting): Promise<boolean> {
    const { clock, log } = this.#env
    this.#waiting.delete(placeOf(write))
    const others = [...this.#waiting.values()].filter(({ shelf }) => delayMs(shelf) === 0)
    const saved_until = Math.min(clock.wall(), ...others.map(({ since }) => since))
    const sections = write.bucket.sections.map((one) => ({ ...one, saved_until }))
    const done = this.#store.add({ ...write, bucket: { ...write.bucket, sections } }).then(
      () => {
        this.#current = undefined
        return true
      },
      (error: unknown) => {
        this.#current = undefined
        this.#pausedUntilMs = clock.monotonic() + RETRY_MS
        // The other buckets go first, in case the storage refuses only this one.
        this.#queue({ ...write, dueMs: this.#pausedUntilMs })
        // A line of a higher level would itself have to be stored.
        log.scope('core.persistence').debug(`evidence was not stored: ${errorLine(error)}`)
        return false
      },
    )
    this.#current = { write, done }
    return done
  }
}

function delayMs(shelf: Shelf): number {
  return shelf === 'samples' ? SAMPLES_DELAY_MS : 0
}

function placeOf({ key, shelf }: BucketWrite): string {
  return `${shelf} ${key}`
}
