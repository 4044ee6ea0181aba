/**
 * Keeps the size of the electorate across a restart. A node that comes back cut off from the others
 * would otherwise have a majority of its own. Only the number is stored, because the others may
 * return under other addresses.
 */
import { RetriedWrites } from '../../cluster/records/index.ts'
import type { Env, LogScope } from '../../core/base/index.ts'
import { intactEntries, type KeyValueStore, type Promised } from '../../core/storage/index.ts'
import { REMEMBERED_MS } from './electorate.ts'

const NAMESPACE = 'mpreg:proposals'
const KEY = 'electorate'
/** A record must outlast any time for which the node runs or is down. */
const KEPT_MS = 3_650 * 86_400_000

interface StoredSize {
  readonly size: number
  /** In Unix milliseconds. The first restart sets it, so that further ones do not extend it. */
  readonly untilMs?: number
}

export class FormerSize {
  readonly #env: Env
  readonly #log: LogScope
  #writes: RetriedWrites | undefined
  #stored: StoredSize = { size: 1 }

  constructor(env: Env, log: LogScope) {
    this.#env = env
    this.#log = log
  }

  /** The size before the restart, or 1 after a day or once the node has counted as many again. */
  get size(): number {
    const { size, untilMs = 0 } = this.#stored
    return this.#nowMs < untilMs ? size : 1
  }

  async restore(keys: Promised<KeyValueStore>): Promise<void> {
    const log = this.#log
    const [kept] = await intactEntries<StoredSize>(keys, NAMESPACE, this.#nowMs, log)
    const subject = 'the number of nodes that vote on proposals'
    this.#writes = new RetriedWrites(this.#env, keys, { namespace: NAMESPACE, subject, log })
    if (kept !== undefined) this.#store({ untilMs: this.#nowMs + REMEMBERED_MS, ...kept.value })
  }

  /** Call it with the present size whenever that may have changed. */
  note(size: number): void {
    const isStored = size === this.#stored.size && this.#stored.untilMs === undefined
    if (size >= this.size && !isStored) this.#store({ size })
  }

  stop(): Promise<void> | undefined {
    const writes = this.#writes
    this.#writes = undefined
    return writes?.stop()
  }

  get #nowMs(): number {
    return this.#env.clock.wall() * 1000
  }

  #store(stored: StoredSize): void {
    this.#stored = stored
    this.#writes?.put(KEY, JSON.stringify(stored), this.#nowMs + KEPT_MS)
  }
}
