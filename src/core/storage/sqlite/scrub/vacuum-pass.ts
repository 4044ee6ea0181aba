/** Rewrites a file that cannot be scrubbed in place. All other calls wait for that. */
import { existsSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname } from 'node:path'
import type { DatabaseSync } from 'node:sqlite'
import { diskOf, diskSpace } from '../../disk-space.ts'
import { StorageError } from '../../errors.ts'
import { pragma } from '../database.ts'
import { emptyLog, type ScrubProgress, sizeOf } from './scrub-pass.ts'

export class VacuumPass {
  readonly #db: DatabaseSync
  readonly #path: string
  #isRewritten = false

  constructor(db: DatabaseSync, path: string) {
    this.#db = db
    this.#path = path
  }

  step(): ScrubProgress {
    // VACUUM adds a copy of the file to the log, so it does not begin beside a reader.
    if (!emptyLog(this.#db)) return 'blocked'
    if (this.#isRewritten) return 'done'
    this.#checkSpace()
    try {
      this.#db.exec('VACUUM')
    } finally {
      emptyLog(this.#db)
    }
    this.#isRewritten = true
    return 'more'
  }

  close(): void {}

  /** One copy of the data goes to the journal, and one to a temporary file. */
  #checkSpace(): void {
    const { pageBytes, pages } = sizeOf(this.#db)
    const folder = dirname(this.#path)
    const copies = statSync(temporaryFolder() ?? folder).dev === statSync(folder).dev ? 2 : 1
    const needed = copies * (pages - pragma(this.#db, 'freelist_count')) * pageBytes
    const { freeBytes, keptFreeBytes } = diskSpace(folder)
    const missingMb = Math.ceil((needed + keptFreeBytes - freeBytes) / 1e6)
    if (missingMb > 0)
      throw new StorageError(
        'storage_full',
        `${this.#path} keeps deleted rows until there is space to rewrite it; free ${missingMb} MB on the disk at ${diskOf(folder)}`,
      )
  }
}

/** See https://www.sqlite.org/tempfiles.html#temporary_file_storage_locations */
function temporaryFolder(): string | undefined {
  const { SQLITE_TMPDIR, TMPDIR } = process.env
  return [SQLITE_TMPDIR, TMPDIR, '/var/tmp', tmpdir()].find((one) => one && existsSync(one))
}
