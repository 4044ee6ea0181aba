/** What the world does to stores. Each message says what happened, to what, and what to do next. */

export type StorageErrorCode =
  /** The store has as many bytes as it may have. What it holds can still be read and removed. */
  | 'storage_full'
  | 'storage_not_writable'
  /** A file is cut short, or its content makes no sense. */
  | 'storage_damaged'
  /** A file that is none of ours. */
  | 'storage_foreign'
  /** Written by a newer release. */
  | 'storage_newer'
  /** Another node has it. */
  | 'storage_in_use'
  /** The back end does not answer, or has ended. */
  | 'storage_unavailable'
  /** More is sent than the disk can take: slow down. */
  | 'storage_busy'
  | 'storage_closed'
  /** A text has characters that can not be stored. */
  | 'storage_unfit'
  /** There is no such file or queue. */
  | 'storage_missing'
  /** There is one already. */
  | 'storage_exists'

export class StorageError extends Error {
  override readonly name = 'StorageError'
  readonly code: StorageErrorCode

  constructor(code: StorageErrorCode, message: string, options?: ErrorOptions) {
    super(message, options)
    this.code = code
  }
}

/** An error on its way to another thread, where it would lose its code. */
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
  return new StorageError('storage_closed', 'the storage is closed, for its node is stopping')
}

/** A message may be on its way while its queue is deleted. */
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

/** Also of an error that comes from another thread. */
export function isNothingToReplace(error: unknown): boolean {
  return error instanceof StorageError && error.message === NOTHING_TO_REPLACE
}
