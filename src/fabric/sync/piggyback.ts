/**
 * What is not urgent is piggybacked on other frames: beats, and comparisons of catalogs that have
 * not changed.
 *
 * A process that sleeps is woken for each frame, and that costs it more than to read another one.
 * Failure detection sends something to a neighbour about once a second, in random order, and gets
 * an answer. Beats that both ends add spread as fast as by themselves, and reach more nodes.
 */
import type { Clock } from '../../base/index.ts'
import type { MeshLinks } from '../peers/links.ts'
import type { Comparison } from './comparison.ts'
import { BEAT_WAIT_MS, ROUND_MS_MAX } from './constants.ts'
import type { Rumors } from './rumors.ts'

export interface PiggybackDeps {
  readonly clock: Pick<Clock, 'monotonic'>
  readonly links: MeshLinks
  readonly rumors: Rumors
  readonly comparison: Comparison
  /** Number of peers that get a piece of news. */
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
  /** Whether peers are sent enough for something to wait for it. */
  const isFrequent = (): boolean => clock.monotonic() - lastMs <= ROUND_MS_MAX

  return {
    /**
     * Something is about to be sent to this peer. What waits for that goes first, so that the
     * answer can take it into account.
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
    /** How long beats may wait now, ms. */
    beatWaitMs(): number {
      // Few links may lead to another cluster. Beats that wait for any five peers could miss them.
      areBeatsCarried =
        new Set(links.connectedWith('sync/1').map((peer) => links.clusterOf(peer))).size === 1
      return areBeatsCarried && isFrequent() ? BEAT_WAIT_MS : 0
    },
  }
}
