/** Converts SQLite errors into storage errors that tell the operator what to do. */
import { dirname } from 'node:path'
import { diskOf, isDiskFull } from '../disk-space.ts'
import { StorageError, type StorageErrorCode } from '../errors.ts'

/** Primary result codes: https://www.sqlite.org/rescode.html */
const BUSY = 5
const READONLY = 8
export const IOERR = 10
export const CORRUPT = 11
export const FULL = 13
const CANTOPEN = 14
export const CONSTRAINT = 19
const NOTADB = 26

export function isBusy(error: unknown): boolean {
  return primaryCode(error) === BUSY
}

/** File system error codes that mean that a path cannot be written. */
const NOT_WRITABLE: ReadonlySet<unknown> = new Set([
  'EACCES',
  'EPERM',
  'EROFS',
  'EEXIST',
  'ENOTDIR',
  'ENOENT',
])

/**
 * Converts a SQLite or file system error into a StorageError. Other errors are returned unchanged.
 */
export function storageError(error: unknown, path: string): unknown {
  const { code: systemCode, message: said } = error as {
    readonly code?: unknown
    readonly message: string
  }
  let code = primaryCode(error)
  if (systemCode === 'ENOSPC') code = FULL
  else if (NOT_WRITABLE.has(systemCode)) code = CANTOPEN
  if (code === undefined) return error
  const options = { cause: error }
  // SQLite reports some out-of-space failures as general I/O errors.
  if ((code === FULL || code === IOERR) && isDiskFull(dirname(path))) {
    return new StorageError(
      'storage_full',
      `there is no room left on the disk at ${diskOf(dirname(path))}, where ${path} is: free some space there. If the node has ended, start it again after that`,
      options,
    )
  }
  const [what, text] = (TROUBLES[code] ?? unavailable)(said)
  return new StorageError(what, `${path} ${text}`, options)
}

type Trouble = (said: string) => readonly [code: StorageErrorCode, text: string]

const unavailable: Trouble = (said) => ['storage_unavailable', `cannot be used now: ${said}`]
const notWritable: Trouble = (said) => [
  'storage_not_writable',
  `cannot be written (${said}): give this user permission to write there, or name another directory with --persistence-dir`,
]
/**
 * For each SQLite result code, the storage error code and the message text that follows the file
 * path.
 */
const TROUBLES: Readonly<Record<number, Trouble>> = {
  [FULL]: () => [
    'storage_full',
    'is full, because only the reserve of its disk is free: nothing new is stored until messages are consumed or removed, or the disk has more free space',
  ],
  [READONLY]: notWritable,
  [CANTOPEN]: notWritable,
  [NOTADB]: () => [
    'storage_foreign',
    'is not a SQLite database; it was left as it is. If it was the storage of this node, its header is damaged: restore a backup with mpreg storage restore. Otherwise move it away, or name another directory with --persistence-dir',
  ],
  [CORRUPT]: (said) => [
    'storage_damaged',
    `is damaged (${said}): restart its node or run mpreg storage repair, which copy what can be read into a new file, or restore a backup with mpreg storage restore`,
  ],
  [BUSY]: () => [
    'storage_in_use',
    'is locked by another program: stop that program, then try again',
  ],
}

export function primaryCode(error: unknown): number | undefined {
  const code =
    error instanceof Error ? (error as { readonly errcode?: unknown }).errcode : undefined
  return typeof code === 'number' ? code & 0xff : undefined
}
