/**
 * Owners whose records must not come back through other nodes: those that said goodbye, those whose
 * lease ended, and those refused.
 *
 * Gossip still carries the announcements of a node for a while after it has gone. A tombstone
 * remembers up to which announcement they are ignored; a later one shows that the node lives.
 * Tombstones are bounded in time and number.
 */
import { TOMBSTONES_MAX } from './constants.ts'

export type TombstoneReason = 'departed' | 'expired' | 'refused'

export interface Tombstone {
  readonly reason: TombstoneReason
  /** Unix seconds: announcements with an earlier or equal time are ignored. */
  readonly departedAt: number
  /** Epoch of the record that ended; 0 when it had no versions. */
  readonly epoch: number
  readonly version: number
  readonly beat: number
  /** Monotonic milliseconds at which the tombstone may be dropped. */
  readonly untilMs: number
}

export function createTombstones() {
  const stones = new Map<string, Tombstone>()

  return {
    get size(): number {
      return stones.size
    },
    set(nodeId: string, stone: Tombstone): void {
      stones.delete(nodeId)
      if (stones.size >= TOMBSTONES_MAX) stones.delete(stones.keys().next().value as string)
      stones.set(nodeId, stone)
    },
    /** A tombstone that still counts. */
    get(nodeId: string, nowMs: number): Tombstone | undefined {
      const stone = stones.get(nodeId)
      return stone === undefined || nowMs > stone.untilMs ? undefined : stone
    },
    delete(nodeId: string): void {
      stones.delete(nodeId)
    },
    /** Drops those that have expired. */
    prune(nowMs: number): void {
      for (const [nodeId, stone] of stones) if (nowMs > stone.untilMs) stones.delete(nodeId)
    },
  }
}

/**
 * Whether a tombstone covers a versioned record. After a goodbye, only a later epoch counts: a
 * departed process does not return. After the end of a lease, a later beat counts too: its beats
 * may only have been lost. A refused record is accepted for a new check when it changes.
 */
export function covers(
  stone: Tombstone,
  record: { readonly epoch: number; readonly version: number; readonly beat: number },
): boolean {
  if (record.epoch !== stone.epoch) return record.epoch < stone.epoch
  if (stone.reason === 'departed') return true
  return stone.reason === 'refused' ? record.version <= stone.version : record.beat <= stone.beat
}
