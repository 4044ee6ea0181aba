/**
 * The workload of one publisher and its subscribers, for brokers with or without acknowledgements.
 * A publication counts as in flight until its last subscriber has received it, and only then is the
 * next one sent. The measurement ends with the last delivery.
 */
import type { FanOutInput } from './fan-out.ts'

export class DeliveryWindow {
  readonly #subscribers: number
  readonly #payload: string
  readonly #publish: () => void
  /** The number of messages that each subscriber has received in this run. */
  readonly #received: Uint32Array
  /**
   * For each publication in flight, the number of subscribers that have received it. The index is
   * the publication's number modulo the window size.
   */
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

  /** Runs the load and returns the deliveries per second, summed over all subscribers. */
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
   * Call this for each message that reaches a subscriber, with the payload as an application would
   * use it.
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
