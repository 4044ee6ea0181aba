/**
 * Sends a message within one of the application's PostgreSQL transactions. A node validates the
 * message as it would for any send, and returns its row without storing it. The application's own
 * connection then inserts that row. The SQL statements are fixed in this file, and the node
 * supplies only values.
 */

import { OperationRefusedError, QueueNotInDatabaseError } from '../../core/client/errors.ts'
import { DUPLICATE_TEXT, InvalidOptionError, idTakenText } from '../../core/wire/browser.ts'
import { problemText } from './problem-texts.ts'
import { refusedSend } from './refused-send.ts'
import {
  type RunStatement,
  runnerOf,
  type SqlTemplateTransaction,
  type Transaction,
} from './transaction-forms.ts'

/**
 * An internal option of the calls that prepare a row. A client that has only the database reads
 * through that transaction.
 */
export const PREPARED_FOR = /* @__PURE__ */ Symbol('prepared for')

/**
 * Identifies the caller's transaction at the moment of the call. A send first waits for checks and
 * for the node, and by then the connection may have rolled back, or begun another transaction.
 */
class PinnedTransaction implements SqlTemplateTransaction {
  readonly given: Transaction
  readonly inspected: ReturnType<typeof inspect>

  constructor(given: Transaction) {
    this.given = given
    this.inspected = inspect(this)
    this.inspected.catch(() => {})
  }

  sql(parts: readonly string[], ...values: string[]): PromiseLike<unknown> {
    return (runnerOf(this.given) as RunStatement)(parts, values)
  }

  /**
   * Runs a statement, and resolves with the column `answer`, or with undefined if there is no row
   * or the value is null. An answer in JSON begins with a space, so that the library does not parse
   * it, as Kysely's `ParseJSONResultsPlugin` would.
   */
  async ask(parts: readonly string[], values: string[]): Promise<string | undefined> {
    const result = await this.sql(parts, ...values)
    const rows = Array.isArray(result) ? result : Object(result).rows
    if (!Array.isArray(rows))
      throw new InvalidOptionError(problemText('transaction returns no rows'))
    return (rows as readonly { readonly answer: string | null }[])[0]?.answer ?? undefined
  }
}

export function transactionOfCall(options: object): PinnedTransaction | undefined {
  const transaction = (options as { readonly [PREPARED_FOR]?: Transaction })[PREPARED_FOR]
  return transaction && pinned(transaction)
}

/** Every method with the option `transaction` must call this before its first `await`. */
export function withPinnedTransaction<
  Options extends { readonly transaction?: Transaction | undefined },
>(options: Options): Options {
  const { transaction } = options
  if (transaction === undefined) return options
  return { ...options, transaction: pinned(transaction) }
}

function pinned(transaction: Transaction): PinnedTransaction {
  return transaction instanceof PinnedTransaction ? transaction : new PinnedTransaction(transaction)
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
 * Inserts a prepared message within the transaction. After the errors below, the transaction
 * can continue. Errors from the connection are passed through.
 * @param prepared The answer of `queue_prepare_send`.
 * @returns The id of the message.
 * @throws {QueueNotInDatabaseError} If the queue is not stored in the transaction's database.
 * @throws {InvalidOptionError} If the statements do not run in one transaction, as with a pool,
 *   or after a rollback.
 * @throws {OperationRefusedError} If the message is refused, or the database user may not send.
 */
export async function sendInTransaction(
  given: Transaction,
  queue: string,
  prepared: unknown,
): Promise<string> {
  const { error_code: code, error_message: problem } = prepared as Prepared
  if (problem !== null) throw refusedSend(problem, code)
  const { id, outcome } = (await insertPrepared(
    given,
    'send_prepared',
    queue,
    prepared,
  )) as Inserted
  if (outcome === 'duplicate') throw refusedSend(DUPLICATE_TEXT, 'duplicate_message')
  if (outcome === 'id_taken') throw refusedSend(idTakenText(queue, id), outcome)
  return id
}

/**
 * Passes a row that a node has prepared to a function of the database, and returns its answer. It
 * throws like {@link sendInTransaction}.
 */
export async function insertPrepared(
  given: Transaction,
  fun: 'send_prepared' | 'signal_prepared',
  queue: string,
  prepared: unknown,
): Promise<unknown> {
  const { queue_id: queueId, row } = prepared as Prepared
  if (queueId === null || row === null)
    throw new QueueNotInDatabaseError(queue, problemText('queue is not in PostgreSQL'))
  const transaction = pinned(given)
  const found = await transaction.inspected
  if (found?.isAllowed[fun] === undefined)
    throw new QueueNotInDatabaseError(queue, problemText('database has no node'))
  if (!found.isAllowed[fun])
    throw new OperationRefusedError(problemText('database user may not send', queue, fun))
  // A pool runs each statement in a new transaction, whatever library it belongs to. A single
  // connection of `pg` is no pool, so it may also send once the first statement has committed, as
  // it does without `BEGIN`.
  const { transactionId } = found
  const allowedState = 'processID' in transaction.given ? 'committed' : ''
  const statement = `
    SELECT CASE
      WHEN ?::text = pg_current_xact_id()::text OR pg_xact_status(?::text::xid8) = ?::text
      THEN ' ' || mpreg.${fun}(?::text::uuid, ?::text::json)::text
      ELSE 'outside'
    END AS answer`
  const values = [transactionId, transactionId, allowedState, queueId, row]
  const answer = await transaction.ask(statement.split('?'), values).catch(explainDeadlock)
  if (answer === 'outside') throw new InvalidOptionError(problemText('not in a transaction', queue))
  if (answer === undefined)
    throw new QueueNotInDatabaseError(queue, problemText('queue is not found'))
  return JSON.parse(answer)
}

/**
 * The error keeps its class and its code, by which applications repeat transactions. Drizzle has
 * PostgreSQL's code in the cause, and Prisma has it in the message.
 */
function explainDeadlock(error: Error & { code?: string; cause?: { code?: string } }): never {
  if (/\b40P01\b/.test(`${error?.code} ${error?.cause?.code ?? error?.message}`))
    Reflect.set(error, 'message', `${error.message}: ${problemText('repeat the transaction')}`)
  throw error
}

/**
 * Calling a missing or forbidden function would abort the transaction, so this reads the system
 * catalog first. It returns undefined if the functions are missing.
 */
async function inspect(
  transaction: PinnedTransaction,
): Promise<
  | { readonly isAllowed: Readonly<Record<string, boolean>>; readonly transactionId: string }
  | undefined
> {
  const statement = `
    SELECT ' ' || json_build_object(
      'isAllowed',
      json_object_agg(p.proname,
        has_schema_privilege(n.oid, 'USAGE') AND has_function_privilege(p.oid, 'EXECUTE')),
      'transactionId',
      pg_current_xact_id()::text
    )::text AS answer
    FROM pg_catalog.pg_proc p
    JOIN pg_catalog.pg_namespace n ON n.oid = p.pronamespace
    WHERE n.nspname = 'mpreg' AND p.proname IN ('send_prepared', 'signal_prepared')
    HAVING count(*) > 0`
  const answer = await transaction.ask([statement], [])
  return answer === undefined ? undefined : JSON.parse(answer)
}
