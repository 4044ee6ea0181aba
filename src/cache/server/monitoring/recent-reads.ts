/**
 * Tracks a cache's recent performance for the doctor. A sample of the reads is timed, and the
 * counters are recorded every ten seconds.
 */
import { type Cancel, copiedText, type Env, type LogScope } from '../../../core/base/index.ts'
import { CACHE_MISSES_SECONDS } from '../../../core/telemetry/index.ts'
import type { CacheLevel } from '../../wire/index.ts'
import type { Copies } from '../copies/copies.ts'
import type { LevelCounts } from '../levels.ts'
import type { CacheFacts, HeldVersion } from './doctor.ts'

export type ReadResult = CacheLevel | 'miss'

export interface ReadTiming {
  readonly avg_time_ms: number
  readonly sample_count: number
}

export interface CacheWatchDeps {
  readonly env: Pick<Env, 'log' | 'timers'>
  readonly counts: () => LevelCounts
  readonly copies: Pick<Copies, 'peek' | 'statistics'>
}

const SAMPLE_INTERVAL_MS = 10_000
/**
 * The number of samples in the last five minutes (`RECENT_SAMPLES`), and in that period plus the
 * half hour before it (`SAMPLES_KEPT`).
 */
const RECENT_SAMPLES = (1000 * CACHE_MISSES_SECONDS) / SAMPLE_INTERVAL_MS
const SAMPLES_KEPT = 210
/** The number of sampled reads that are kept to find the most frequently read keys. */
const READS_KEPT = 512
const HOT_READS_MIN = 200
const VERSIONS_MAX = 20
const KEY_CHARACTERS_MAX = 500

interface CounterSample {
  readonly hits: number
  readonly misses: number
  readonly evicted: number
  readonly unread: number
}

export class RecentReads {
  readonly #deps: CacheWatchDeps
  readonly #log: LogScope
  readonly #times = new Map<ReadResult, { count: number; totalMs: number }>()
  /** A ring buffer of the keys of the latest sampled reads. The oldest is at `#next`. */
  readonly #reads: string[] = []
  #next = 0
  readonly #samples: CounterSample[] = []
  #cancel: Cancel = () => {}

  constructor(deps: CacheWatchDeps) {
    this.#deps = deps
    this.#log = deps.env.log.scope('cache.store')
  }

  /** Records a timed read. */
  read(text: string, result: ReadResult, ms: number): void {
    const time = this.#times.get(result)
    if (time === undefined) this.#times.set(result, { count: 1, totalMs: ms })
    else {
      time.count++
      time.totalMs += ms
    }
    this.#reads[this.#next] = copiedText(text, KEY_CHARACTERS_MAX)
    this.#next = (this.#next + 1) % READS_KEPT
  }

  /** Returns the mean duration of the timed reads, by the level that had the value. */
  timings(): Readonly<Partial<Record<ReadResult, ReadTiming>>> {
    return Object.fromEntries(
      [...this.#times].map(([result, { count, totalMs }]) => [
        result,
        { avg_time_ms: totalMs / count, sample_count: count },
      ]),
    )
  }

  /**
   * Returns the fraction of the reads in the last five minutes that found a value, or undefined if
   * there were no reads.
   */
  hitRatio(): number | undefined {
    const now = this.#readCounters()
    const { hits, misses } = this.#samples.at(-RECENT_SAMPLES) ?? this.#samples[0] ?? now
    const reads = now.hits - hits + now.misses - misses
    return reads === 0 ? undefined : (now.hits - hits) / reads
  }

  /** Returns the mean duration of the timed reads that found their value on this node. */
  averageMs(): number {
    const here = [this.#times.get('L1'), this.#times.get('L2')]
    const count = here.reduce((sum, time) => sum + (time?.count ?? 0), 0)
    return count === 0 ? 0 : here.reduce((sum, time) => sum + (time?.totalMs ?? 0), 0) / count
  }

  facts(): CacheFacts {
    const now = this.#readCounters()
    const recent = this.#samples.at(-RECENT_SAMPLES) ?? this.#samples[0] ?? now
    const before = this.#samples[0] ?? now
    const most = this.#frequencies()
    const [first] = most
    return {
      hits: now.hits - recent.hits,
      misses: now.misses - recent.misses,
      hits_before: recent.hits - before.hits,
      misses_before: recent.misses - before.misses,
      evicted: now.evicted - recent.evicted,
      evicted_unread: now.unread - recent.unread,
      ...(first !== undefined &&
        this.#reads.length >= HOT_READS_MIN && {
          hot_key: { key: first[0], share: first[1] / this.#reads.length },
        }),
      versions: most.slice(0, VERSIONS_MAX).flatMap(([key]): HeldVersion[] => {
        const copy = this.#deps.copies.peek(key)
        return copy === undefined ? [] : [{ key, written_at: copy.writtenAt, writer: copy.writer }]
      }),
    }
  }

  start(): void {
    this.#recordSample()
    this.#cancel = this.#deps.env.timers.every(SAMPLE_INTERVAL_MS, () => this.#recordSample())
  }

  stop(): void {
    this.#cancel()
  }

  #readCounters(): CounterSample {
    const { l1_hits, l2_hits, l3_hits, l4_hits, misses } = this.#deps.counts()
    const { evictions, evictedUnread } = this.#deps.copies.statistics()
    return {
      hits: l1_hits + l2_hits + l3_hits + l4_hits,
      misses,
      evicted: evictions,
      unread: evictedUnread,
    }
  }

  #recordSample(): void {
    this.#samples.push(this.#readCounters())
    if (this.#samples.length > SAMPLES_KEPT) this.#samples.shift()
    if (!this.#log.debugOn) return
    const { bytes, entries, evictions } = this.#deps.copies.statistics()
    this.#log.debug(`entries=${entries} bytes=${bytes} evicted=${evictions}`)
  }

  /** Returns how often each key occurs among the sampled reads, most frequent first. */
  #frequencies(): [key: string, count: number][] {
    const found = new Map<string, number>()
    for (const key of this.#reads) found.set(key, (found.get(key) ?? 0) + 1)
    return [...found].sort((a, b) => b[1] - a[1])
  }
}
