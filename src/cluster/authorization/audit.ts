/**
 * A bounded audit log of discovery events, newest last. When it is full, each new entry replaces
 * the oldest one.
 */
export type AuditTrail<Entry> = ReturnType<typeof createAuditTrail<Entry>>

/**
 * Creates an empty audit log.
 * @param max The number of entries to keep. With 0, none are kept.
 */
export function createAuditTrail<Entry>(max: number) {
  /** This is a ring buffer: the next entry goes to index `total % max`. */
  const ring: Entry[] = []
  let total = 0
  return {
    add(entry: Entry) {
      if (max > 0) ring[total % max] = entry
      total++
    },
    /** Returns the last `count` entries, oldest first. */
    latest(count = max): readonly Entry[] {
      const wanted = Math.min(Math.max(0, count), ring.length)
      return Array.from(
        { length: wanted },
        (_, index) => ring[(total - wanted + index) % max] as Entry,
      )
    },
    /** The number of entries ever added, including those that have since been dropped. */
    get total() {
      return total
    },
  }
}
