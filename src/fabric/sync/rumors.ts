/**
 * News that waits to be sent: the records, and the peers that need not get it, since they sent it
 * or have it by now.
 */
import type { Clock } from '../../base/index.ts'
import { RUMORS_MAX } from './constants.ts'

export interface Rumor {
  readonly knownTo: Set<string>
  /** Only a beat: no content changed. */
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
     * @param peer has it already.
     * @param isUrgent content changed, not only a beat
     */
    note(nodeId: string, peer: string | undefined, isUrgent: boolean): void {
      // Newer than the waiting news: peers that had that do not have this.
      const knownTo = new Set(peer === undefined ? [] : [peer])
      const older = waiting.get(nodeId)
      if (older === undefined && waiting.size >= RUMORS_MAX) return
      // In its old place: the first one has waited longest.
      waiting.set(nodeId, {
        knownTo,
        isBeat: !isUrgent && older?.isBeat !== false,
        sinceMs: older?.sinceMs ?? clock.monotonic(),
      })
      hasUrgent ||= isUrgent
    },
    /** A peer has the news already; does nothing when the record is not waiting. */
    knownTo: (nodeId: string, peer: string) => void waiting.get(nodeId)?.knownTo.add(peer),
    /** Whether any news has waited for this long, ms. */
    hasWaited(ms: number): boolean {
      for (const { sinceMs } of waiting.values()) return clock.monotonic() - sinceMs >= ms
      return false
    },
    /**
     * The records of waiting beats that a peer lacks, which it now gets. A beat that `enough` peers
     * have waits no longer.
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
    /** Removes and returns all waiting news, with the peers that have it. */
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
