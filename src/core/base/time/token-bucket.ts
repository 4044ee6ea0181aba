/**
 * Token buckets limit a long-term rate while allowing a burst on top of it. RFC 2697 calls these
 * the committed rate and the burst size.
 *
 * No timer adds tokens. The balance is computed from the elapsed time on each request.
 */
import type { Clock } from '../env.ts'

export interface TokenBucketOptions {
  /** The number of tokens added per second. */
  readonly ratePerSecond: number
  /** The capacity of the bucket, which is also its initial balance. */
  readonly burst: number
}

export class TokenBucket {
  readonly #clock: Pick<Clock, 'monotonic'>
  readonly #ratePerMs: number
  readonly #burst: number
  #tokens: number
  #asOfMs: number

  constructor(clock: Pick<Clock, 'monotonic'>, options: TokenBucketOptions) {
    this.#clock = clock
    this.#ratePerMs = options.ratePerSecond / 1000
    this.#burst = options.burst
    this.#tokens = options.burst
    this.#asOfMs = clock.monotonic()
  }

  /** Takes `tokens` if the balance covers them; otherwise takes nothing and returns false. */
  tryTake(tokens = 1): boolean {
    this.#refill()
    if (this.#tokens < tokens) return false
    this.#tokens -= tokens
    return true
  }

  /**
   * Returns the number of milliseconds until `tokens` are available, provided that none are taken
   * in the meantime. Returns Infinity if `tokens` exceeds the burst size.
   */
  waitMs(tokens = 1): number {
    this.#refill()
    if (tokens > this.#burst) return Number.POSITIVE_INFINITY
    return Math.max(0, (tokens - this.#tokens) / this.#ratePerMs)
  }

  /** Whether the bucket is full. A full bucket is the same as a new one, so it can be discarded. */
  get full(): boolean {
    this.#refill()
    return this.#tokens >= this.#burst
  }

  #refill(): void {
    const nowMs = this.#clock.monotonic()
    this.#tokens = Math.min(this.#burst, this.#tokens + (nowMs - this.#asOfMs) * this.#ratePerMs)
    this.#asOfMs = nowMs
  }
}

export interface KeyedRateLimiterOptions extends TokenBucketOptions {
  /** The maximum number of keys tracked at once. */
  readonly keysMax: number
}

/**
 * Keeps one token bucket per key (a client, peer or tenant) for a bounded number of keys. When
 * there is no room for a new key, the least recently used key is evicted. An evicted key that comes
 * back starts with a full bucket, which errs in the caller's favour and keeps memory bounded.
 */
export class KeyedRateLimiter {
  /**
   * The number of keys evicted before their bucket had refilled. A value above 0 means that
   * `keysMax` is too small for the traffic.
   */
  evictedEarly = 0
  readonly #clock: Pick<Clock, 'monotonic'>
  readonly #options: KeyedRateLimiterOptions
  /**
   * The buckets, least recently used first. A Map iterates in insertion order, and each use of a
   * key reinserts it.
   */
  readonly #buckets = new Map<string, TokenBucket>()

  constructor(clock: Pick<Clock, 'monotonic'>, options: KeyedRateLimiterOptions) {
    this.#clock = clock
    this.#options = options
  }

  /** How many keys are remembered. */
  get size(): number {
    return this.#buckets.size
  }

  /** Takes `tokens` from the bucket of `key`. Returns false if that key has exceeded its rate. */
  tryTake(key: string, tokens = 1): boolean {
    return this.#bucket(key).tryTake(tokens)
  }

  /**
   * Returns the number of milliseconds until `key` may take `tokens`, for use as a "retry after"
   * hint. It does not create a bucket for an unknown key.
   */
  waitMs(key: string, tokens = 1): number {
    return (this.#buckets.get(key) ?? new TokenBucket(this.#clock, this.#options)).waitMs(tokens)
  }

  #bucket(key: string): TokenBucket {
    const known = this.#buckets.get(key)
    if (known !== undefined) {
      this.#buckets.delete(key)
      this.#buckets.set(key, known)
      return known
    }
    if (this.#buckets.size >= this.#options.keysMax) this.#evictOldest()
    const bucket = new TokenBucket(this.#clock, this.#options)
    this.#buckets.set(key, bucket)
    return bucket
  }

  #evictOldest(): void {
    for (const [key, bucket] of this.#buckets) {
      if (!bucket.full) this.evictedEarly++
      this.#buckets.delete(key)
      return
    }
  }
}
