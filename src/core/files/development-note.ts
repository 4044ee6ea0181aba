/** The note with which a node in development tells the command line where it is. */
import { DEVELOPMENT_FOLDER } from '../base/index.ts'
import { readTextFileSync } from './read-text-file.ts'
import { isProcessRunning } from './running-process.ts'

export const DEVELOPMENT_URL_FILE = `${DEVELOPMENT_FOLDER}/node-url`

/** Returns undefined unless a node runs in development in the working directory. */
export function developmentUrl(file = DEVELOPMENT_URL_FILE): string | undefined {
  try {
    const [pid, url] = readTextFileSync(file).split(' ')
    // The note outlasts a process that was killed.
    return Number(pid) > 0 && isProcessRunning(Number(pid)) ? url : undefined
  } catch {
    return undefined
  }
}
