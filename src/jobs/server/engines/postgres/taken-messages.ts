/**
 * Measures the deliveries of a queue in PostgreSQL. The database does not report which consumer had
 * a message, so this node remembers that for the messages that it delivered itself.
 */
import { type Clock, copiedText } from '../../../../core/base/index.ts'
import type { ReceivedQueueMessage } from '../../../wire/index.ts'
import type { MessageMeters, MeteredMessage } from '../../front/counts/message-meters.ts'

interface Taken extends MeteredMessage {
  readonly takenMs?: number
}

/**
 * The limit on remembered messages. A message that is settled through another node stays here until
 * newer ones evict it.
 */
const TAKEN_MAX = 5_000
const CONSUMERS_MAX = 1_000

export class TakenMessages {
  readonly #clock: Clock
  readonly #meters: MessageMeters
  readonly #queue: string
  readonly #taken = new Map<string, Taken>()
  readonly #acknowledgedMs = new Map<string, number>()

  constructor(clock: Clock, meters: MessageMeters, queue: string) {
    this.#clock = clock
    this.#meters = meters
    this.#queue = queue
  }

  delivered(messages: readonly ReceivedQueueMessage[], consumer: string | undefined): void {
    const takenMs = this.#clock.monotonic()
    for (const message of messages) {
      const { message_id: id, options } = message
      if (this.#taken.size >= TAKEN_MAX)
        this.#taken.delete(this.#taken.keys().next().value as string)
      this.#taken.set(id, { id, consumer, key: options.fair_key, takenMs })
      this.#meters.delivered(this.#queue, message, message.attempt, consumer, takenMs)
    }
  }

  handled(id: string, consumer: string | undefined, ms: number, nowMs: number): void {
    const times = this.#acknowledgedMs
    const latestMs = times.get(consumer ?? '')
    if (latestMs !== nowMs)
      times.set(latestMs === undefined ? copiedText(consumer ?? '') : (consumer ?? ''), nowMs)
    if (times.size > CONSUMERS_MAX) times.delete(times.keys().next().value as string)
    this.#meters.handled(this.#queue, this.#take(id, consumer), ms, nowMs)
  }

  /** @param consumer An empty string stands for the subscribers of this node. */
  acknowledgedMs(consumer: string): number | undefined {
    return this.#acknowledgedMs.get(consumer)
  }

  failed(id: string, consumer: string | undefined, error: string): void {
    const taken = this.#take(id, consumer)
    const ms = taken.takenMs === undefined ? undefined : this.#clock.monotonic() - taken.takenMs
    this.#meters.failed(this.#queue, taken, error, ms)
  }

  #take(id: string, consumer: string | undefined): Taken {
    const taken = this.#taken.get(id)
    this.#taken.delete(id)
    return taken ?? { id, consumer, key: undefined }
  }
}
