/**
 * Which messages of queues that were merged into one of this node are here. The note of a message
 * is written in the turn in which the message is stored, and so in the same transaction: it is
 * there or not with the message.
 */
import type { Env } from '../../../base/index.ts'
import type { NodeStorage } from '../../../storage/index.ts'

/** Keys of the storage: claim of the other queue, and number of the message there. */
const TAKEN = 'queue.taken'
/**
 * A node that fails in the middle of a move may be away for so long, ms, before it could bring a
 * message again.
 */
const KEPT_MS = 30 * 86_400_000

export class TransferredMessages {
  readonly #clock: Env['clock']
  readonly #storage: () => NodeStorage | undefined
  /** By claim. */
  readonly #known = new Map<string, Promise<Set<number>>>()

  constructor(clock: Env['clock'], storage: () => NodeStorage | undefined) {
    this.#clock = clock
    this.#storage = storage
  }

  /**
   * Numbers of the messages that are here.
   * @throws StorageError (by way of the promise)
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
   * To be called in the turn in which the messages are stored.
   * @throws StorageError (by way of the promise)
   */
  async note(claim: string, numbers: readonly number[]): Promise<void> {
    const keys = this.#storage()?.keys
    const endsMs = this.#clock.wall() * 1000 + KEPT_MS
    const writing = numbers.map((number) => keys?.put(TAKEN, keyOf(claim, number), '', endsMs))
    await Promise.all(writing)
    const known = await this.of(claim)
    for (const number of numbers) known.add(number)
  }

  /** They could not be stored after all. */
  async remove(claim: string, numbers: readonly number[]): Promise<void> {
    const known = await this.of(claim)
    for (const number of numbers) known.delete(number)
    const keys = this.#storage()?.keys
    await Promise.all(numbers.map((number) => keys?.remove(TAKEN, keyOf(claim, number))))
  }

  /** The other queue has ended: nothing comes again. */
  async forget(claim: string): Promise<void> {
    const numbers = [...(await this.of(claim))]
    await this.remove(claim, numbers)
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
