import { gathered } from '../src/core/storage/postgres/gather.ts'

/**
 * Gives a peer the batching that MPREG's client does by itself. The operations that are in flight
 * go into one bulk call, so the peer has the same number of them in flight as MPREG.
 * @param one The peer's call for a single operation, which is used when there is no other.
 * @param many The peer's bulk call. If it resolves with an array, these are the results.
 */
export function inBulk<T>(
  one: (operation: T) => Promise<unknown>,
  many: (operations: readonly T[]) => Promise<unknown>,
): (operation: T) => Promise<unknown> {
  return gathered<T, unknown>({
    weightMax: Number.POSITIVE_INFINITY,
    weightOf: () => 1,
    async run(operations) {
      if (operations.length === 1) return [await one(operations[0] as T)]
      const results = await many(operations)
      return Array.isArray(results) ? results : []
    },
  })
}
