/** The database of a client without a node. Nothing connects until the first statement. */
import { BorrowedConnection, type PostgresPool } from './borrowed-connection.ts'
import { ClientKnowledge, ClientStore } from './client-store.ts'
import { OwnConnection } from './own-connection.ts'
import { SchemaCheck } from './schema-check.ts'
import { StatementLine } from './statement-line.ts'
import { type AskTransaction, transactionQuery } from './transaction-query.ts'

export interface ClientDatabaseOptions {
  /** A connection string, or the application's pool. */
  readonly source: string | PostgresPool
  readonly cluster: string
  onWarning(text: string): void
}

export class ClientDatabase {
  readonly store: ClientStore
  readonly #line: StatementLine
  /** Transactions may have another user, and they count messages that are not committed yet. */
  readonly #ofTransactions: ClientKnowledge

  constructor({ cluster, onWarning, source }: ClientDatabaseOptions) {
    const connector =
      typeof source === 'string'
        ? new OwnConnection(source, onWarning)
        : new BorrowedConnection(source)
    const own = new ClientKnowledge(cluster, new SchemaCheck(connector.place, 'alike'))
    const check = new SchemaCheck('the database of the transaction', 'varying')
    this.#line = new StatementLine(connector)
    this.store = new ClientStore(this.#line.query, own)
    this.#ofTransactions = new ClientKnowledge(cluster, check)
  }

  /**
   * Returns a store that only reads, through the connection of a transaction. A second connection
   * might never come, because transactions can hold all those of a pool or a pooler.
   */
  storeIn(transaction: AskTransaction): ClientStore {
    return new ClientStore(transactionQuery(transaction), this.#ofTransactions)
  }

  close(): Promise<void> {
    return this.#line.close()
  }
}
