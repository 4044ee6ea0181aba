/**
 * Sends a message within one of the application's PostgreSQL transactions. A node validates the
 * message as it would for any send, and returns its row without storing it. The application's own
 * connection then inserts that row. The SQL statements are fixed in this file, and the node
 * supplies only values.
 */
import { queueRefusal } from '../../wire/browser.ts'
import { OperationRefusedError, QueueNotInDatabaseError } from '../errors.ts'
import { refusedSend } from './refused-send.ts'

/**
 * A PostgreSQL connection on which the application has begun a transaction: a `pg` client, or
 * anything with the same interface. A connection pool does not qualify.
 */
export interface SqlTransaction {
  /** Runs a statement. Resolves with `{ rows }`, or with the rows themselves. */
  query(text: string, values: string[]): PromiseLike<unknown>
}

/** The answer of `queue_prepare_send`. */
interface Prepared {
  /** The id of the queue, or null if the queue is not stored in PostgreSQL. */
  readonly queue_id: string | null
  readonly row: string | null
  readonly error_message: string | null
  readonly error_code?: string
}

interface Inserted {
  readonly id: string
  readonly outcome: 'added' | 'duplicate' | 'id_taken' | 'repeated'
}

/**
 * Calling a missing or forbidden function would abort the transaction, so the system catalog is
 * queried first.
 */
const FIND_FUNCTION = `SELECT (has_schema_privilege(n.oid, 'USAGE') AND has_function_privilege(p.oid, 'EXECUTE'))::text AS answer
  FROM pg_catalog.pg_proc p JOIN pg_catalog.pg_namespace n ON n.oid = p.pronamespace WHERE n.nspname = 'mpreg' AND p.proname = 'send_prepared'`
const INSERT = 'SELECT mpreg.send_prepared($1::text::uuid, $2::text::json)::text AS answer'

/**
 * Inserts a prepared message within the transaction. After the two errors below, the transaction
 * can continue. Errors from the connection are passed through.
 * @param prepared The answer of `queue_prepare_send`.
 * @returns The id of the message.
 * @throws {QueueNotInDatabaseError} If the queue is not stored in the transaction's database.
 * @throws {OperationRefusedError} If the message is refused, or the database user may not send.
 */
export async function sendInTransaction(
  transaction: SqlTransaction,
  queue: string,
  prepared: unknown,
): Promise<string> {
  const { error_code: code, error_message: problem, queue_id: queueId, row } = prepared as Prepared
  if (problem !== null) throw refusedSend(problem, code)
  if (queueId === null || row === null)
    throw new QueueNotInDatabaseError(queue, 'its node does not keep it in PostgreSQL')
  const isAllowed = await queryAnswer(transaction, FIND_FUNCTION, [])
  if (isAllowed === undefined)
    throw new QueueNotInDatabaseError(queue, 'no node of this release uses that database')
  if (isAllowed !== 'true')
    throw new OperationRefusedError(
      `the database user of the transaction may not send to queue ${queue}: grant it USAGE on schema mpreg, and EXECUTE on function mpreg.send_prepared`,
    )
  const answer = await queryAnswer(transaction, INSERT, [queueId, row])
  if (answer === undefined)
    throw new QueueNotInDatabaseError(queue, 'that database has other queues only')
  const { id, outcome } = JSON.parse(answer) as Inserted
  if (outcome === 'duplicate')
    throw refusedSend(queueRefusal('duplicate_message').text, 'duplicate_message')
  if (outcome === 'id_taken') throw refusedSend(queueRefusal(outcome, queue, id).text, outcome)
  return id
}

/**
 * Runs a query and returns its `answer` column, or undefined if there is no row or the value is
 * null.
 */
async function queryAnswer(
  transaction: SqlTransaction,
  text: string,
  values: string[],
): Promise<string | undefined> {
  const result = await transaction.query(text, values)
  const rows = Array.isArray(result) ? result : (result as { readonly rows: unknown[] }).rows
  return (rows as readonly { readonly answer: string | null }[])[0]?.answer ?? undefined
}
