/**
 * What a process keeps up in the database while it may take deliveries: its reserved connection,
 * its epoch and its heartbeat. An idle call of `work` needs none of it.
 */
import type { Database } from '../../../core/storage/postgres/database.ts'
import type { Epochs } from '../../../core/storage/postgres/epochs.ts'
import type { Heartbeats } from './heartbeats.ts'

export class Presence {
  readonly #database: Database
  readonly #epochs: Epochs
  readonly #heartbeats: Heartbeats
  #starting: Promise<void> | undefined

  constructor(database: Database, epochs: Epochs, heartbeats: Heartbeats) {
    this.#database = database
    this.#epochs = epochs
    this.#heartbeats = heartbeats
  }

  /** It does nothing after its first call, or after {@link stop}. */
  start(): Promise<void> {
    this.#starting ??= this.#start()
    return this.#starting
  }

  /** It waits for a start that is under way, and never rejects. */
  async stop(): Promise<void> {
    this.#starting ??= Promise.resolve()
    await this.#starting.catch(() => {})
    this.#epochs.stop()
    this.#heartbeats.stop()
  }

  async #start(): Promise<void> {
    const entered = this.#epochs.start().then(() => this.#heartbeats.beat())
    await Promise.all([this.#database.expand(), entered])
    this.#heartbeats.start()
  }
}
