/** The audit records of a cluster in PostgreSQL, which outlast the processes that wrote them. */
import type { KeyValueStore } from '../key-value-store.ts'
import type { Promised } from '../promised.ts'

const NAMESPACE = 'audit.records'
const LAST_MS = 10 ** 15 - 1
const PRUNED_AT_ONCE = 1_000

/** Times are Unix seconds. */
export class SharedAuditLog<Entry extends { id: string; at: number; node_id: string }> {
  readonly #keys: Promised<KeyValueStore>

  constructor(keys: Promised<KeyValueStore>) {
    this.#keys = keys
  }

  append(record: Entry): Promise<void> {
    const key = `${positionOf(record.at)} ${record.id} ${record.node_id}`
    return this.#keys.put(NAMESPACE, key, JSON.stringify(record), null)
  }

  /** Returns the newest records first. */
  async list(since: number, until: number, max: number): Promise<Entry[]> {
    const page = await this.#keys.page(NAMESPACE, positionOf(until), max, 0)
    return page
      .map(({ value }) => JSON.parse(value) as Entry)
      .filter(({ at }) => at >= since && at <= until)
  }

  async forget(until: number): Promise<void> {
    for (;;) {
      const page = await this.#keys.page(NAMESPACE, positionOf(until), PRUNED_AT_ONCE, 0)
      for (const { key } of page) await this.#keys.remove(NAMESPACE, key)
      if (page.length < PRUNED_AT_ONCE) return
    }
  }
}

/** Pages are read in ascending order, so a later time gets a smaller key. */
function positionOf(at: number): string {
  return String(LAST_MS - Math.min(LAST_MS, Math.max(0, Math.floor(at * 1000)))).padStart(15, '0')
}
