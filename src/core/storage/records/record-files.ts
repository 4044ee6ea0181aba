/**
 * Stores hash-chained records in append-only files, with one file per day and one line per record.
 */
import { constants } from 'node:fs'
import { type FileHandle, mkdir, open, readdir, readFile, unlink } from 'node:fs/promises'
import { join } from 'node:path'
import { CHAIN_START, type ChainEnd, type ChainedRecord, sealed, unsealed } from './record-chain.ts'

export type RecordFiles = Awaited<ReturnType<typeof openRecordFiles>>

export interface DatedRecord {
  /** The record's time in Unix seconds, which determines the file that it is written to. */
  readonly at: number
  readonly [name: string]: unknown
}

/**
 * A file next to the records that holds the number and hash of the latest record, so that removing
 * that record can be detected.
 */
export const END_FILE = 'latest.json'
const DAY_FILE = /^(\d{4}-\d\d-\d\d)\.jsonl$/

interface Waiting {
  readonly record: DatedRecord
  readonly resolve: (record: ChainedRecord) => void
  readonly reject: (error: unknown) => void
}

/**
 * Opens the record files in a directory. Rejects with the underlying error if the directory cannot
 * be created or read.
 */
export async function openRecordFiles(directory: string) {
  await mkdir(directory, { recursive: true, mode: 0o700 })
  const found = await latestIn(directory)
  const noted = await notedEnd(directory)
  const endFile = await open(join(directory, END_FILE), constants.O_RDWR | constants.O_CREAT, 0o600)
  // If records are missing at the end, their numbers are not reused, so that the gap stays visible.
  let end = noted !== undefined && noted.no > found.end.no ? noted : found.end
  const waiting: Waiting[] = []
  let writing: Promise<void> | undefined
  let day: { readonly name: string; readonly file: FileHandle } | undefined
  let latestName = (await dayFiles(directory)).at(-1) ?? ''

  async function fileOf(name: string): Promise<FileHandle> {
    // Check the link count, because the open file may have been deleted in the meantime.
    if (day?.name === name && (await day.file.stat()).nlink > 0) return day.file
    await day?.file.close()
    day = undefined
    const file = await open(join(directory, name), 'a', 0o600)
    day = { name, file }
    latestName = name
    await syncDirectory(directory)
    return file
  }

  /**
   * Chooses the file for a record. File order must match record order, so if the clock goes back,
   * records keep going to the later day's file.
   */
  function nameFor({ record: { at } }: Waiting, earliest = latestName): string {
    const name = dayFile(at)
    return name > earliest ? name : earliest
  }

  async function write(name: string, some: readonly Waiting[]): Promise<void> {
    let next = end
    const lines = some.map(({ record }) => {
      const { end: after, line } = sealed(record, next)
      next = after
      return line
    })
    await appendWhole(await fileOf(name), lines.join(''))
    end = next
    await noteEnd(endFile, end)
    for (const [index, { resolve }] of some.entries())
      resolve(JSON.parse(lines[index] as string) as ChainedRecord)
  }

  async function writeAll(): Promise<void> {
    for (let [first] = waiting; first !== undefined; [first] = waiting) {
      const name = nameFor(first)
      const later = waiting.findIndex((one) => nameFor(one, name) !== name)
      const some = waiting.splice(0, later < 0 ? waiting.length : later)
      await write(name, some).catch((error: unknown) => {
        for (const { reject } of some) reject(error)
      })
    }
    writing = undefined
  }

  /**
   * Appends a record and resolves once it is on disk. Records that are waiting for the disk are
   * written together. Rejects with the underlying error if the write fails.
   */
  function append(record: DatedRecord): Promise<ChainedRecord> {
    return new Promise((resolve, reject) => {
      waiting.push({ record, resolve, reject })
      writing ??= writeAll()
    })
  }

  return {
    directory,
    /** The latest record at the time the files were opened, or undefined if there was none. */
    latest: found.latest,
    /**
     * An incomplete line that was found at the end of the latest file, because the process exited
     * while writing it.
     */
    torn: found.torn,
    append,
    /**
     * Yields the records from `since` to `until` (Unix seconds), newest first. Lines that are not
     * valid records are skipped.
     */
    read: (since: number, until: number) => latestFirst(directory, since, until),
    /**
     * Removes the files of all days before the day of `until`, and appends a record of the removal.
     * @returns The number of files removed.
     */
    async forget(until: number, record: DatedRecord): Promise<number> {
      const old = (await dayFiles(directory)).filter((name) => name < dayFile(until))
      const last = old.at(-1)
      if (last === undefined) return 0
      const removed = linesOf(await readFile(join(directory, last))).at(-1)
      // Record the removal first, so that missing files always have an explanation.
      await append({ ...record, removed_until: (removed && unsealed(removed)?.no) ?? 0 })
      for (const name of old) await unlink(join(directory, name))
      return old.length
    },
    async close(): Promise<void> {
      await writing
      await day?.file.close()
      await endFile.close()
    },
  }
}

async function appendWhole(file: FileHandle, text: string): Promise<void> {
  const { size } = await file.stat()
  try {
    await file.appendFile(text)
    await file.datasync()
  } catch (error) {
    // Remove the partial write. It is not a valid record, and the next record must start on a new
    // line.
    await file.truncate(size).catch(() => {})
    throw error
  }
}

/** Lists the names of the daily record files, oldest first. */
export async function dayFiles(directory: string): Promise<string[]> {
  return (await readdir(directory)).filter((name) => DAY_FILE.test(name)).sort()
}

/** Splits bytes into lines, without their line endings. */
export function linesOf(bytes: Buffer): Buffer[] {
  const lines: Buffer[] = []
  let start = 0
  for (let end = bytes.indexOf(LINE_END); end >= 0; end = bytes.indexOf(LINE_END, start)) {
    lines.push(bytes.subarray(start, end))
    start = end + 1
  }
  if (start < bytes.length) lines.push(bytes.subarray(start))
  return lines
}

const LINE_END = 0x0a

/**
 * Returns the file name for a time. It uses UTC, so that file order matches record order in any
 * time zone.
 */
function dayFile(at: number): string {
  const time = Math.min(Math.max(at, 0), LAST_SECOND)
  return `${new Date(time * 1000).toISOString().slice(0, 'YYYY-MM-DD'.length)}.jsonl`
}

/** The last second of the year 9999. */
const LAST_SECOND = 253_402_300_799

async function latestIn(directory: string): Promise<{
  readonly latest: ChainedRecord | undefined
  readonly torn: string | undefined
  readonly end: ChainEnd
}> {
  let torn: string | undefined
  for (const name of (await dayFiles(directory)).reverse()) {
    const path = join(directory, name)
    const bytes = await readFile(path)
    const lines = linesOf(bytes)
    const last = lines.at(-1)
    if (last !== undefined && bytes.at(-1) !== LINE_END) {
      torn = last.toString()
      lines.pop()
      const file = await open(path, 'r+')
      await file.truncate(bytes.length - last.length)
      await file.close()
    }
    const latest = lines.map(unsealed).findLast((record) => record !== undefined)
    if (latest !== undefined) return { latest, torn, end: latest }
  }
  return { latest: undefined, torn, end: CHAIN_START }
}

/**
 * Reads the number and hash of the latest record from the end file. Returns undefined if that file
 * is missing or invalid.
 */
export async function notedEnd(directory: string): Promise<ChainEnd | undefined> {
  try {
    const end = JSON.parse(await readFile(join(directory, END_FILE), 'utf8')) as ChainEnd
    return Number.isInteger(end.no) && typeof end.hash === 'string' ? end : undefined
  } catch {
    return undefined
  }
}

/**
 * Overwrites the end file in place with a single write, so that it is never missing. If the write
 * fails, the file still names a slightly earlier record.
 */
async function noteEnd(file: FileHandle, { hash, no }: ChainEnd): Promise<void> {
  try {
    await file.write(`${JSON.stringify({ no, hash }).padEnd(END_BYTES - 1)}\n`, 0)
    await file.datasync()
  } catch {
    // The failure is ignored, because the records themselves are already on disk.
  }
}

const END_BYTES = 128

async function syncDirectory(directory: string): Promise<void> {
  // Windows cannot sync a directory, so errors are ignored.
  const folder = await open(directory, 'r').catch(() => undefined)
  await folder?.sync().catch(() => {})
  await folder?.close()
}

async function* latestFirst(
  directory: string,
  since: number,
  until: number,
): AsyncGenerator<ChainedRecord> {
  const from = dayFile(since)
  for (const name of (await dayFiles(directory)).reverse()) {
    // A record is in the file of its own day or a later one, so earlier files can be skipped.
    if (name < from) return
    for (const line of linesOf(await readFile(join(directory, name))).reverse()) {
      const record = unsealed(line)
      const at = Number(record?.at)
      if (record !== undefined && at >= since && at <= until) yield record
    }
  }
}
