/**
 * Makes a local queue fair: its ready messages take turns by `fair_key`, within the per-key limits.
 */
import type { Env } from '../../../../../core/base/index.ts'
import type { HeldByKey, QueueConfig } from '../../../../wire/index.ts'
import { HELD_KEYS_LISTED } from '../../../front/key-options.ts'
import type { StoredMessage } from '../../../front/stored-message.ts'
import type { RoundScheduler } from '../round-scheduler.ts'
import { KeyLimits } from './key-limits.ts'
import { fairKeyOf, RoundRobin } from './round-robin.ts'

export class FairShare {
  readonly #limits: KeyLimits
  /** The number of waiting messages of each key, delayed ones included. */
  readonly #waiting = new Map<string, number>()
  /** `ready` and `unwanted` replace the two heaps of {@link PendingMessages}. */
  readonly ready: RoundRobin
  readonly unwanted: RoundRobin

  constructor(env: Env, config: QueueConfig, rounds: RoundScheduler) {
    this.#limits = new KeyLimits(env, config, (key) => {
      this.ready.release(key)
      this.unwanted.release(key)
      rounds.schedule()
    })
    this.ready = new RoundRobin(this.#limits)
    this.unwanted = new RoundRobin(this.#limits)
  }

  waitingOf(key: string): number {
    return this.#waiting.get(key) ?? 0
  }

  /** Counts a message that starts or stops waiting. */
  countWaiting(stored: StoredMessage, change: 1 | -1): void {
    const key = fairKeyOf(stored)
    const count = this.waitingOf(key) + change
    if (count === 0) this.#waiting.delete(key)
    else this.#waiting.set(key, count)
  }

  /** Records that a delivery has started. */
  begin(stored: StoredMessage): void {
    const key = fairKeyOf(stored)
    this.#limits.begin(key)
    this.ready.endTurn(key)
    this.unwanted.endTurn(key)
  }

  /** Records that a delivery has ended. */
  end(stored: StoredMessage): void {
    this.#limits.end(fairKeyOf(stored))
  }

  /** Returns the messages that per-key limits hold back. They are counted on each call. */
  held(): HeldByKey {
    const keys = this.#limits.keys().flatMap((key) => {
      const limit = this.#limits.limitOf(key)
      const messages = this.ready.sizeOf(key) + this.unwanted.sizeOf(key)
      return limit === undefined || messages === 0 ? [] : [{ key, messages, limit }]
    })
    return {
      messages: this.#limits.isFull
        ? this.ready.size + this.unwanted.size
        : keys.reduce((sum, { messages }) => sum + messages, 0),
      keys: keys.sort((a, b) => b.messages - a.messages).slice(0, HELD_KEYS_LISTED),
    }
  }

  close(): void {
    this.#limits.close()
  }
}
