/**
 * Limits how many new destinations each advertiser may add to a table of bounded size.
 *
 * An advertiser may introduce destinations only while its own count is below the number of free
 * slots (a dynamic threshold: Choudhury and Hahne, IEEE/ACM ToN 6(2), 1998). A single advertiser
 * can fill half of the table, the next one half of the rest, and an advertiser that has introduced
 * few always finds room. A flood of invented destinations therefore stops by itself and does not
 * displace those of other advertisers.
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

  /**
   * Charges a destination to another advertiser, because the one that introduced it no longer
   * offers it.
   */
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
