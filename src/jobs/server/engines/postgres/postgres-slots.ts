/** The slots of a queue that nodes share. The database applies the rules. */
import type { PostgresQueueState, PostgresQueueStore } from '../../../storage/index.ts'
import { type Lender, type QueueMessage, RUN_REPLACES_HEADER } from '../../../wire/index.ts'
import {
  ADVANCED_AT_ONCE,
  HOLDERS_LISTED,
  JOINED_LATELY_MS,
  LINES_AT_ONCE,
  type SlotStore,
  type SlotWait,
  SUSPECTS_AT_ONCE,
} from '../../front/jobs/slot-store.ts'
import type { QueueState } from '../../front/queue-state.ts'
import type { PostgresStepsQueue } from './postgres-steps.ts'

type SlotsQueue = Pick<PostgresStepsQueue, 'changed' | 'number'> & {
  /** Called when held runs have become messages. */
  begun(count: number): void
}

export class PostgresSlots implements SlotStore {
  readonly #state: QueueState
  readonly #store: PostgresQueueStore['jobs']['slots']
  readonly #queue: SlotsQueue
  /** Whether this node has ever known of a held run. Other queues cost no statement. */
  #isUsed = false
  /** The key at which the latest search for suspects has stopped. */
  #suspectsBefore: string | null = null
  #hasHeld = false
  #listener: (() => void) | undefined
  /** Whether a run that is being cancelled may be ready. A fetch that finds none clears it. */
  hasCancelling = false
  hasMoreSuspects = false

  constructor(state: QueueState, store: PostgresQueueStore, queue: SlotsQueue) {
    this.#state = state
    this.#store = store.jobs.slots
    this.#queue = queue
  }

  follow(listener: () => void): void {
    this.#listener = listener
  }

  async advance(): ReturnType<SlotStore['advance']> {
    const { number } = this.#queue
    const { begun, superseded } = await this.#store.advance(number, ADVANCED_AT_ONCE)
    this.#queue.begun(begun)
    if (begun > 0) this.#queue.changed()
    return { begun, superseded }
  }

  async lend(id: string, relay: string, lenders: readonly Lender[]): Promise<void> {
    await this.#store.lend(this.#queue.number, id, relay, lenders)
    this.look()
  }

  admit(id: string): Promise<void> {
    return this.#store.admit(this.#queue.number, id)
  }

  async expedite(id: string, beganMs?: number): Promise<void> {
    await this.#store.expedite(this.#queue.number, id, beganMs)
    this.hasCancelling = true
    this.#queue.changed()
  }

  slotWaitOf(id: string): Promise<SlotWait | undefined> {
    return this.#store.slotWaitOf(this.#queue.number, id, HOLDERS_LISTED)
  }

  blockersOf(id: string): Promise<readonly string[]> {
    return this.#store.blockersOf(this.#queue.number, id)
  }

  async nextSuspects(): Promise<readonly string[] | undefined> {
    this.hasMoreSuspects = false
    if (!this.#hasHeld) return undefined
    const { number } = this.#queue
    const { ids, nextKey } = await this.#store.suspects(
      number,
      this.#suspectsBefore,
      SUSPECTS_AT_ONCE,
    )
    this.#suspectsBefore = nextKey
    this.hasMoreSuspects = nextKey !== null
    return ids
  }

  idleBorrowers(): Promise<readonly string[]> {
    return this.#store.idleBorrowers(this.#queue.number, SUSPECTS_AT_ONCE)
  }

  async yieldSlot(id: string): Promise<void> {
    await this.#store.yieldSlot(this.#queue.number, id)
    this.look()
  }

  async longLines(): ReturnType<SlotStore['longLines']> {
    if (!this.#hasHeld) return []
    return this.#store.longLines(this.#queue.number, JOINED_LATELY_MS, LINES_AT_ONCE)
  }

  // --- events from the queue ---

  adding({ options }: QueueMessage): void {
    this.#isUsed ||= options.headers[RUN_REPLACES_HEADER] !== undefined
  }

  /** A run may have started or ended. */
  look(): void {
    if (this.#isUsed || (this.#state.config.max_open_per_key ?? null) !== null) this.#listener?.()
  }

  polled({ hasCancelling, hasSlotChanges, held }: PostgresQueueState): void {
    this.hasCancelling ||= hasCancelling
    this.#hasHeld = held > 0
    if (held === 0 && !hasSlotChanges) return
    this.#isUsed = true
    this.look()
  }
}
