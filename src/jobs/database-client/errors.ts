/** The errors of the client that needs only PostgreSQL. */
import {
  ConnectionLostError,
  NotConnectedError,
  OperationRefusedError,
  rpcErrorOf,
} from '../../core/client/errors.ts'
import { failureObject } from '../../core/rpc/calls.ts'
import { StorageError } from '../../core/storage/index.ts'
import { MpregError } from '../../core/wire/index.ts'
import { isRefusalOfUser } from '../storage/for-clients.ts'

/**
 * The database refuses the login, the user lacks a right, or no worker of this release and cluster
 * has prepared the database. The client stays usable, so a call works once that is corrected.
 */
export class DatabaseSetupError extends MpregError {
  override readonly name = 'DatabaseSetupError'
  readonly code = 'database_setup'
}

/** A preview deployment may not work on this database, which may be that of production. */
export class PreviewRefusedError extends MpregError {
  override readonly name = 'PreviewRefusedError'
  readonly code = 'preview_refused'
}

const OF_SETUP: readonly StorageError['code'][] = [
  'storage_not_writable',
  'storage_missing',
  'storage_newer',
]

/**
 * Returns what a call rejects with. A function's refusal has the same form as from a node, and an
 * error of the application's transaction stays as its library threw it.
 * @param stage Nothing has been written while the queue is being looked up.
 */
export function callError(error: unknown, stage: 'lookup' | 'function'): unknown {
  if (error instanceof PreviewRefusedError) return error
  if (error instanceof StorageError) {
    const options = { cause: error.cause }
    if (OF_SETUP.includes(error.code)) return new DatabaseSetupError(error.message, options)
    if (error.code === 'storage_unavailable')
      return stage === 'lookup'
        ? new NotConnectedError(error.message, options)
        : new ConnectionLostError(error.message, options)
  }
  if (error instanceof MpregError && error.code === 'queue_not_found')
    return new OperationRefusedError(error.message, { errorCode: 'queue_not_found' })
  const isRefusal = error instanceof StorageError || error instanceof MpregError
  return isRefusal ? rpcErrorOf(failureObject(error, false)) : error
}

/** A queue answers any error of its storage with `storage_failed`, which advises a repetition. */
export function rethrowSendError(error: unknown): never {
  const hasFailed = error instanceof OperationRefusedError && error.errorCode === 'storage_failed'
  if (!hasFailed || !isRefusalOfUser(error.message)) throw error
  throw new DatabaseSetupError(error.message.replace(/^StorageError: /, ''), { cause: error })
}
