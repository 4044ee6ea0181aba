/** Stores the limits of steps as key-value pairs: one for each limit, and one for each waiter. */
import type { KeyValueStore } from '../../core/storage/key-value-store.ts'
import type { Promised } from '../../core/storage/promised.ts'
import type { LimitChange, LimitTable, StoredLimit } from './limit-table.ts'
import type { LocalQueueStorage, PromisedQueues } from './queue-storage.ts'

const STATES = 'queue.limits'
const WAITERS = 'queue.limit-waiters'

/** For a storage that belongs to one node, which makes one change of a limit at a time. */
export class LocalLimitTable implements LimitTable {
  readonly #keys: Promised<KeyValueStore>
  readonly #together: PromisedQueues['together']
  readonly #nowMs: () => number

  constructor({ keys, queues }: Pick<LocalQueueStorage, 'keys' | 'queues'>, nowMs: () => number) {
    this.#keys = keys
    this.#together = queues.together
    this.#nowMs = nowMs
  }

  async read(name: string, after: string, max: number): Promise<StoredLimit> {
    const [state = null, page] = await Promise.all([
      this.#keys.get(STATES, name, 0),
      this.#keys.page(WAITERS, `${name} ${after}`, max, 0),
    ])
    const waiters = page.filter(({ key }) => key.startsWith(`${name} `)).map(({ value }) => value)
    return { nowMs: this.#nowMs(), state, waiters }
  }

  async write(name: string, { expiresMs, joined, left, state }: LimitChange): Promise<boolean> {
    const writes = this.#together(() => [
      this.#keys.put(STATES, name, state, expiresMs),
      ...joined.map(({ key, value }) => this.#keys.put(WAITERS, `${name} ${key}`, value, null)),
      ...left.map((ticket) => this.#keys.remove(WAITERS, `${name} ${ticket}`)),
    ])
    await Promise.all(writes)
    return true
  }

  async list(): ReturnType<LimitTable['list']> {
    const nowMs = this.#nowMs()
    return { nowMs, states: (await this.#keys.list(STATES, '', nowMs)).map(({ value }) => value) }
  }
}
