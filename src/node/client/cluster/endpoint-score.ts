/**
 * Scores endpoints to decide which one gets a request. The score is the load that the node reports,
 * plus this client's own measurements.
 *
 * A lower score is better. The measurements are the error rate and the mean latency of the last
 * fifty requests, each multiplied by a weight, and they count only while they are fresh. Only
 * endpoints that are about equally good take turns, because rotating over unequal ones would send
 * as much to the busiest as to the idlest.
 */

export interface ScoreWeights {
  /** The points added for each millisecond of mean latency. */
  readonly latencyWeight: number
  /** The points added at an error rate of 100%. */
  readonly errorWeight: number
  /** An endpoint's measurements are ignored once the latest one is older than this. */
  readonly healthStaleMs: number
}

/** The score of an endpoint and its components. A lower score is better. */
export interface EndpointScore {
  readonly total: number
  readonly load: number
  readonly errors: number
  readonly latency: number
  /**
   * The share of recent requests that failed, from 0 to 1. It is null if there are no fresh
   * measurements.
   */
  readonly errorRate: number | null
  readonly latencyMs: number | null
}

const SAMPLES_MAX = 50
/**
 * Scores that round to the same tenth count as equal. With the default weight, that ignores latency
 * differences of up to ten milliseconds.
 */
const SCORE_RESOLUTION = 0.1

/** The recent latencies and failures that a client has observed on one endpoint. */
export class EndpointHealth {
  /**
   * The outcomes of recent requests, oldest first. Each is a latency in milliseconds or a failure.
   */
  readonly #samples: (number | 'failed')[] = []
  readonly #weights: ScoreWeights
  #latencySum = 0
  #failures = 0
  #lastSampleMs = Number.NEGATIVE_INFINITY

  constructor(weights: ScoreWeights) {
    this.#weights = weights
  }

  answered(latencyMs: number, nowMs: number): void {
    this.#add(latencyMs, nowMs)
  }

  failed(nowMs: number): void {
    this.#add('failed', nowMs)
  }

  #add(sample: number | 'failed', nowMs: number): void {
    // Discard stale outcomes first, so that a new answer does not make old failures count again.
    if (this.#isStale(nowMs)) for (const old of this.#samples.splice(0)) this.#count(old, -1)
    this.#lastSampleMs = nowMs
    this.#count(sample, 1)
    if (this.#samples.push(sample) > SAMPLES_MAX)
      this.#count(this.#samples.shift() as number | 'failed', -1)
  }

  #count(sample: number | 'failed', by: 1 | -1): void {
    if (sample === 'failed') this.#failures += by
    else this.#latencySum += by * sample
  }

  #isStale(nowMs: number): boolean {
    return nowMs - this.#lastSampleMs > this.#weights.healthStaleMs
  }

  score(load: number, nowMs: number): EndpointScore {
    const { errorWeight, latencyWeight } = this.#weights
    if (this.#isStale(nowMs))
      return { total: load, load, errors: 0, latency: 0, errorRate: null, latencyMs: null }
    const answers = this.#samples.length - this.#failures
    const errorRate = this.#failures / this.#samples.length
    const latencyMs = answers === 0 ? null : this.#latencySum / answers
    const errors = errorRate * errorWeight
    const latency = (latencyMs ?? 0) * latencyWeight
    return { total: load + errors + latency, load, errors, latency, errorRate, latencyMs }
  }
}

/** Compares endpoints by score, then by URL. */
export function byScore(
  a: { readonly url: string; readonly score: EndpointScore },
  b: typeof a,
): number {
  return rounded(a) - rounded(b) || (a.url < b.url ? -1 : 1)
}

/**
 * Returns the list with the endpoints that tie for first place rotated by `turn`, so that they take
 * turns in being first.
 */
export function rotated<T extends { readonly score: EndpointScore }>(
  ranked: readonly T[],
  turn: number,
): readonly T[] {
  const [first] = ranked
  if (first === undefined) return ranked
  let equals = 1
  while (equals < ranked.length && rounded(ranked[equals] as T) === rounded(first)) equals++
  const shift = turn % equals
  return shift === 0
    ? ranked
    : [...ranked.slice(shift, equals), ...ranked.slice(0, shift), ...ranked.slice(equals)]
}

function rounded({ score }: { readonly score: EndpointScore }): number {
  return Math.round(score.total / SCORE_RESOLUTION)
}
