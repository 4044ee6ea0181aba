/**
 * The workload of a client: a fixed number of requests in flight, or sequential requests. All
 * contenders share it. They differ only in how a request is made, which each role supplies in the
 * style of its library (promises or callbacks).
 */
import { quantile } from './statistics.ts'

export interface ThroughputInput {
  readonly seconds: number
  readonly inFlight: number
}

export interface LatencyInput {
  readonly seconds: number
}

export interface LoadOperations {
  readonly [operation: string]: (input: never) => Promise<number>
  /** Returns the number of completed requests per second. */
  readonly throughput: (input: ThroughputInput) => Promise<number>
  /** Returns the median duration of a request, in microseconds. */
  readonly latency: (input: LatencyInput) => Promise<number>
}

/** Creates the load for a library whose calls return promises. */
export function promiseLoad(call: () => Promise<unknown>): LoadOperations {
  return {
    async throughput({ seconds, inFlight }) {
      const window = new Window(seconds)
      async function chain(): Promise<void> {
        do await call()
        while (window.count())
      }
      await Promise.all(Array.from({ length: inFlight }, chain))
      return window.rate
    },

    async latency({ seconds }) {
      const durations: number[] = []
      const end = performance.now() + seconds * 1000
      for (let now = performance.now(); now < end;) {
        const began = now
        await call()
        now = performance.now()
        durations.push((now - began) * 1000)
      }
      return median(durations)
    },
  }
}

/**
 * Creates the load for a raw socket. `send` sends one request, and `onReply` registers the callback
 * to run for each reply.
 */
export function callbackLoad(
  send: () => void,
  onReply: (receive: () => void) => void,
): LoadOperations {
  let receive = (): void => {}
  onReply(() => receive())
  return {
    throughput({ seconds, inFlight }) {
      const window = new Window(seconds)
      return new Promise((resolve) => {
        let waiting = inFlight
        receive = () => {
          if (window.count()) send()
          else if (--waiting === 0) resolve(window.rate)
        }
        for (let i = 0; i < inFlight; i++) send()
      })
    },

    latency({ seconds }) {
      const durations: number[] = []
      const end = performance.now() + seconds * 1000
      return new Promise((resolve) => {
        let began = performance.now()
        receive = () => {
          const now = performance.now()
          durations.push((now - began) * 1000)
          if (now >= end) return resolve(median(durations))
          began = now
          send()
        }
        send()
      })
    },
  }
}

/**
 * Reading the clock costs as much as some requests do, so it is read only once per this many
 * requests.
 */
const COUNT_BETWEEN_LOOKS = 16

/**
 * Counts completed requests until the time is up. The rate is based on the actual time elapsed at
 * the last clock reading.
 */
class Window {
  readonly #startedMs = performance.now()
  readonly #endMs: number
  #count = 0
  #rate: number | undefined

  constructor(seconds: number) {
    this.#endMs = this.#startedMs + seconds * 1000
  }

  /** Counts one completed request. Returns false once the time is up. */
  count(): boolean {
    if (this.#rate !== undefined) return false
    this.#count++
    if (this.#count % COUNT_BETWEEN_LOOKS !== 0) return true
    const now = performance.now()
    if (now < this.#endMs) return true
    this.#rate = (this.#count * 1000) / (now - this.#startedMs)
    return false
  }

  /**
   * Completed requests per second. The value is available once {@link count} has returned false.
   */
  get rate(): number {
    return this.#rate ?? Number.NaN
  }
}

function median(durations: readonly number[]): number {
  return quantile(Float64Array.from(durations).sort(), 0.5)
}
