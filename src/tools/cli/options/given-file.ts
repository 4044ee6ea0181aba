/** Reads files that are named on the command line. */
import { FileError, readTextFileSync } from '../../../core/files/index.ts'
import { UsageError } from '../output/outcome.ts'

/**
 * Reads a text file.
 * @param what The label that precedes the file name in the error message.
 * @throws {UsageError} If the file cannot be read.
 */
export function textOfGivenFile(file: string, what = 'File'): string {
  try {
    return readTextFileSync(file)
  } catch (error) {
    if (!(error instanceof FileError)) throw error
    throw new UsageError(`${what} '${file}' ${error.reason}.`, { cause: error })
  }
}
