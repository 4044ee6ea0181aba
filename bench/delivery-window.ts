/**
 * The load of one publisher with its subscribers, for brokers with and without acknowledgements: a
 * publication is in flight until its last subscriber has it, and only then does the next one
 * follow. The clock stops with the last delivery.
 */
import type { FanOutInput } from './fan-out.ts'

export class DeliveryWindow {
  readonly #subscribers: number
  readonly #payload: string
  readonly #publish: () => void
  /** Messages that each subscriber has got in this run. */
  readonly #received: Uint32Array
  /** Subscribers that have a publication in flight, by its number modulo the size of the window. */
  #reached = new Uint32Array(0)
  #published = 0
  #completed = 0
  #endMs = 0
  #finish = (): void => {}

  constructor(subscribers: number, payload: string, publish: () => void) {
    this.#subscribers = subscribers
    this.#payload = payload
    this.#publish = publish
    this.#received = new Uint32Array(subscribers)
  }

  /** Deliveries a second, over all subscribers. */
  async deliveries({ inFlight, seconds }: FanOutInput): Promise<number> {
    const { promise, resolve } = Promise.withResolvers<void>()
    const beganMs = performance.now()
    this.#finish = resolve
    this.#endMs = beganMs + seconds * 1000
    this.#received.fill(0)
    this.#reached = new Uint32Array(inFlight)
    this.#published = inFlight
    this.#completed = 0
    for (let i = 0; i < inFlight; i++) this.#publish()
    await promise
    return (this.#completed * this.#subscribers * 1000) / (performance.now() - beganMs)
  }

  /**
   * Call it for each message that reaches a subscriber, with the value that its program would use.
   */
  delivered(subscriber: number, payload: unknown): void {
    if (payload !== this.#payload) throw new Error(`a subscriber got ${String(payload)}`)
    const number = this.#received[subscriber] as number
    this.#received[subscriber] = number + 1
    const slot = number % this.#reached.length
    const reached = (this.#reached[slot] as number) + 1
    this.#reached[slot] = reached % this.#subscribers
    if (reached < this.#subscribers) return
    this.#completed++
    if (performance.now() < this.#endMs) {
      this.#published++
      this.#publish()
    } else if (this.#completed === this.#published) this.#finish()
  }
}
