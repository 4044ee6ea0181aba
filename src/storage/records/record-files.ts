/**
 * Chained records in files that are only ever appended to: one a day, with a line for each record.
 */
import { constants } from 'node:fs'
import { type FileHandle, mkdir, open, readdir, readFile, unlink } from 'node:fs/promises'
import { join } from 'node:path'
import { CHAIN_START, type ChainEnd, type ChainedRecord, sealed, unsealed } from './record-chain.ts'

export type RecordFiles = Awaited<ReturnType<typeof openRecordFiles>>

export interface DatedRecord {
  /** Unix seconds; decides in which file it is. */
  readonly at: number
  readonly [name: string]: unknown
}

/** Beside the records: the number and hash of the latest, so that its removal is noticed. */
export const END_FILE = 'latest.json'
const DAY_FILE = /^(\d{4}-\d\d-\d\d)\.jsonl$/

interface Waiting {
  readonly record: DatedRecord
  readonly resolve: (record: ChainedRecord) => void
  readonly reject: (error: unknown) => void
}

/** @throws Error with the cause (by way of the promise) if the directory can not be made or read */
export async function openRecordFiles(directory: string) {
  await mkdir(directory, { recursive: true, mode: 0o700 })
  const found = await latestIn(directory)
  const noted = await notedEnd(directory)
  const endFile = await open(join(directory, END_FILE), constants.O_RDWR | constants.O_CREAT, 0o600)
  // The numbers of records that are missing at the end stay free, so that everybody notices.
  let end = noted !== undefined && noted.no > found.end.no ? noted : found.end
  const waiting: Waiting[] = []
  let writing: Promise<void> | undefined
  let day: { readonly name: string; readonly file: FileHandle } | undefined
  let latestName = (await dayFiles(directory)).at(-1) ?? ''

  async function fileOf(name: string): Promise<FileHandle> {
    // Somebody may have removed it meanwhile.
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
   * The order of files is that of records, also when the clock goes back: then they stand in the
   * file of a later day.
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
   * Resolves when the record is on disk. Records that wait for the disk are written together.
   * @throws Error with the cause (by way of the promise)
   */
  function append(record: DatedRecord): Promise<ChainedRecord> {
    return new Promise((resolve, reject) => {
      waiting.push({ record, resolve, reject })
      writing ??= writeAll()
    })
  }

  return {
    directory,
    /** The latest record when the files were opened; undefined: there was none. */
    latest: found.latest,
    /**
     * What stood at the end of the latest file and is no record: the process ended while it was
     * written.
     */
    torn: found.torn,
    append,
    /**
     * The latest first, of those from `since` on, Unix seconds. Lines that are no record are left
     * out.
     */
    read: (since: number, until: number) => latestFirst(directory, since, until),
    /**
     * Removes the files of days before that of `until`, and records that.
     * @returns how many
     */
    async forget(until: number, record: DatedRecord): Promise<number> {
      const old = (await dayFiles(directory)).filter((name) => name < dayFile(until))
      const last = old.at(-1)
      if (last === undefined) return 0
      const removed = linesOf(await readFile(join(directory, last))).at(-1)
      // Recorded first: whoever misses the files finds why.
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
    // What was written in part is no record, and the next one begins a line of its own.
    await file.truncate(size).catch(() => {})
    throw error
  }
}

/** Days with records, the oldest first. */
export async function dayFiles(directory: string): Promise<string[]> {
  return (await readdir(directory)).filter((name) => DAY_FILE.test(name)).sort()
}

/** Without their ends. */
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

/** In UTC, so that the order of files is that of records wherever the node runs. */
function dayFile(at: number): string {
  const time = Math.min(Math.max(at, 0), LAST_SECOND)
  return `${new Date(time * 1000).toISOString().slice(0, 'YYYY-MM-DD'.length)}.jsonl`
}

/** Of the year 9999. */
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
 * Number and hash of the latest record, as they were noted; undefined: that is missing, or was
 * changed.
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
 * In place and in one write: there is no moment without it. If that fails, the file says what was
 * the end a moment ago.
 */
async function noteEnd(file: FileHandle, { hash, no }: ChainEnd): Promise<void> {
  try {
    await file.write(`${JSON.stringify({ no, hash }).padEnd(END_BYTES - 1)}\n`, 0)
    await file.datasync()
  } catch {
    // The records themselves are on disk.
  }
}

const END_BYTES = 128

async function syncDirectory(directory: string): Promise<void> {
  // Windows has no such thing.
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
    // A record is in the file of its day, or of a later one.
    if (name < from) return
    for (const line of linesOf(await readFile(join(directory, name))).reverse()) {
      const record = unsealed(line)
      const at = Number(record?.at)
      if (record !== undefined && at >= since && at <= until) yield record
    }
  }
}
