/**
 * Selects `fanout` peers for messages that not every peer needs. It picks the least recently
 * selected peers and breaks ties at random.
 */
import type { Random } from '../../../core/base/index.ts'

export class TargetChooser {
  readonly #random: Random
  /** For each peer, the value of `#choices` when the peer was last selected. */
  readonly #lastChosen = new Map<string, number>()
  #choices = 0

  constructor(random: Random) {
    this.#random = random
  }

  /** Returns at most `fanout` of the given peers. */
  choose(peers: readonly string[], fanout: number): string[] {
    this.#choices++
    const chosen = this.#random
      .sample(peers, peers.length)
      .sort((a, b) => (this.#lastChosen.get(a) ?? 0) - (this.#lastChosen.get(b) ?? 0))
      .slice(0, Math.max(0, fanout))
    for (const peer of chosen) this.#lastChosen.set(peer, this.#choices)
    return chosen
  }

  /** Drops the state kept about a peer. */
  forget(peer: string): void {
    this.#lastChosen.delete(peer)
  }
}
