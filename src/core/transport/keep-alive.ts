/**
 * Runs the keep-alive of thousands of connections on one timer.
 *
 * Each connection tracks when its next ping is due and how long it has been waiting for a pong, and
 * one periodic timer checks them all. A connection's first ping is sent at a random point in the
 * interval, so that connections opened together are not pinged together.
 *
 * Time is counted by the runs of this timer, not read directly from the clock. If this process was
 * frozen, by a long computation or a suspended machine, the pongs are waiting unread in the kernel
 * and the peers must not be timed out.
 */

import type { Cancel, Env } from '../base/index.ts'

export interface KeepAliveSubject {
  readonly pingIntervalMs: number
  readonly pongTimeoutMs: number
  /**
   * Performs the pings and timeouts that are due at `nowMs`, which is in the time counted by
   * {@link KeepAlive}.
   */
  sweep(nowMs: number): void
}

/** The maximum time between two checks, in ms. It bounds how late a ping or a timeout can be. */
const SWEEP_MS_MAX = 1_000
/** The number of checks within the shortest ping interval or pong timeout of any connection. */
const SWEEPS_PER_PERIOD = 4

export class KeepAlive {
  readonly #env: Env
  readonly #subjects = new Set<KeepAliveSubject>()
  #periodMs = Number.POSITIVE_INFINITY
  #cancel: Cancel | undefined
  /**
   * The keep-alive time, which advances only while this process is running and performing its
   * checks.
   */
  #nowMs = 0
  #sweptAtMs = 0

  constructor(env: Env) {
    this.#env = env
  }

  /** Starts watching a connection and returns the time at which its first ping is due. */
  add(subject: KeepAliveSubject): number {
    this.#subjects.add(subject)
    const wanted = Math.min(
      SWEEP_MS_MAX,
      Math.max(1, Math.min(subject.pingIntervalMs, subject.pongTimeoutMs) / SWEEPS_PER_PERIOD),
    )
    if (this.#cancel === undefined || wanted < this.#periodMs) {
      this.#cancel?.()
      this.#periodMs = wanted
      this.#sweptAtMs = this.#env.clock.monotonic()
      this.#cancel = this.#env.timers.every(wanted, () => this.#sweep())
    }
    return this.#nowMs + subject.pingIntervalMs * (0.5 + this.#env.random.next() / 2)
  }

  delete(subject: KeepAliveSubject): void {
    this.#subjects.delete(subject)
    if (this.#subjects.size > 0) return
    this.#cancel?.()
    this.#cancel = undefined
    this.#periodMs = Number.POSITIVE_INFINITY
  }

  #sweep(): void {
    const atMs = this.#env.clock.monotonic()
    this.#nowMs += Math.min(atMs - this.#sweptAtMs, this.#periodMs * 2)
    this.#sweptAtMs = atMs
    for (const subject of this.#subjects) subject.sweep(this.#nowMs)
  }
}
