/**
 * Tombstones keep other nodes from bringing back the record of an owner that has departed, whose
 * lease has expired, or that was refused.
 *
 * Gossip carries a node's announcements for a while after the node has gone. A tombstone records
 * the last announcement to ignore, and a later announcement shows that the node is alive.
 * Tombstones are limited in both lifetime and number.
 */
import { TOMBSTONES_MAX } from './constants.ts'

export type TombstoneReason = 'departed' | 'expired' | 'refused'

export interface Tombstone {
  readonly reason: TombstoneReason
  /** Announcements dated at or before this time, in Unix seconds, are ignored. */
  readonly departedAt: number
  /** The epoch of the record that ended, or 0 if the record was unversioned. */
  readonly epoch: number
  readonly version: number
  readonly beat: number
  /** The monotonic time, in milliseconds, after which the tombstone may be dropped. */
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
    /** Returns a node's tombstone, unless it has expired. */
    get(nodeId: string, nowMs: number): Tombstone | undefined {
      const stone = stones.get(nodeId)
      return stone === undefined || nowMs > stone.untilMs ? undefined : stone
    },
    delete(nodeId: string): void {
      stones.delete(nodeId)
    },
    /** Drops the tombstones that have expired. */
    prune(nowMs: number): void {
      for (const [nodeId, stone] of stones) if (nowMs > stone.untilMs) stones.delete(nodeId)
    },
  }
}

/**
 * Returns true if a tombstone still applies to this state of a versioned record. After a departure,
 * only a later epoch overrides the tombstone, because a departed process does not return. After a
 * lease has expired, a later heartbeat overrides it too, because the earlier heartbeats may simply
 * have been lost. A refused record is checked again when its version changes.
 */
export function covers(
  stone: Tombstone,
  record: { readonly epoch: number; readonly version: number; readonly beat: number },
): boolean {
  if (record.epoch !== stone.epoch) return record.epoch < stone.epoch
  if (stone.reason === 'departed') return true
  return stone.reason === 'refused' ? record.version <= stone.version : record.beat <= stone.beat
}
