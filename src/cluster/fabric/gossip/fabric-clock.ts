/**
 * This node's vector clock: the highest known counter of each node, for a bounded number of nodes.
 *
 * Every message carries the clock, so the counters of departed nodes are dropped, and nodes beyond
 * the limit are not added.
 */
import { emptyClock, mergeClocks, type VectorClock } from '../../../core/base/index.ts'
import { CLOCK_ENTRIES_MAX } from './constants.ts'

export type FabricClock = ReturnType<typeof createFabricClock>

export function createFabricClock(self: string) {
  let current: VectorClock = emptyClock

  function keep(wanted: (nodeId: string) => boolean): void {
    const entries = Object.entries(current)
    const kept = entries.filter(([nodeId]) => nodeId === self || wanted(nodeId))
    if (kept.length < entries.length) current = Object.fromEntries(kept)
  }

  return {
    get current(): VectorClock {
      return current
    },
    merge(clock: VectorClock): void {
      const merged = mergeClocks(current, clock)
      if (merged === current) return
      const known = current
      current = merged
      if (Object.keys(merged).length <= CLOCK_ENTRIES_MAX) return
      let room = CLOCK_ENTRIES_MAX - Object.keys(known).length
      keep((nodeId) => Object.hasOwn(known, nodeId) || room-- > 0)
    },
    forget: (nodeId: string) => keep((known) => known !== nodeId),
    /** Drops every node for which the predicate returns false. This node is always kept. */
    prune: keep,
  }
}
