/** Runs the statements of a client one at a time, so that it needs only one connection. */
import {
  DEADLOCK,
  DEADLOCK_ATTEMPTS_MAX,
  sqlStateOf,
} from '../../../../core/storage/postgres/postgres-error.ts'
import type { Query } from '../../../../core/storage/postgres/query.ts'
import { clientError } from './client-errors.ts'

/** The source of a client's connection. */
export interface Connector {
  /** Describes the database in error messages. */
  readonly place: string
  /** The option of `connect` that names the database. */
  readonly option: string
  /**
   * Finds a connection that is alive. The caller must use the result for exactly one statement.
   * Both reject with the errors of the driver.
   */
  next(): Promise<Query>
  close(): Promise<void>
}

const RECENT_MS = 10_000
const TEST_MS = { recent: 8_000, idle: 2_000 }

/**
 * Returns how long the test of a connection may take. A firewall can drop an idle connection
 * without telling either end. One that was used recently more likely waits for a busy pooler.
 */
export function testLimitMs(idleMs: number): number {
  return idleMs < RECENT_MS ? TEST_MS.recent : TEST_MS.idle
}

interface Waiting extends PromiseWithResolvers<unknown[]> {
  readonly text: string
  readonly values: readonly unknown[]
  attempts: number
}

export class SerialStatementQueue {
  readonly #connector: Connector
  /** The client's limit on open calls bounds this list. */
  readonly #waiting: Waiting[] = []
  #running: Promise<void> | undefined

  constructor(connector: Connector) {
    this.#connector = connector
  }

  readonly query: Query = <Row>(text: string, values: readonly unknown[] = []) => {
    const waiting = { ...Promise.withResolvers<unknown[]>(), text, values, attempts: 0 }
    this.#waiting.push(waiting)
    this.#running ??= this.#runAll()
    return waiting.promise as Promise<Row[]>
  }

  /** Lets the statements finish that run or wait, and then closes the connection. */
  async close(): Promise<void> {
    await this.#running
    await this.#connector.close()
  }

  /** Closes the connection unless it is in use. The next statement opens another. */
  async disconnect(): Promise<void> {
    if (this.#running === undefined) await this.#connector.close()
  }

  async #runAll(): Promise<void> {
    while (this.#waiting.length > 0) {
      try {
        await this.#runFirst(await this.#connector.next())
      } catch (error) {
        // Each of the other statements would wait just as long for a connection.
        const failure = clientError(error, this.#connector)
        for (const { reject } of this.#waiting.splice(0)) reject(failure)
      }
    }
    this.#running = undefined
  }

  /** Never rejects. */
  async #runFirst(query: Query): Promise<void> {
    const first = this.#waiting.shift() as Waiting
    try {
      first.resolve(await query(first.text, first.values))
    } catch (error) {
      if (sqlStateOf(error) === DEADLOCK && ++first.attempts < DEADLOCK_ATTEMPTS_MAX)
        this.#waiting.unshift(first)
      else first.reject(clientError(error, this.#connector))
    }
  }
}
