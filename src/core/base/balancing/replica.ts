/** What a caller has recently seen of one replica of one function. */

/** `abandoned` means that the caller gave up, which says nothing about success or failure. */
export type CallEnding = 'answered' | 'failed' | 'abandoned'

/** Added to every latency, so that differences well below it do not count. */
const LATENCY_FLOOR_MS = 1
/** The weight of a new sample in the moving averages, when samples arrive quickly. */
const SAMPLE_WEIGHT_MIN = 0.1
/** A sample after a long pause counts more, so an avoided replica recovers after a few probes. */
const SAMPLE_WEIGHT_MAX = 0.5
const DECAY_MS = 3_000
/** A replica that has been idle for this long is treated as new. */
const FORGET_MS = 60_000

export class Replica {
  /** The balancer's round-robin account. Only `ReplicaBalancer` reads and writes it. */
  credit = 0
  #outstanding = 0
  /** The average is taken over logarithms, so that a single slow call does not dominate it. */
  #logLatency: number | undefined
  #failureRate = 0
  #heardMs = Number.NEGATIVE_INFINITY

  /** The calls that were sent and have not ended. */
  get outstanding(): number {
    return this.#outstanding
  }

  /**
   * The typical latency of recent answers, with the floor added. Undefined before the first one.
   */
  get costMs(): number | undefined {
    return this.#logLatency === undefined ? undefined : Math.exp(this.#logLatency)
  }

  get latencyMs(): number | undefined {
    const { costMs } = this
    return costMs === undefined ? undefined : Math.max(0, costMs - LATENCY_FLOOR_MS)
  }

  /** The recent share of calls that failed, from 0 to 1. */
  get failureRate(): number {
    return this.#failureRate
  }

  sent(): void {
    this.#outstanding++
  }

  /**
   * The latency of a failure is ignored. Otherwise a replica that fails fast would attract calls.
   */
  ended(ending: CallEnding, elapsedMs: number, nowMs: number): void {
    this.#outstanding--
    const aged = (nowMs - this.#heardMs) / DECAY_MS
    const weight = Math.min(SAMPLE_WEIGHT_MAX, Math.max(SAMPLE_WEIGHT_MIN, aged))
    this.#heardMs = nowMs
    if (ending !== 'abandoned')
      this.#failureRate += weight * (Number(ending === 'failed') - this.#failureRate)
    if (ending === 'failed') return
    const sample = Math.log(elapsedMs + LATENCY_FLOOR_MS)
    const average = this.#logLatency ?? sample
    // An abandoned call shows only that the answer would have taken at least this long.
    if (ending === 'answered' || sample >= average)
      this.#logLatency = average + weight * (sample - average)
  }

  forgetIfIdle(nowMs: number): void {
    if (this.#outstanding > 0 || nowMs - this.#heardMs <= FORGET_MS) return
    this.#logLatency = undefined
    this.#failureRate = 0
  }
}
