/**
 * How long the disk takes to keep what a member writes. Every change waits for it, and so do votes.
 */
import type { Clock } from '../../../base/index.ts'
import type { MemberStore } from './member-store.ts'

/** Of the latest write in the average. */
const SHARE = 0.1

export class TimedStore {
  /** Of the latest writes; undefined: there were none. */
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
    this.averageMs = beforeMs + SHARE * (tookMs - beforeMs)
  }
}
