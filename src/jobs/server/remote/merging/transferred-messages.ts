/**
 * Records which messages of merged queues this node has received. Each record is written in the
 * same transaction as its message: either both are stored or neither is.
 */
import type { Env } from '../../../../core/base/index.ts'
import type { NodeStorage } from '../../../../core/storage/index.ts'

/**
 * The storage namespace. A key consists of the source queue's claim and the message's number in
 * that queue.
 */
const TAKEN = 'queue.taken'
/**
 * How long the records are kept. A node that fails during a move and stays down for longer could
 * transfer a message twice.
 */
const KEPT_MS = 30 * 86_400_000

export class TransferredMessages {
  readonly #clock: Env['clock']
  readonly #storage: () => NodeStorage | undefined
  /** The received message numbers, by claim. */
  readonly #known = new Map<string, Promise<Set<number>>>()

  constructor(clock: Env['clock'], storage: () => NodeStorage | undefined) {
    this.#clock = clock
    this.#storage = storage
  }

  /**
   * Returns the numbers of the messages received from a queue. Rejects with `StorageError` if the
   * read fails.
   */
  of(claim: string): Promise<Set<number>> {
    const known = this.#known.get(claim)
    if (known !== undefined) return known
    const reading = this.#read(claim)
    this.#known.set(claim, reading)
    reading.catch(() => this.#known.delete(claim))
    return reading
  }

  /**
   * Records received messages. Rejects with `StorageError` if the write fails.
   * @param storing The write of the messages, which has begun in the same `Queue.together`.
   */
  async note(claim: string, numbers: readonly number[], storing: Promise<void>): Promise<void> {
    const keys = this.#storage()?.keys
    const endsMs = this.#clock.wall() * 1000 + KEPT_MS
    const writing = numbers.map((number) => keys?.put(TAKEN, keyOf(claim, number), '', endsMs))
    try {
      await Promise.all([storing, ...writing])
    } catch (error) {
      // The queue may have failed before it began its write. The retry skips what it has stored.
      await this.#remove(claim, numbers)
      throw error
    }
    const known = await this.of(claim)
    for (const number of numbers) known.add(number)
  }

  async #remove(claim: string, numbers: readonly number[]): Promise<void> {
    const known = await this.of(claim)
    for (const number of numbers) known.delete(number)
    const keys = this.#storage()?.keys
    await Promise.all(numbers.map((number) => keys?.remove(TAKEN, keyOf(claim, number))))
  }

  /**
   * Removes all records for a source queue that no longer exists, and so cannot resend anything.
   */
  async forget(claim: string): Promise<void> {
    const numbers = [...(await this.of(claim))]
    await this.#remove(claim, numbers)
    this.#known.delete(claim)
  }

  async #read(claim: string): Promise<Set<number>> {
    const keys = this.#storage()?.keys
    const found = (await keys?.list(TAKEN, `${claim}/`, this.#clock.wall() * 1000)) ?? []
    return new Set(found.map(({ key }) => Number(key.slice(claim.length + 1))))
  }
}

function keyOf(claim: string, number: number): string {
  return `${claim}/${number}`
}
