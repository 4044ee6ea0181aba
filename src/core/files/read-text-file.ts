/**
 * Reads text files. It accepts UTF-8 with or without a byte-order mark, and UTF-16 with one, and
 * normalizes line endings to `\n`. Any other encoding is refused with an error that says what the
 * file appears to be.
 */
import { readFileSync, type Stats, statSync } from 'node:fs'
import { readFile, stat } from 'node:fs/promises'
import { decodeText, TextEncodingError } from '../base/index.ts'
import { FilePathError, filePath } from './file-path.ts'

export type FileErrorCode = 'file_missing' | 'file_unreadable' | 'file_encoding'

/** Thrown if a file cannot be read as text. The message starts with the file's name. */
export class FileError extends Error {
  override readonly name = 'FileError'
  readonly code: FileErrorCode
  readonly file: string
  /** The message without the file's name, for example `does not exist`. */
  readonly reason: string

  constructor(file: string, code: FileErrorCode, reason: string, options?: ErrorOptions) {
    super(`${file} ${reason}`, options)
    this.code = code
    this.file = file
    this.reason = reason
  }
}

export interface TextFileOptions {
  /**
   * Whether the file will be read again while the process runs. If so, a pipe is refused, because a
   * second read of it is empty or never ends.
   */
  readonly isReadAgain?: boolean
}

/**
 * This limit is larger than any real settings, rules or scenario file. Without it, naming the wrong
 * file could use up all memory.
 */
const FILE_BYTES_MAX = 64 * 1024 * 1024

/**
 * Reads a text file. Rejects with `FileError` if it is missing, unreadable or in an unsupported
 * encoding.
 */
export async function readTextFile(file: string, options: TextFileOptions = {}): Promise<string> {
  try {
    const path = filePath(file)
    checkKind(file, await stat(path), options)
    return decodeText(await readFile(path))
  } catch (error) {
    throw fileError(file, error)
  }
}

/**
 * Reads a text file synchronously, for callers that cannot proceed without its content.
 * @throws {FileError} If the file is missing, unreadable or in an unsupported encoding.
 */
export function readTextFileSync(file: string, options: TextFileOptions = {}): string {
  try {
    const path = filePath(file)
    checkKind(file, statSync(path), options)
    return decodeText(readFileSync(path))
  } catch (error) {
    throw fileError(file, error)
  }
}

function checkKind(file: string, stats: Stats, { isReadAgain = false }: TextFileOptions): void {
  const refuse = (reason: string): never => {
    throw new FileError(file, 'file_unreadable', reason)
  }
  if (stats.isDirectory()) refuse('is a folder: name a file in it')
  if (isReadAgain && stats.isFIFO())
    refuse('is a pipe, which can be read only once: save its content to a file')
  if (stats.size > FILE_BYTES_MAX)
    refuse(
      `has ${stats.size} bytes, and the limit is ${FILE_BYTES_MAX}: check that it is the right file`,
    )
}

function fileError(file: string, error: unknown): FileError {
  if (error instanceof FileError) return error
  if (error instanceof FilePathError)
    return new FileError(file, 'file_unreadable', error.message, { cause: error })
  if (error instanceof TextEncodingError)
    return new FileError(file, 'file_encoding', error.message, { cause: error })
  const { code, message } = error as NodeJS.ErrnoException
  if (code === 'ENOENT' || code === 'ENOTDIR')
    return new FileError(file, 'file_missing', 'does not exist', { cause: error })
  const reason =
    code === 'EACCES' || code === 'EPERM'
      ? 'may not be read by this user: check its permissions'
      : `cannot be read: ${message}`
  return new FileError(file, 'file_unreadable', reason, { cause: error })
}
