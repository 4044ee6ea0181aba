/**
 * Lets the first of the children that a run starts together get the run's slot first. Their
 * requests run concurrently, so the offer to a later child could otherwise be stored sooner. That
 * child would then begin first, and might wait for ever for the work of its sibling.
 *
 * The later offers do not wait for each other, which would slow down a large fan-out.
 */
export class OfferOrder {
  /** The start that is under way and came first, by the name of the child's queue. */
  readonly #first = new Map<string, Promise<unknown>>()

  /** @param start Awaits its argument before it offers the slot. That promise never rejects. */
  run<T>(queue: string, start: (turn?: Promise<unknown>) => Promise<T>): Promise<T> {
    const earlier = this.#first.get(queue)
    const started = start(earlier)
    const forget = (): boolean => this.#first.delete(queue)
    if (earlier === undefined) this.#first.set(queue, started.then(forget, forget))
    return started
  }
}
