/**
 * How jobs move when two queues of one name are merged. job-copies.ts decides which copy stays if
 * both know an id.
 *
 * The parts of a job may not fit in one frame, and must all be there before the job can run. So
 * they travel ahead in staged entries. The queue that gets them stores them under a row in the
 * state `arriving`, which the job's last entry or its message then replaces. That row is pruned
 * like an ended job if the rest never comes.
 */
import {
  hasEnded,
  JOB_PARTS,
  type JobPart,
  type JobRow,
  type JobScan,
  PART_CHARACTERS_MAX,
} from '../../../../storage/index.ts'
import { waitsWithoutMessage } from '../../../front/jobs/job-copies.ts'
import { entryOf, type JobEntry, newRow } from '../../../front/jobs/job-entries.ts'
import type { Journal } from '../storage/journal.ts'
import type { JobRecords } from './job-records.ts'

const SCANNED_AT_ONCE = 200
/** The parts of each job can take several megabytes of memory while they are read. */
const READ_AT_ONCE = 20
/** JSON escapes and UTF-8 make an entry several times as large as its characters. */
const BYTES_PER_CHARACTER = 4

const HISTORY = [JOB_PARTS.attempt, JOB_PARTS.parent, JOB_PARTS.hold, JOB_PARTS.merged]

/** These parts of both copies are kept. All others belong to one run, and must not be mixed. */
export function isHistory({ name }: Pick<JobPart, 'name'>): boolean {
  return HISTORY.some((one) => name.startsWith(one))
}

/** Reads the jobs of a queue that leaves, as entries of about `bytesMax` bytes at most. */
export class LeavingJobs {
  readonly #name: string
  readonly #records: JobRecords
  readonly #journal: Journal | undefined
  readonly #bytesMax: number

  constructor(name: string, records: JobRecords, journal: Journal | undefined, bytesMax: number) {
    this.#name = name
    this.#records = records
    this.#journal = journal
    this.#bytesMax = bytesMax
  }

  /** Ended jobs are left out if they ended before `endedSinceMs`. */
  async *inStates(states: readonly string[], endedSinceMs = 0): AsyncGenerator<JobEntry> {
    let before: JobScan['before'] | undefined = { submittedMs: Number.MAX_SAFE_INTEGER, id: '' }
    while (before !== undefined) {
      await this.#journal?.flushed()
      const scan: JobScan = { states, before, sinceMs: 0, max: SCANNED_AT_ONCE }
      const page = await this.#records.archive.table.scanJobs(this.#name, scan)
      const wanted = page.filter((job) => !hasEnded(job) || job.sinceMs >= endedSinceMs)
      yield* this.withIds(wanted.map(({ id }) => id))
      before = page[SCANNED_AT_ONCE - 1]
    }
  }

  async *withIds(ids: readonly string[], isWanted = (_: JobRow) => true): AsyncGenerator<JobEntry> {
    for (let at = 0; at < ids.length; at += READ_AT_ONCE) {
      await this.#journal?.flushed()
      const read = await this.#records.archive.table.readJobs(
        this.#name,
        ids.slice(at, at + READ_AT_ONCE),
      )
      const rows = read.filter(isWanted)
      const pages = await Promise.all(rows.map(({ id }) => this.#parts(id, '')))
      const facts = rows.map((row) => this.#factsOf(row))
      for (const [index, row] of rows.entries())
        for await (const [id, record] of this.#entriesOf(row, pages[index] ?? []))
          yield [id, { ...record, ...facts[index] }]
    }
  }

  /** Returns what each entry of a job says besides its row. */
  #factsOf(row: JobRow): Pick<JobEntry[1], 'isLeased' | 'signalCount'> {
    if (waitsWithoutMessage(row)) return { signalCount: this.#records.copyNow(row).signalCount }
    return this.#records.isLeased(row.id) ? { isLeased: true } : {}
  }

  async *#entriesOf(row: JobRow, firstPage: readonly JobPart[]): AsyncGenerator<JobEntry> {
    /** `entryOf` joins these two parts of a blocked job, so they go into its last entry. */
    const last: JobPart[] = []
    let parts: JobPart[] = []
    let bytes = 0
    for await (const part of this.#allParts(row.id, firstPage)) {
      const isMessage = part.name === JOB_PARTS.message
      if (isMessage && row.state === 'queued') continue
      if (row.state === 'blocked' && (isMessage || part.name === JOB_PARTS.children)) {
        last.push(part)
        continue
      }
      const size = (part.name.length + part.value.length) * BYTES_PER_CHARACTER
      if (bytes + size > this.#bytesMax && parts.length > 0) {
        yield stagedEntry(row, parts)
        parts = []
        bytes = 0
      }
      parts.push(part)
      bytes += size
    }
    const isLarge = last.length > 0 || (row.result?.length ?? 0) > this.#bytesMax / 2
    if (row.state !== 'queued' && !(isLarge && parts.length > 0))
      return yield entryOf(row, [...parts, ...last])
    yield stagedEntry(row, parts)
    // The message of a queued job follows in place of its last entry.
    if (row.state !== 'queued') yield entryOf(row, last)
  }

  async *#allParts(id: string, firstPage: readonly JobPart[]): AsyncGenerator<JobPart> {
    for (let page = firstPage; ; page = await this.#parts(id, page.at(-1)?.name ?? '')) {
      yield* page
      if (page.reduce((sum, { value }) => sum + value.length, 0) < PART_CHARACTERS_MAX) return
    }
  }

  async #parts(id: string, afterName: string): Promise<readonly JobPart[]> {
    return this.#records.archive.table.jobParts(this.#name, id, '', afterName)
  }
}

function stagedEntry(
  { id, key, sinceMs, state, submittedMs }: JobRow,
  parts: readonly JobPart[],
): JobEntry {
  const [, record] = entryOf({ ...newRow(id, state, sinceMs), key, submittedMs }, [])
  return [id, { ...record, parts, isStaged: true }]
}
