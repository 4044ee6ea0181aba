/** A text file that is polled, and read only when it has changed. */
import { statSync } from 'node:fs'
import { readTextFileSync } from '../files/index.ts'

export interface WatchedFile {
  /**
   * Returns a string that changes when the content does, as far as the file's metadata shows.
   * @throws {Error} If the file does not exist.
   */
  version(): string
  /**
   * Reads the file.
   * @throws {Error} If it cannot be read.
   */
  read(): string
}

/**
 * Creates a `WatchedFile`. The file is never kept open, so it can be replaced by another file of
 * the same name, as careful editors and deployment tools do.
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
