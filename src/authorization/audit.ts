/**
 * What happened around discovery, newest last, as far as there is room: what is older falls out at
 * the other end.
 */
export type AuditTrail<Entry> = ReturnType<typeof createAuditTrail<Entry>>

/** @param max entries kept; 0: none */
export function createAuditTrail<Entry>(max: number) {
  /** A ring: the next entry goes to `total % max`. */
  const ring: Entry[] = []
  let total = 0
  return {
    add(entry: Entry) {
      if (max > 0) ring[total % max] = entry
      total++
    },
    /** The last `count`, oldest of them first. */
    latest(count = max): readonly Entry[] {
      const wanted = Math.min(Math.max(0, count), ring.length)
      return Array.from(
        { length: wanted },
        (_, index) => ring[(total - wanted + index) % max] as Entry,
      )
    },
    /** Ever added: more than is kept once the first has fallen out. */
    get total() {
      return total
    },
  }
}
