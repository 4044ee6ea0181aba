/** Reads and changes the pairs in which the monitoring of nodes and workers has stored errors. */
import type { KeyValueStore } from './key-value-store.ts'
import type { Promised } from './promised.ts'

export interface EvidencePairs {
  /** Visits the values of a namespace whose keys begin with `prefix`. */
  read(namespace: string, prefix: string, visit: (value: string) => void): Promise<void>
  /**
   * Replaces each value of a namespace.
   * @param keptMs A store that cannot keep the expiry of a changed value gives it this lifetime.
   */
  rewrite(
    namespace: string,
    change: (value: string) => string,
    keptMs: number | null,
  ): Promise<void>
}

export const PAIRS_AT_ONCE = 50

/** Returns the pairs of a node's own storage. */
export function localEvidencePairs(
  keys: Promised<KeyValueStore>,
  nowMs: () => number,
): EvidencePairs {
  // A pair that has expired may still be in the file.
  async function* pairs(namespace: string, prefix: string) {
    for (let after: string | undefined = prefix; after !== undefined;) {
      const page = await keys.page(namespace, after, PAIRS_AT_ONCE, 0)
      const wanted = page.filter(({ key }) => key.startsWith(prefix))
      yield* wanted
      after = wanted[PAIRS_AT_ONCE - 1]?.key
    }
  }
  return {
    async read(namespace, prefix, visit) {
      for await (const { value } of pairs(namespace, prefix)) visit(value)
    },
    async rewrite(namespace, change, keptMs) {
      for await (const { key, value } of pairs(namespace, '')) {
        if (change(value) === value) continue
        const latest = await keys.get(namespace, key, nowMs())
        if (latest === undefined) await keys.remove(namespace, key)
        else await keys.put(namespace, key, change(latest), keptMs && Math.ceil(nowMs() + keptMs))
      }
    },
  }
}
