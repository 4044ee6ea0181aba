/**
 * Borrows a connection from the application's pool for each statement. The statement runs in a
 * transaction with its own settings, so the application gets the connection back unchanged.
 */
import { untraced, withoutSpans, withSpans } from '../../../../core/base/index.ts'
import { StorageError } from '../../../../core/storage/errors.ts'
import { ANSWER_MS, BEGIN, TYPES } from '../../../../core/storage/postgres/connection.ts'
import { leavesConnectionUsable } from '../../../../core/storage/postgres/postgres-error.ts'
import type { Query } from '../../../../core/storage/postgres/query.ts'
import { ageMs, now } from './moment.ts'
import { type Connector, testLimitMs } from './serial-statement-queue.ts'

/** A `Pool` of the package `pg`, or of one with the same interface. */
export interface PostgresPool {
  readonly idleCount: number
  connect(): Promise<unknown>
}

interface PooledClient {
  query(statement: object): Promise<{ readonly rows: unknown[] }>
  release(isBroken: boolean): void
  on(event: 'error', listener: () => void): unknown
  off(event: 'error', listener: () => void): unknown
}

type Run = PooledClient['query']

const WAIT_MS = 10_000

/** A broken connection also rejects its statement, but an event without a listener would throw. */
function ignore(): void {}

export class BorrowedConnection implements Connector {
  readonly option = 'the pool'
  readonly place = 'PostgreSQL'
  readonly #pool: PostgresPool
  #used = now()

  constructor(pool: PostgresPool) {
    this.#pool = pool
  }

  /** `BEGIN` tests the connection. All idle ones may have died while the process was frozen. */
  async next(): Promise<Query> {
    const testMs = testLimitMs(ageMs(this.#used))
    for (let suspects = this.#pool.idleCount; ; suspects--) {
      const client = await this.#borrow()
      const run: Run = (statement) => untraced(() => client.query(statement))
      try {
        await run({ text: BEGIN, query_timeout: suspects > 0 ? testMs : ANSWER_MS })
        this.#used = now()
        return (text, values = []) => finish(client, run, { text, values })
      } catch (error) {
        giveBack(client, { isBroken: true })
        if (suspects === 0) throw error
      }
    }
  }

  /** The pool belongs to the application. */
  async close(): Promise<void> {}

  /** By default, a pool lets its callers wait for ever. */
  async #borrow(): Promise<PooledClient> {
    // The context stays, because the pool may need a credential of the present request.
    const borrowing = withoutSpans(() => this.#pool.connect()) as Promise<PooledClient>
    const late = Promise.withResolvers<undefined>()
    const timer = setTimeout(() => late.resolve(undefined), WAIT_MS)
    const client = await Promise.race([borrowing, late.promise]).finally(() => clearTimeout(timer))
    if (client !== undefined) {
      client.on('error', ignore)
      return client
    }
    borrowing.then((unwanted) => giveBack(unwanted, { isBroken: false }), ignore)
    throw new StorageError(
      'storage_unavailable',
      `the pool gave no connection within ${WAIT_MS / 1000} seconds. If your own transaction holds its connections, pass that as the option transaction, or make this call after the commit. Otherwise check that PostgreSQL is running, or enlarge the pool`,
    )
  }
}

async function finish<Row>(
  client: PooledClient,
  run: Run,
  statement: { readonly text: string; readonly values: readonly unknown[] },
): Promise<Row[]> {
  let isBroken = true
  try {
    const { rows } = await run({ ...statement, types: TYPES, query_timeout: ANSWER_MS })
    await run({ text: 'COMMIT', query_timeout: ANSWER_MS })
    isBroken = false
    return rows as Row[]
  } catch (error) {
    if (leavesConnectionUsable(error))
      isBroken = await run({ text: 'ROLLBACK', query_timeout: ANSWER_MS }).then(
        () => false,
        () => true,
      )
    throw error
  } finally {
    giveBack(client, { isBroken })
  }
}

/** The pool begins the application's next query within this call. */
function giveBack(client: PooledClient, { isBroken }: { readonly isBroken: boolean }): void {
  withSpans(() => client.release(isBroken))
  if (!isBroken) client.off('error', ignore)
}
