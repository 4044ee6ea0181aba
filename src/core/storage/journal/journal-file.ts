/**
 * The file behind a journal. Each record is appended with one write, into space that was filled
 * with zeros in advance, so only data and no file metadata has to reach the disk. The write itself
 * waits for the disk (`O_DSYNC`), which saves a second system call and two thread switches.
 */
import {
  closeSync,
  constants,
  existsSync,
  fdatasync,
  fsync,
  openSync,
  renameSync,
  rmSync,
  write,
  writeFileSync,
} from 'node:fs'
import { dirname } from 'node:path'
import type { LogBounds } from '../log-store.ts'
import { FileWindow, PART_BYTES } from './file-window.ts'
import { type LiveLog, LiveLogs } from './live-logs.ts'
import { type EncodedRecord, encodeRecord, type JournalChange } from './record.ts'
import { JOURNAL_HEADER, scanJournal } from './scan.ts'

/** How much space is preallocated at a time. */
const PREALLOCATION_BYTES = 2 ** 18
/** Windows has no `O_DSYNC`, so there each write is followed by a separate sync call. */
const SYNCED_WRITES: number | undefined = constants.O_DSYNC

export class JournalFile {
  readonly logs = new LiveLogs()
  readonly #isSynced: boolean
  #file: number
  /** Offset at which the next record is written. */
  #end = JOURNAL_HEADER.length
  /** Offset up to which the file has been preallocated with zeros. */
  #preallocatedEnd = JOURNAL_HEADER.length
  /** Whether each write needs a separate `fdatasync` call. */
  #needsSeparateSync = false

  private constructor(file: number, isSynced: boolean) {
    this.#file = file
    this.#isSynced = isSynced
  }

  /**
   * Opens the journal file, and creates it if it does not exist. Rejects with StorageError or with
   * a file system error.
   */
  static async open(path: string, isSynced: boolean): Promise<JournalFile> {
    // Remove any temporary file left behind by a node that was killed.
    rmSync(unfinished(path), { force: true })
    if (!existsSync(path)) {
      const fresh = JournalFile.create(path, isSynced)
      await fresh.takePlace(path)
      await syncDirectory(path)
      return fresh
    }
    const found = new JournalFile(openSync(path, 'r+'), isSynced)
    try {
      const { end, fileBytes, isTorn } = scanJournal(found.#file, path, (record, place) =>
        found.logs.apply(record, place),
      )
      found.#end = end
      found.#preallocatedEnd = fileBytes
      // Zero out the torn record, so that its remains do not follow the records written over it.
      if (isTorn) await found.#write(Buffer.alloc(fileBytes - end), end)
      await found.#sync()
      found.#reopen(path)
      return found
    } catch (error) {
      found.close()
      throw error
    }
  }

  /**
   * Creates a temporary file that will later be renamed to `path`. Its writes are not synced until
   * then.
   */
  static create(path: string, isSynced: boolean): JournalFile {
    writeFileSync(unfinished(path), JOURNAL_HEADER, { mode: 0o600 })
    return new JournalFile(openSync(unfinished(path), 'r+'), isSynced)
  }

  /** The number of bytes in the file that no longer hold live data. */
  get waste(): number {
    return this.#end - this.logs.bytes
  }

  encode(
    changes: readonly JournalChange[],
    entries: readonly (string | Uint8Array)[],
  ): EncodedRecord {
    return encodeRecord({ isSynced: this.#isSynced, changes }, entries)
  }

  /**
   * Appends a record to the file.
   * @returns The log bounds after each change in the record.
   */
  async append(record: EncodedRecord): Promise<LogBounds[]> {
    const place = this.#end
    const end = place + record.bytes
    const isReady = end <= this.#preallocatedEnd
    await this.#write(
      isReady ? record.data : Buffer.concat([record.data], record.bytes + PREALLOCATION_BYTES),
      place,
    )
    if (!isReady) this.#preallocatedEnd = end + PREALLOCATION_BYTES
    this.#end = end
    return this.logs.apply(record, place)
  }

  /** Reads up to `max` entries, starting at `position`. */
  read(name: string, position: number, max: number): Buffer[] {
    const log = this.logs.all.get(name)
    if (log === undefined) return []
    const start = Math.max(0, position - log.first)
    return this.#entries(log, start, Math.min(log.places.length, start + max))
  }

  /**
   * Copies the entries and states that are live in `other` at the time of the call. `other` may
   * keep growing during the copy.
   */
  async copy(other: JournalFile): Promise<void> {
    const logs = [...other.logs.all].map(([name, log]) => ({
      ...log,
      name,
      lengths: [...log.lengths],
      places: [...log.places],
    }))
    for (const log of logs) {
      const { first, lengths, name, places, state } = log
      for (let start = 0, end = 0; start === 0 || start < places.length; start = end) {
        for (let bytes = 0; end < places.length && bytes < PART_BYTES; end++)
          bytes += lengths[end] as number
        const change = {
          log: name,
          first,
          lengths: lengths.slice(start, end),
          ...(state !== null && { state }),
        }
        await this.append(this.encode([change], other.#entries(log, start, end)))
        if (end === 0) break
      }
    }
    await this.#sync()
  }

  /**
   * Renames this file to `path`, replacing any file there. The rename is only certain to survive a
   * power failure once the directory has been synced.
   */
  async takePlace(path: string): Promise<void> {
    await this.#sync()
    this.#reopen(unfinished(path))
    renameSync(unfinished(path), path)
  }

  close(): void {
    closeSync(this.#file)
  }

  /** Closes and removes a temporary file that was never renamed into place. */
  discard(path: string): void {
    this.close()
    rmSync(unfinished(path), { force: true })
  }

  /** If the journal is synced, reopens the file so that every later write waits for the disk. */
  #reopen(path: string): void {
    if (!this.#isSynced) return
    const file = openSync(path, constants.O_RDWR | (SYNCED_WRITES ?? 0))
    closeSync(this.#file)
    this.#file = file
    this.#needsSeparateSync = SYNCED_WRITES === undefined
  }

  #entries(
    { lengths, places }: Pick<LiveLog, 'lengths' | 'places'>,
    start: number,
    end: number,
  ): Buffer[] {
    const window = new FileWindow(this.#file)
    return places
      .slice(start, end)
      .map((place, index) => window.bytesAt(place, lengths[start + index] as number, this.#end))
  }

  #write(data: Buffer, place: number): Promise<void> {
    return new Promise((resolve, reject) => {
      const writeFrom = (from: number): void => {
        write(this.#file, data, from, data.length - from, place + from, (error, written) => {
          if (error !== null) reject(error)
          else if (from + written < data.length) writeFrom(from + written)
          else if (this.#needsSeparateSync)
            fdatasync(this.#file, (unsynced) => (unsynced === null ? resolve() : reject(unsynced)))
          else resolve()
        })
      }
      writeFrom(0)
    })
  }

  #sync(): Promise<void> {
    return synced(this.#file)
  }
}

/** Returns the temporary path of a new file until it is renamed into place. */
function unfinished(path: string): string {
  return `${path}.new`
}

/** Syncs the directory that contains `path`, so that a rename in it survives a power failure. */
export async function syncDirectory(path: string): Promise<void> {
  // Windows journals directory changes itself, and does not allow opening a directory.
  if (process.platform === 'win32') return
  const folder = openSync(dirname(path), 'r')
  try {
    await synced(folder)
  } finally {
    closeSync(folder)
  }
}

function synced(file: number): Promise<void> {
  return new Promise((resolve, reject) => {
    fsync(file, (error) => (error === null ? resolve() : reject(error)))
  })
}
