/**
 * Measures how long the disk takes to persist a member's writes. Every change and every vote waits
 * for such a write.
 */
import type { Clock } from '../../../core/base/index.ts'
import type { MemberStore } from './member-store.ts'

/** The weight of the latest write in the moving average. */
const LATEST_WEIGHT = 0.1

export class TimedStore {
  /**
   * The moving average of the recent writes' durations, or undefined if there has been no write.
   */
  averageMs: number | undefined
  readonly #store: Pick<MemberStore, 'write'>
  readonly #clock: Pick<Clock, 'monotonic'>

  constructor(store: Pick<MemberStore, 'write'>, clock: Pick<Clock, 'monotonic'>) {
    this.#store = store
    this.#clock = clock
  }

  async write(change: Parameters<MemberStore['write']>[0]): Promise<void> {
    const beganMs = this.#clock.monotonic()
    await this.#store.write(change)
    const tookMs = this.#clock.monotonic() - beganMs
    const beforeMs = this.averageMs ?? tookMs
    this.averageMs = beforeMs + LATEST_WEIGHT * (tookMs - beforeMs)
  }
}
