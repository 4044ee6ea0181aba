/**
 * Limits how many new destinations each advertiser may add to a table of bounded size.
 *
 * An advertiser may introduce as many destinations as are still free (a dynamic threshold:
 * Choudhury and Hahne, IEEE/ACM ToN 6(2), 1998). Alone it gets half of the table, the next one half
 * of the rest, and there is always room for one that has introduced few. So a flood of invented
 * destinations stops by itself, and takes nothing from others.
 */
export class DestinationQuota {
  readonly #capacity: number
  readonly #introduced = new Map<string, number>()
  #used = 0

  constructor(capacity: number) {
    this.#capacity = capacity
  }

  get used(): number {
    return this.#used
  }

  admits(peer: string): boolean {
    return (this.#introduced.get(peer) ?? 0) < this.#capacity - this.#used
  }

  add(peer: string): void {
    this.#change(peer, 1)
    this.#used++
  }

  remove(peer: string): void {
    this.#change(peer, -1)
    this.#used--
  }

  /** The destination stays, although the advertiser that introduced it no longer offers it. */
  transfer(from: string, to: string): void {
    this.#change(from, -1)
    this.#change(to, 1)
  }

  #change(peer: string, by: number): void {
    const count = (this.#introduced.get(peer) ?? 0) + by
    if (count === 0) this.#introduced.delete(peer)
    else this.#introduced.set(peer, count)
  }
}
