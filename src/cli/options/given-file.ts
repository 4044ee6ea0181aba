/** Files that the command line names. */
import { FileError, readTextFileSync } from '../../files/index.ts'
import { UsageError } from '../output/outcome.ts'

/**
 * @param what stands before its name in the error.
 * @throws UsageError when it can not be read
 */
export function textOfGivenFile(file: string, what = 'File'): string {
  try {
    return readTextFileSync(file)
  } catch (error) {
    if (!(error instanceof FileError)) throw error
    throw new UsageError(`${what} '${file}' ${error.reason}.`, { cause: error })
  }
}
