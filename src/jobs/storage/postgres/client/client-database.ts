/** The database of a client without a node. Nothing connects until the first statement. */

import type { Query } from '../../../../core/storage/postgres/query.ts'
import { BorrowedConnection, type PostgresPool } from './borrowed-connection.ts'
import { ClientKnowledge, ClientStore } from './client-store.ts'
import { OwnConnection } from './own-connection.ts'
import { SchemaCheck } from './schema-check.ts'
import { SerialStatementQueue } from './serial-statement-queue.ts'

export interface ClientDatabaseOptions {
  /** A connection string, or the application's pool. */
  readonly source: string | PostgresPool
  readonly cluster: string
  onWarning(text: string): void
}

export class ClientDatabase {
  readonly store: ClientStore
  readonly #statements: SerialStatementQueue
  /** Transactions may have another user, and they count messages that are not committed yet. */
  readonly #ofTransactions: ClientKnowledge

  constructor({ cluster, onWarning, source }: ClientDatabaseOptions) {
    const connector =
      typeof source === 'string'
        ? new OwnConnection(source, onWarning)
        : new BorrowedConnection(source)
    const own = new ClientKnowledge(cluster, new SchemaCheck(connector.place, 'alike'))
    const check = new SchemaCheck('the database of the transaction', 'varying')
    this.#statements = new SerialStatementQueue(connector)
    this.store = new ClientStore(this.#statements.query, own)
    this.#ofTransactions = new ClientKnowledge(cluster, check)
  }

  /**
   * Returns a store that only reads, through the connection of a transaction. A second connection
   * might never come, because transactions can hold all those of a pool or a pooler.
   */
  storeIn(transaction: AskTransaction): ClientStore {
    return new ClientStore(transactionQuery(transaction), this.#ofTransactions)
  }

  disconnect(): Promise<void> {
    return this.#statements.disconnect()
  }

  close(): Promise<void> {
    return this.#statements.close()
  }
}

/** Runs the parts of a template literal, and resolves with the column `answer` of its one row. */
type AskTransaction = (parts: string[], values: string[]) => Promise<string | undefined>

/**
 * Runs reading statements in a transaction of the application. Its library may rename columns and
 * convert values in any way, so each statement takes only strings, and returns one JSON text.
 *
 * A statement must cast each parameter that is a list, or a string of another type than `text`.
 */
function transactionQuery(ask: AskTransaction): Query {
  return async <Row>(text: string, values: readonly unknown[] = []) => {
    const whole = `SELECT ' ' || json_agg(found)::text AS answer FROM (${text}\n) found`
    const [first = '', ...rest] = whole.split(/\$(\d+)/)
    const parts = [first]
    const texts: string[] = []
    for (let at = 0; at < rest.length; at += 2) {
      const value = values[Number(rest[at]) - 1] ?? null
      if (typeof value === 'string' || Array.isArray(value)) {
        texts.push(typeof value === 'string' ? value : listLiteral(value))
        parts.push(`::text${rest[at + 1]}`)
      } else parts.push(`${parts.pop()}(${value === null ? 'NULL' : Number(value)})${rest[at + 1]}`)
    }
    return JSON.parse((await ask(parts, texts)) ?? '[]') as Row[]
  }
}

/** https://www.postgresql.org/docs/current/arrays.html#ARRAYS-IO */
function listLiteral(texts: readonly string[]): string {
  return `{${texts.map((text) => `"${text.replace(/["\\]/g, '\\$&')}"`).join(',')}}`
}
