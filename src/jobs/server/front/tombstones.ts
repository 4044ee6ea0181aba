/**
 * The ids of erased jobs and relays, which a local queue refuses so that no late request brings
 * them back. PostgreSQL does the same in storage/postgres/functions/erasure.ts.
 */

import type { Clock } from '../../../core/base/index.ts'
import type { QueueRefusal } from '../../../core/wire/index.ts'
import type { NewJobSignal } from '../../storage/index.ts'
import {
  ERASED_ID_SECONDS,
  ERASED_REFUSAL,
  EVENT_HEADER,
  FENCE_SECONDS,
  JOB_WAITER_HEADER,
  PAST_TOMBSTONE,
  type QueueSendOptions,
  REUSED_TOMBSTONE,
  RUN_INSTANCE_HEADER,
  TOMBSTONE_PREFIX,
} from '../../wire/index.ts'
import { relayIn } from './jobs/descendant-parts.ts'
import { scheduledMsOf } from './ticks.ts'

/** Beyond this number, the oldest tombstones end early. */
const TOMBSTONES_MAX = 400_000

export class Tombstones {
  readonly #clock: Clock
  readonly #endsMs = new Map<string, number>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  add(id: string, forMs: number): void {
    const endsMs = Math.max(this.#endsMs.get(id) ?? 0, this.#clock.monotonic() + forMs)
    this.#endsMs.delete(id)
    this.#endsMs.set(id, endsMs)
    for (const oldest of this.#endsMs.keys()) {
      if (this.has(oldest) && this.#endsMs.size <= TOMBSTONES_MAX) return
      this.#endsMs.delete(oldest)
    }
  }

  /** See `ErasureStore.freeId`. It returns the time that a removed tombstone had left. */
  free(id: string, beforeMs: number): number | undefined {
    if (!this.has(id)) return undefined
    const leftMs = (this.#endsMs.get(id) as number) - this.#clock.monotonic()
    const erasedMs = 1000 * (this.#clock.wall() - ERASED_ID_SECONDS) + leftMs
    return erasedMs < beforeMs && this.#endsMs.delete(id) ? Math.ceil(leftMs) : undefined
  }

  /** See `Queue.skipTime`. */
  skipTime(ms: number): void {
    for (const [id, endsMs] of this.#endsMs) this.#endsMs.set(id, endsMs - ms)
  }

  /** A merge carries them among the repeat keys. */
  asKeys(): string[] {
    const nowMs = this.#clock.monotonic()
    return [...this.#endsMs].flatMap(([id, endsMs]) =>
      endsMs > nowMs ? `${TOMBSTONE_PREFIX}${id} ${Math.ceil(endsMs - nowMs)}` : [],
    )
  }

  /**
   * @param isRelease The fence of a relay only keeps a child from being submitted. One that is
   *   already stored must still be woken, or it could not clean up after its cancellation.
   */
  refusalOf(
    id: string | undefined,
    options: QueueSendOptions,
    { isRelease = false } = {},
  ): QueueRefusal | undefined {
    if (this.#endsMs.size === 0) return undefined
    const isErased =
      this.has(id) ||
      (this.#isReused(id) && !options.headers?.[RUN_INSTANCE_HEADER]) ||
      this.wasErasedSince(id, eventMsOf(options)) ||
      (!isRelease && this.has(relayIn(options.headers?.[JOB_WAITER_HEADER])))
    return isErased ? { code: 'id_taken', text: ERASED_REFUSAL } : undefined
  }

  /** Only the signal of an event says whether it is newer than an erasure. */
  refusesSignal(id: string, { asOfMs, start }: NewJobSignal): boolean {
    if (asOfMs !== undefined) return this.wasErasedSince(id, asOfMs)
    return start !== undefined && this.#isReused(id)
  }

  #isReused(id = ''): boolean {
    return this.has(REUSED_TOMBSTONE + id)
  }

  /** Returns whether the id was erased at this time or later. The time is in Unix milliseconds. */
  wasErasedSince(id = '', atMs?: number): boolean {
    if (atMs === undefined || !this.has(PAST_TOMBSTONE + id)) return false
    const leftMs = (this.#endsMs.get(PAST_TOMBSTONE + id) as number) - this.#clock.monotonic()
    return atMs <= Math.ceil(1000 * (this.#clock.wall() - FENCE_SECONDS) + leftMs)
  }

  has(id = ''): boolean {
    return (this.#endsMs.get(id) ?? Number.NEGATIVE_INFINITY) > this.#clock.monotonic()
  }
}

/**
 * For a job whose id comes from an event, returns when that event was sent. The id of a
 * `startOrSignal` is used again, so it is judged by its signal's `asOfMs` instead.
 */
export function eventMsOf(options: QueueSendOptions): number | undefined {
  const { headers } = options
  return headers?.[EVENT_HEADER] && !headers[RUN_INSTANCE_HEADER]
    ? scheduledMsOf(options)
    : undefined
}

/** Reverses {@link Tombstones.asKeys}. Returns undefined for a repeat key. */
export function tombstoneIn(key: string): [id: string, forMs: number] | undefined {
  if (!key.startsWith(TOMBSTONE_PREFIX)) return undefined
  const [id = '', forMs] = key.slice(TOMBSTONE_PREFIX.length).split(' ')
  return [id, Number(forMs)]
}
