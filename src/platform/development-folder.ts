/** The note with which a node in development tells the command line where it is. */
import { readFileSync } from 'node:fs'
import { DEVELOPMENT_FOLDER } from '../base/index.ts'

export const DEVELOPMENT_URL_FILE = `${DEVELOPMENT_FOLDER}/node-url`

/** Returns undefined unless a node runs in development in the working directory. */
export function developmentUrl(file = DEVELOPMENT_URL_FILE): string | undefined {
  try {
    const [pid, url] = readFileSync(file).toString().split(' ')
    // The note outlasts a process that was killed. The signal 0 only checks that it exists.
    return Number(pid) > 0 && process.kill(Number(pid), 0) ? url : undefined
  } catch {
    return undefined
  }
}
