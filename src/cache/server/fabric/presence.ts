/**
 * Tracks which nodes were unreachable, and for how long.
 *
 * Nodes remember deletions for a limited time only. When a partition heals after a longer time than
 * that, the smaller side may hold entries that were deleted in the meantime, and the larger side no
 * longer remembers those deletions. So the nodes on the smaller side drop their old entries. Both
 * sides reach the same conclusion independently, by counting the nodes that returned and the nodes
 * that stayed.
 */
import type { Clock } from '../../../core/base/index.ts'
import type { CachePeer } from './peers.ts'

export interface PresenceDeps {
  readonly clock: Clock
  readonly nodeId: string
  readonly peers: () => readonly CachePeer[]
  /**
   * Returns how long changes are remembered, which is the longest tolerable absence. It may be 0
   * under a heavy write load.
   */
  readonly awayMs: () => number
  /**
   * How long the node was down before this process started, if it kept its copies from the earlier
   * run. It is 0 if the node kept none.
   */
  readonly downMs: number
}

export type Presence = ReturnType<typeof createPresence>

/** A node that is unreachable for less than this does not count as absent. */
const MISSED_MS = 5_000
/** How long a returned node is distrusted. By then it has dropped its old entries. */
const DOUBTFUL_MS = 10_000
const FORGOTTEN_MS = 7 * 24 * 3_600_000

export function createPresence({ clock, downMs, nodeId, peers, ...deps }: PresenceDeps) {
  const startedMs = clock.monotonic()
  const seenMs = new Map<string, number>()
  /** The nodes that have returned since the last decision about which side is the smaller one. */
  const returned = new Set<string>()
  const doubtful = new Map<string, number>()
  const awayMs = (): number => Math.max(MISSED_MS, deps.awayMs())

  function absentMs(id: string): number {
    return clock.monotonic() - (seenMs.get(id) ?? startedMs - downMs)
  }

  /**
   * Returns whether a peer has been running for long enough to count. A recently started node
   * cannot have missed a deletion, and cannot know of one that others missed.
   */
  function isOld({ since }: Pick<CachePeer, 'since'>): boolean {
    return since !== undefined && clock.wall() - since > awayMs() / 1000
  }

  function isSmallerPart(present: readonly CachePeer[]): boolean {
    const stayed = present
      .filter((peer) => !returned.has(peer.nodeId) && isOld(peer))
      .map((peer) => peer.nodeId)
    if (clock.monotonic() - startedMs > awayMs()) stayed.push(nodeId)
    if (stayed.length !== returned.size) return stayed.length < returned.size
    const [first] = [...stayed, ...returned].sort()
    return first !== undefined && returned.has(first)
  }

  return {
    /**
     * Checks which peers are reachable. Call it every few seconds.
     * @returns The peers that have become reachable, and whether this node is on the side of a
     *   partition that must drop its old entries.
     */
    look(): { readonly appeared: readonly CachePeer[]; readonly wasAway: boolean } {
      const nowMs = clock.monotonic()
      const present = peers()
      const appeared: CachePeer[] = []
      let isSettled = true
      for (const peer of present) {
        const missedMs = absentMs(peer.nodeId)
        if (!seenMs.has(peer.nodeId) || missedMs > MISSED_MS) appeared.push(peer)
        if (missedMs > awayMs() && isOld(peer)) {
          returned.add(peer.nodeId)
          doubtful.set(peer.nodeId, nowMs)
          isSettled = false
        }
        seenMs.set(peer.nodeId, nowMs)
      }
      forgetBefore(nowMs - DOUBTFUL_MS, doubtful)
      forgetBefore(nowMs - FORGOTTEN_MS, seenMs)
      // Do not decide while nodes are still returning, because more nodes of the same side may be
      // about to appear.
      const isJudged = isSettled && returned.size > 0
      const wasAway = isJudged && isSmallerPart(present)
      if (isJudged) returned.clear()
      return { appeared, wasAway }
    },
    /**
     * Returns whether a node has only just returned from a long absence and may still hold deleted
     * entries.
     */
    isDoubtful: (id: string): boolean => doubtful.has(id) || absentMs(id) > awayMs(),
  }
}

function forgetBefore(beforeMs: number, times: Map<string, number>): void {
  for (const [id, atMs] of times) if (atMs < beforeMs) times.delete(id)
}
