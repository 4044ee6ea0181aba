/**
 * Piggybacks non-urgent messages on other frames. These are heartbeats, and the comparisons of
 * catalogs that have not changed.
 *
 * An idle process is woken for each frame, and waking up costs more than reading one more frame.
 * Failure detection sends a frame to a random neighbour about once a second and gets a reply.
 * Heartbeats that both ends add to those exchanges spread as fast as if they were sent separately,
 * and reach more nodes.
 */
import type { Clock } from '../../../core/base/index.ts'
import type { MeshLinks } from '../peers/links.ts'
import type { Comparison } from './comparison.ts'
import { BEAT_WAIT_MS, ROUND_MS_MAX } from './constants.ts'
import type { Rumors } from './rumors.ts'

export interface PiggybackDeps {
  readonly clock: Pick<Clock, 'monotonic'>
  readonly links: MeshLinks
  readonly rumors: Rumors
  readonly comparison: Comparison
  /** Returns the number of peers that are sent each rumor. */
  fanout(): number
  sendBeats(peer: string, owners: readonly string[]): void
}

export type Piggyback = ReturnType<typeof createPiggyback>

export function createPiggyback({
  clock,
  comparison,
  fanout,
  links,
  rumors,
  sendBeats,
}: PiggybackDeps) {
  let lastMs = Number.NEGATIVE_INFINITY
  let areBeatsCarried = false
  /** Returns true if other frames are sent often enough to be worth waiting for. */
  const isFrequent = (): boolean => clock.monotonic() - lastMs <= ROUND_MS_MAX

  return {
    /**
     * Called just before another frame is sent to a peer. The waiting messages are sent first, so
     * that the peer's reply can take them into account.
     */
    sendWaiting(peer: string): void {
      if (!links.has(peer, 'sync/1')) return
      lastMs = clock.monotonic()
      comparison.sendWaiting(peer)
      if (!areBeatsCarried || rumors.size === 0) return
      const owners = rumors.beatsFor(peer, Math.min(fanout(), links.connectedWith('sync/1').length))
      if (owners.length > 0) sendBeats(peer, owners)
    },
    isFrequent,
    /** Returns how long heartbeats may currently wait, in milliseconds. */
    beatWaitMs(): number {
      // Piggyback heartbeats only if all peers are in one cluster. Few links may lead to another
      // cluster, and heartbeats that go to whichever five peers come next could miss those links.
      areBeatsCarried =
        new Set(links.connectedWith('sync/1').map((peer) => links.clusterOf(peer))).size === 1
      return areBeatsCarried && isFrequent() ? BEAT_WAIT_MS : 0
    },
  }
}
