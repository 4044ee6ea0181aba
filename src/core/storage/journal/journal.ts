/**
 * A journal keeps logs in a dedicated file, for callers that wait for each individual change. The
 * calling thread writes the file with one disk write per change, and changes that arrive during a
 * write share the next one. Using a database in another thread costs several times as much, because
 * each thread has to wake the other.
 *
 * Removed entries stay in the file until compaction replaces it with a smaller one. If the disk is
 * full, writes wait until space is available again.
 */
import { StorageError, type StorageErrorCode, storageClosed } from '../errors.ts'
import type { LogBounds } from '../log-store.ts'
import type { Journal } from '../storage.ts'
import { JournalFile, syncDirectory } from './journal-file.ts'
import type { EncodedRecord, JournalChange } from './record.ts'

interface Pending {
  readonly change: JournalChange
  readonly entries: readonly string[]
  readonly resolve: (bounds: LogBounds) => void
  readonly reject: (error: unknown) => void
}

/** The file is compacted when its dead data exceeds both this size and half of the file. */
const WASTE_BYTES = 2 ** 22

/** Delay between attempts to write to a full disk. */
const FULL_PAUSE_MS = 1_000

/**
 * Opens or creates a journal. Rejects with StorageError if that fails.
 * @param isSynced Whether acknowledged writes must survive a power failure.
 */
export async function openJournal(path: string, isSynced: boolean): Promise<OpenJournal> {
  try {
    return new OpenJournal(await JournalFile.open(path, isSynced), path, isSynced)
  } catch (error) {
    throw journalError(error, path)
  }
}

export class OpenJournal implements Journal {
  readonly path: string
  readonly #isSynced: boolean
  #file: JournalFile
  readonly #waiting: Pending[] = []
  /** The running write loop, which resolves when no changes are left to write. */
  #writing: Promise<void> | undefined
  /** The error with which new calls are rejected, once the journal has failed or been closed. */
  #refusal: unknown
  /** The reason why writes are currently stalled, if they are. */
  #trouble: string | undefined
  #endPause = (): void => {}
  /** Records written since compaction began. They must be appended to the compacted file too. */
  #missed: EncodedRecord[] | undefined
  #compacting: Promise<void> | undefined
  /** The number of dead bytes above which the file is compacted. */
  #wasteMax = WASTE_BYTES
  #closed: Promise<void> | undefined
  /** A pending step that swaps in the compacted file. The write loop runs it between two writes. */
  #exchange: (() => Promise<void>) | undefined

  /** Use {@link openJournal} to create an instance. */
  constructor(file: JournalFile, path: string, isSynced: boolean) {
    this.#file = file
    this.path = path
    this.#isSynced = isSynced
  }

  readonly logs: Journal['logs'] = {
    bounds: async (log) => {
      await this.#settled()
      return this.#file.logs.bounds(log)
    },
    write: (log, { entries, from, state }) => {
      const lengths = entries.map((entry) => Buffer.byteLength(entry))
      return this.#change({ log, from, state, lengths }, entries)
    },
    read: async (log, position, max) => {
      await this.#settled()
      return this.#file.read(log, position, max).map((entry) => entry.toString())
    },
    trim: async (log, position) => {
      await this.#change({ log, trim: position, lengths: [] }, [])
    },
  }

  trouble(): string | undefined {
    return this.#trouble
  }

  /** Finishes the calls already made and rejects later ones. */
  readonly close = (): Promise<void> => {
    this.#closed ??= this.#end()
    return this.#closed
  }

  #change(change: JournalChange, entries: readonly string[]): Promise<LogBounds> {
    return new Promise((resolve, reject) => {
      if (this.#refusal !== undefined) return reject(this.#refusal)
      this.#waiting.push({ change, entries, resolve, reject })
      this.#writing ??= this.#writeAll()
    })
  }

  async #writeAll(): Promise<void> {
    while (this.#waiting.length > 0 || this.#exchange !== undefined) {
      const run = this.#exchange
      this.#exchange = undefined
      const group = run === undefined ? this.#waiting.splice(0) : []
      try {
        await (run === undefined ? this.#write(group) : run())
      } catch (error) {
        // It is unknown how much of the write reached the disk, so the journal rejects all further
        // calls.
        this.#refusal = journalError(error, this.path)
        for (const { reject } of [...group, ...this.#waiting.splice(0)]) reject(this.#refusal)
      }
    }
    this.#writing = undefined
  }

  async #write(group: readonly Pending[]): Promise<void> {
    const record = this.#file.encode(
      group.map((pending) => pending.change),
      group.length === 1 ? (group[0] as Pending).entries : group.flatMap(({ entries }) => entries),
    )
    const bounds = await this.#appended(record)
    this.#missed?.push(record)
    for (let at = 0; at < group.length; at++) group[at]?.resolve(bounds[at] as LogBounds)
    const wasteMax = Math.max(this.#wasteMax, this.#file.logs.bytes)
    if (this.#file.waste > wasteMax)
      this.#compacting ??= this.#compact().finally(() => {
        this.#compacting = undefined
      })
  }

  /**
   * Appends a record, retrying while the disk is full. A failed attempt leaves nothing behind,
   * because the next one writes to the same offset.
   */
  async #appended(record: EncodedRecord): Promise<LogBounds[]> {
    for (;;) {
      try {
        const bounds = await this.#file.append(record)
        this.#trouble = undefined
        return bounds
      } catch (error) {
        if (this.#refusal !== undefined || !isDiskFull(error)) throw error
        const { message } = error as Error
        this.#trouble = `${this.path} cannot grow (${message}): writing resumes when there is space`
        await new Promise<void>((resolve) => {
          const timer = setTimeout(resolve, FULL_PAUSE_MS)
          this.#endPause = () => {
            clearTimeout(timer)
            resolve()
          }
        })
      }
    }
  }

  async #compact(): Promise<void> {
    let smaller: JournalFile | undefined
    try {
      smaller = JournalFile.create(this.path, this.#isSynced)
      await this.#fill(smaller)
      this.#wasteMax = WASTE_BYTES
    } catch {
      // Compaction failed, but the original file still has all the data. Each attempt copies a lot,
      // so wait for twice as much dead data before trying again.
      smaller?.discard(this.path)
      this.#wasteMax = 2 * this.#file.waste
    }
    this.#missed = undefined
  }

  async #fill(smaller: JournalFile): Promise<void> {
    const behind: EncodedRecord[] = []
    this.#missed = behind
    const catchUp = async () => {
      for (const record of behind.splice(0)) await smaller.append(record)
    }
    await smaller.copy(this.#file)
    while (behind.length > 0) await catchUp()
    await new Promise<void>((resolve, reject) => {
      this.#exchange = async () => {
        try {
          await catchUp()
          await smaller.takePlace(this.path)
        } catch (error) {
          return reject(error)
        }
        this.#file.close()
        this.#file = smaller
        resolve()
        await syncDirectory(this.path)
      }
      this.#writing ??= this.#writeAll()
    })
  }

  /**
   * Waits for earlier writes to finish. Rejects if the journal has already failed or been closed,
   * because its contents can then no longer be determined.
   */
  async #settled(): Promise<void> {
    if (this.#refusal !== undefined) throw this.#refusal
    await this.#writing
  }

  async #end(): Promise<void> {
    this.#refusal ??= storageClosed()
    this.#endPause()
    await this.#compacting
    await this.#writing
    this.#file.close()
  }
}

function isDiskFull(error: unknown): boolean {
  const { code } = error as NodeJS.ErrnoException
  return code === 'ENOSPC' || code === 'EDQUOT'
}

function journalError(error: unknown, path: string): StorageError {
  if (error instanceof StorageError) return error
  const { code, message } = error as NodeJS.ErrnoException
  const failed = (what: StorageErrorCode, text: string) =>
    new StorageError(what, `${path} cannot ${text}`, { cause: error })
  if (isDiskFull(error) || code === 'EFBIG')
    return failed('storage_full', `grow (${message}): free some space, then start the node again`)
  if (code === 'EACCES' || code === 'EPERM' || code === 'EROFS') {
    const remedy = 'give this user permission to write there'
    return failed('storage_not_writable', `be written (${message}): ${remedy}`)
  }
  const remedy = 'check that the disk works'
  return failed('storage_unavailable', `be used now (${message}): ${remedy}`)
}
