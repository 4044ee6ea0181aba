/**
 * Words the errors of the database for a client, which has other options and rights than a node.
 */
import { StorageError } from '../../../../core/storage/errors.ts'
import {
  asStorageError,
  sqlStateOf,
  URL_SETTING,
} from '../../../../core/storage/postgres/postgres-error.ts'

const INSUFFICIENT_PRIVILEGE = '42501'
const POOLER_ERROR = '08P01'
/** PgBouncer has one code for all its errors, and for those of the server that it passes on. */
const REFUSED_LOGIN =
  /authentication failed|login rejected|no such (?:user|database)|(?:role|database) ".{0,200}" does not exist/

/**
 * Like {@link asStorageError}, it returns an error unchanged if it indicates a bug in this code.
 */
export function clientError(
  error: unknown,
  { option, place }: { readonly option: string; readonly place: string },
): unknown {
  if (error instanceof StorageError) return error
  if (sqlStateOf(error) === INSUFFICIENT_PRIVILEGE)
    return lackOfRights(place, (error as Error).message, error)
  if (sqlStateOf(error) === POOLER_ERROR && REFUSED_LOGIN.test((error as Error).message))
    return new StorageError(
      'storage_not_writable',
      `${place} refuses this client (${(error as Error).message}): check the user, password and database in ${option}`,
      { cause: error },
    )
  const failure = asStorageError(error, place)
  if (!(failure instanceof StorageError)) return failure
  const message = failure.message
    .replaceAll(URL_SETTING, option)
    .replaceAll('this node', 'this client')
  return new StorageError(failure.code, message, { cause: error })
}

export function lackOfRights(place: string, reason: string, cause?: unknown): StorageError {
  return new StorageError(
    'storage_not_writable',
    `${place} refuses this user (${reason}): connect as the user of the nodes, or grant USAGE on the schema mpreg and its sequences, SELECT, INSERT, UPDATE and DELETE on its tables, and EXECUTE on its functions`,
    { cause },
  )
}

/** Recognises a refused login or a lack of rights where only the text of the error is left. */
export function isRefusalOfUser(text: string): boolean {
  return / refuses this (?:client|user) \(/.test(text)
}
