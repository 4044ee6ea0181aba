/**
 * Storage errors that are caused by the environment. Each message says what happened, to what, and
 * what to do next.
 */

export type StorageErrorCode =
  /** The store has reached its size limit. Existing data can still be read and removed. */
  | 'storage_full'
  | 'storage_not_writable'
  /** A file is truncated or corrupt. */
  | 'storage_damaged'
  /** The file does not belong to MPREG. */
  | 'storage_foreign'
  /** The data was written by a newer release. */
  | 'storage_newer'
  /** Another node is using the storage. */
  | 'storage_in_use'
  /** The back end is not responding, or has shut down. */
  | 'storage_unavailable'
  /** Writes are arriving faster than the disk can handle them. The caller should slow down. */
  | 'storage_busy'
  | 'storage_closed'
  /** A string contains characters that cannot be stored. */
  | 'storage_unfit'
  /** The file or queue does not exist. */
  | 'storage_missing'
  /** The item already exists. */
  | 'storage_exists'

export class StorageError extends Error {
  override readonly name = 'StorageError'
  readonly code: StorageErrorCode

  constructor(code: StorageErrorCode, message: string, options?: ErrorOptions) {
    super(message, options)
    this.code = code
  }
}

/**
 * An error as plain data, for sending to another thread. An Error object would lose its code on the
 * way.
 */
export interface Failure {
  readonly code: StorageErrorCode | undefined
  readonly message: string
}

export function failureOf(error: unknown): Failure {
  return {
    code: error instanceof StorageError ? error.code : undefined,
    message: error instanceof Error ? error.message : String(error),
  }
}

export function errorOf({ code, message }: Failure): Error {
  return code === undefined ? new Error(message) : new StorageError(code, message)
}

export function storageClosed(): StorageError {
  return new StorageError('storage_closed', 'the storage is closed, because its node is stopping')
}

/**
 * The error for a queue that no longer exists. A queue can be deleted while a message for it is in
 * flight.
 */
export function queueEnded(queue: string): StorageError {
  return new StorageError(
    'storage_missing',
    `queue ${queue} was deleted: create it again, or send to another one`,
  )
}

const NOTHING_TO_REPLACE = 'no message waits with this replace_key'

export function nothingToReplace(): StorageError {
  return new StorageError('storage_missing', NOTHING_TO_REPLACE)
}

/** Recognizes the error from `nothingToReplace`, even if it came from another thread. */
export function isNothingToReplace(error: unknown): boolean {
  return error instanceof StorageError && error.message === NOTHING_TO_REPLACE
}

/** Whether the server has rejected a statement for its data, which one call may have caused. */
export function isOfOneCall(error: unknown): boolean {
  return !(error instanceof StorageError) || error.code === 'storage_unfit'
}
