/** A text file that is looked at again and again, and read only when it has changed. */
import { statSync } from 'node:fs'
import { readTextFileSync } from '../files/index.ts'

export interface WatchedFile {
  /**
   * Changes with the content, as far as the file system shows.
   * @throws Error if the file is missing
   */
  version(): string
  /** @throws Error when it can not be read */
  read(): string
}

/**
 * Nothing is kept open, so a file may be replaced by another of its name, as careful editors and
 * deployments do.
 */
export function watchedFile(path: string): WatchedFile {
  return {
    version() {
      const { ctimeNs, dev, ino, mtimeNs, size } = statSync(path, { bigint: true })
      return [dev, ino, size, mtimeNs, ctimeNs].join(':')
    },
    read: () => readTextFileSync(path, { isReadAgain: true }),
  }
}
