/**
 * Stops the deliveries of a queue while another queue of its name may know the outcome of a job
 * that is open here. That happens when a job was submitted again to a queue that stood in for this
 * one.
 *
 * Every hold ends by itself, so a node that fails during a merge cannot stop this queue for long.
 * Queues without open jobs are held only after a restart, if they may have to be set aside.
 */

import type { FabricHost } from '../../../../cluster/contract/index.ts'
import type { Cancel, Env, LogScope } from '../../../../core/base/index.ts'
import type { Queue } from '../../front/queue.ts'
import type { MergeClaims } from './claims.ts'
import { AWAY_MS_MAX } from './ownership.ts'

/** How long a queue waits for the next request of a node whose queue is to be merged into it. */
const SILENCE_MS = 15_000
/** How long a restarted node waits for its first link. */
const FIRST_LINK_MS = 10_000
const FIRST_LINK_POLL_MS = 25
/** Stands for the queues that a restarted node has not heard of yet. No claim has this form. */
const UNKNOWN_SOURCE = ''

export interface MergeStopsDeps {
  readonly env: Pick<Env, 'clock' | 'log' | 'timers'>
  readonly fabric: Pick<FabricHost, 'siblings' | 'synced'>
  readonly claims: MergeClaims
}

export class MergeStops {
  readonly #deps: MergeStopsDeps
  readonly #log: LogScope
  /** The timer that ends each hold, by queue and by the claim of the other queue. */
  readonly #holds = new Map<Queue, Map<string, Cancel>>()
  /** When each other queue was first seen, in monotonic milliseconds, by its claim. */
  readonly #seenMs = new Map<string, number>()
  #isClosed = false
  /** Whether {@link restarted} is still waiting to learn the queues of other nodes. */
  awaitsCluster = false

  constructor(deps: MergeStopsDeps) {
    this.#deps = deps
    this.#log = deps.env.log.scope('queue.manager')
  }

  /**
   * Holds the stored queues of a node that had other nodes in its last run, until it knows their
   * queues. Never rejects.
   * @param review Finds those other queues, and calls {@link expect} for each.
   */
  async restarted(stored: readonly Queue[], review: () => Promise<void>): Promise<void> {
    const { claims, env, fabric } = this.#deps
    const held = stored.filter(({ moves }) => moves?.hasOpenJob() || !moves?.isEmpty)
    if (!claims.hadSiblings || stored.length === 0) return
    this.awaitsCluster = true
    for (const queue of held) this.#hold(queue, UNKNOWN_SOURCE)
    const deadlineMs = env.clock.monotonic() + FIRST_LINK_MS
    while (fabric.siblings().length === 0 && env.clock.monotonic() < deadlineMs) {
      await new Promise<void>((resolve) => env.timers.after(FIRST_LINK_POLL_MS, resolve))
      if (this.#isClosed) return
    }
    claims.noteSiblings(fabric.siblings().length > 0)
    await fabric.synced()
    if (this.#isClosed) return
    await review()
    if (this.#isClosed) return
    this.awaitsCluster = false
    for (const queue of held) this.release(queue, UNKNOWN_SOURCE)
  }

  /** Another queue is going to be merged into this one. Only the first call for it counts. */
  expect(queue: Queue, source: string): void {
    if (this.#seenMs.has(source)) return
    this.#seenMs.set(source, this.#deps.env.clock.monotonic())
    if (queue.moves?.hasOpenJob() === true) this.#hold(queue, source)
  }

  /** The other queue is still sending outcomes. */
  renew(queue: Queue, source: string): void {
    if (this.#holds.get(queue)?.has(source) === true) this.#hold(queue, source)
  }

  /** The other queue has sent every outcome but those of the jobs that still run there. */
  outcomesArrived(queue: Queue, source: string, running: readonly string[]): void {
    const nowMs = this.#deps.env.clock.monotonic()
    const sinceMs = this.#seenMs.get(source) ?? nowMs
    this.#seenMs.set(source, sinceMs)
    if (nowMs - sinceMs < AWAY_MS_MAX && queue.moves?.hasOpenJob(running) === true)
      this.#hold(queue, source)
    else this.release(queue, source)
  }

  release(queue: Queue, source: string): void {
    const holds = this.#holds.get(queue)
    holds?.get(source)?.()
    if (holds?.delete(source) !== true || holds.size > 0) return
    this.#holds.delete(queue)
    queue.moves?.hold(false)
    this.#log.info(`queue delivers again name=${queue.name}`)
  }

  /** Forgets all other queues but these. A queue that comes back is then waited for again. */
  retain(sources: ReadonlySet<string | undefined>): void {
    for (const source of this.#seenMs.keys()) if (!sources.has(source)) this.#seenMs.delete(source)
  }

  close(): void {
    this.#isClosed = true
    this.awaitsCluster = false
    for (const holds of this.#holds.values()) for (const cancel of holds.values()) cancel()
  }

  #hold(queue: Queue, source: string): void {
    if (this.#isClosed) return
    const holds = this.#holds.get(queue) ?? new Map<string, Cancel>()
    if (holds.size === 0)
      this.#log.info(`queue waits for outcomes of jobs from other nodes name=${queue.name}`)
    holds.get(source)?.()
    holds.set(
      source,
      this.#deps.env.timers.after(SILENCE_MS, () => this.release(queue, source)),
    )
    this.#holds.set(queue, holds)
    queue.moves?.hold(true)
  }
}
