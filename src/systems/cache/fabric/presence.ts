/**
 * Who was away, and for how long.
 *
 * Nodes know of deletions for a limited time only. When parts of a fabric meet again after a longer
 * one, the smaller part may hold entries that were deleted meanwhile, and the larger part does not
 * know it any more. So the nodes of the smaller part drop what is old. Both parts come to the same
 * result by themselves: each counts who came back and who stayed.
 */
import type { Clock } from '../../../base/index.ts'
import type { CachePeer } from './peers.ts'

export interface PresenceDeps {
  readonly clock: Clock
  readonly nodeId: string
  readonly peers: () => readonly CachePeer[]
  /** For how long changes are known; longer is too long. It may be 0 while a lot is written. */
  readonly awayMs: () => number
  /** How long before this process the node last ran, with the copies it has now. 0: it has none. */
  readonly downMs: number
}

export type Presence = ReturnType<typeof createPresence>

/** Being out of reach for a moment is no absence. */
const MISSED_MS = 5_000
/** Until then whoever came back has dropped what is old. */
const DOUBTFUL_MS = 10_000
const FORGOTTEN_MS = 7 * 24 * 3_600_000

export function createPresence({ clock, downMs, nodeId, peers, ...deps }: PresenceDeps) {
  const startedMs = clock.monotonic()
  const seenMs = new Map<string, number>()
  /** Since the last judgement. */
  const returned = new Set<string>()
  const doubtful = new Map<string, number>()
  const awayMs = (): number => Math.max(MISSED_MS, deps.awayMs())

  function absentMs(id: string): number {
    return clock.monotonic() - (seenMs.get(id) ?? startedMs - downMs)
  }

  /**
   * Who has not been there for long can not have missed anything, nor know anything that others
   * missed.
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
     * To be called every few seconds.
     * @returns peers that could not be reached before, and whether this node is of the part that
     *   was away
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
      // Others of that part may be about to appear.
      const isJudged = isSettled && returned.size > 0
      const wasAway = isJudged && isSmallerPart(present)
      if (isJudged) returned.clear()
      return { appeared, wasAway }
    },
    /** It came back just now, and may hold what was deleted. */
    isDoubtful: (id: string): boolean => doubtful.has(id) || absentMs(id) > awayMs(),
  }
}

function forgetBefore(beforeMs: number, times: Map<string, number>): void {
  for (const [id, atMs] of times) if (atMs < beforeMs) times.delete(id)
}
