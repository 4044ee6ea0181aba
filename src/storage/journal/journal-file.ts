/**
 * The file of a journal. It grows by one write a record, into space that was filled with zeros
 * before: so nothing but the data has to reach the disk. The system waits for the disk within that
 * write (`O_DSYNC`), which spares a second call and two changes of threads.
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

/** Space that is made ready at once. */
const ROOM_BYTES = 2 ** 18
/** Windows has none: there, a second call waits for the disk. */
const SYNCED_WRITES: number | undefined = constants.O_DSYNC

export class JournalFile {
  readonly logs = new LiveLogs()
  readonly #isSynced: boolean
  #file: number
  /** Where the next record goes. */
  #end = JOURNAL_HEADER.length
  /** Up to here the file is filled with zeros. */
  #ready = JOURNAL_HEADER.length
  /** Each write is followed by a call that waits for the disk. */
  #isSyncedApart = false

  private constructor(file: number, isSynced: boolean) {
    this.#file = file
    this.#isSynced = isSynced
  }

  /** @throws StorageError, and what the file system reports (by way of the promise) */
  static async open(path: string, isSynced: boolean): Promise<JournalFile> {
    // Of a node that was killed.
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
      found.#ready = fileBytes
      // What is left of it must not follow the records that are written over it.
      if (isTorn) await found.#write(Buffer.alloc(fileBytes - end), end)
      await found.#sync()
      found.#reopen(path)
      return found
    } catch (error) {
      found.close()
      throw error
    }
  }

  /** One that is still to take the place of another. Until then no write waits for the disk. */
  static create(path: string, isSynced: boolean): JournalFile {
    writeFileSync(unfinished(path), JOURNAL_HEADER, { mode: 0o600 })
    return new JournalFile(openSync(unfinished(path), 'r+'), isSynced)
  }

  /** Bytes that have no use any more. */
  get waste(): number {
    return this.#end - this.logs.bytes
  }

  encode(
    changes: readonly JournalChange[],
    entries: readonly (string | Uint8Array)[],
  ): EncodedRecord {
    return encodeRecord({ isSynced: this.#isSynced, changes }, entries)
  }

  /** @returns the bounds after each of its changes */
  async append(record: EncodedRecord): Promise<LogBounds[]> {
    const place = this.#end
    const end = place + record.bytes
    const isReady = end <= this.#ready
    await this.#write(
      isReady ? record.data : Buffer.concat([record.data], record.bytes + ROOM_BYTES),
      place,
    )
    if (!isReady) this.#ready = end + ROOM_BYTES
    this.#end = end
    return this.logs.apply(record, place)
  }

  /** Up to `max` entries from `position` on. */
  read(name: string, position: number, max: number): Buffer[] {
    const log = this.logs.all.get(name)
    if (log === undefined) return []
    const start = Math.max(0, position - log.first)
    return this.#entries(log, start, Math.min(log.places.length, start + max))
  }

  /** Takes over what is of use in another one now, which may grow meanwhile. */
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
   * Whoever opens `path` from now on finds this one; after a loss of power that is certain only
   * once the directory is synced.
   */
  async takePlace(path: string): Promise<void> {
    await this.#sync()
    this.#reopen(unfinished(path))
    renameSync(unfinished(path), path)
  }

  close(): void {
    closeSync(this.#file)
  }

  /** Removes one that has taken no place. */
  discard(path: string): void {
    this.close()
    rmSync(unfinished(path), { force: true })
  }

  /** From now on all writes wait for the disk, where they have to. */
  #reopen(path: string): void {
    if (!this.#isSynced) return
    const file = openSync(path, constants.O_RDWR | (SYNCED_WRITES ?? 0))
    closeSync(this.#file)
    this.#file = file
    this.#isSyncedApart = SYNCED_WRITES === undefined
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
          else if (this.#isSyncedApart)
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

/** Until a new file takes its place. */
function unfinished(path: string): string {
  return `${path}.new`
}

/** Makes a change of names in the folder of `path` outlive a loss of power. */
export async function syncDirectory(path: string): Promise<void> {
  // Windows keeps a journal of names by itself, and opens no folders.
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
