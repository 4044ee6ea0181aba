/**
 * A rumor is a record's new stamp that is waiting to be sent. `knownTo` holds the peers that need
 * not be sent it, because they sent it or have received it since.
 */
import type { Clock } from '../../../core/base/index.ts'
import { RUMORS_MAX } from './constants.ts'

export interface Rumor {
  readonly knownTo: Set<string>
  /** True if only the heartbeat is new and the record's content is unchanged. */
  readonly isBeat: boolean
  readonly sinceMs: number
}

export type Rumors = ReturnType<typeof createRumors>

export function createRumors(clock: Pick<Clock, 'monotonic'>) {
  let waiting = new Map<string, Rumor>()
  let hasUrgent = false

  return {
    get size(): number {
      return waiting.size
    },
    get hasUrgent(): boolean {
      return hasUrgent
    },
    /**
     * Queues a rumor about a node's record.
     * @param peer The peer that already has the new stamp, if any.
     * @param isUrgent True if the content changed, not just the heartbeat.
     */
    note(nodeId: string, peer: string | undefined, isUrgent: boolean): void {
      // This rumor is newer than any waiting one, so the peers that had the older one do not have
      // this one.
      const knownTo = new Set(peer === undefined ? [] : [peer])
      const older = waiting.get(nodeId)
      if (older === undefined && waiting.size >= RUMORS_MAX) return
      // An existing rumor keeps its position in the map, so the first entry has always waited
      // longest.
      waiting.set(nodeId, {
        knownTo,
        isBeat: !isUrgent && older?.isBeat !== false,
        sinceMs: older?.sinceMs ?? clock.monotonic(),
      })
      hasUrgent ||= isUrgent
    },
    /**
     * Records that a peer already has a rumor. Does nothing if no rumor about the record is
     * waiting.
     */
    knownTo: (nodeId: string, peer: string) => void waiting.get(nodeId)?.knownTo.add(peer),
    /** Returns true if any rumor has waited for at least `ms` milliseconds. */
    hasWaited(ms: number): boolean {
      for (const { sinceMs } of waiting.values()) return clock.monotonic() - sinceMs >= ms
      return false
    },
    /**
     * Returns the owners of the waiting heartbeats that a peer lacks, and marks those as known to
     * the peer. A heartbeat is removed from the queue once `enough` peers have it.
     */
    beatsFor(peer: string, enough: number): string[] {
      const lacking: string[] = []
      for (const [nodeId, { isBeat, knownTo }] of waiting) {
        if (!isBeat) continue
        if (knownTo.size < enough && nodeId !== peer && !knownTo.has(peer)) {
          lacking.push(nodeId)
          knownTo.add(peer)
        }
        if (knownTo.size >= enough) waiting.delete(nodeId)
      }
      return lacking
    },
    /** Removes and returns all waiting rumors, each with the peers that already have it. */
    take(): Map<string, Rumor> {
      const taken = waiting
      waiting = new Map()
      hasUrgent = false
      return taken
    },
    clear(): void {
      waiting = new Map()
      hasUrgent = false
    },
  }
}
