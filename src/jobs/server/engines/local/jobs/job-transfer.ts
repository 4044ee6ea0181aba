/**
 * How jobs move when two queues of one name are merged, and which copy stays if both know an id.
 *
 * The parts of a job may not fit in one frame, and must all be there before the job can run. So
 * they travel ahead in staged entries. The queue that gets them stores them under a row in the
 * state {@link ARRIVING}, which the job's last entry or its message then replaces.
 */
import {
  hasEnded,
  JOB_PARTS,
  type JobPart,
  type JobRow,
  type JobScan,
  PART_CHARACTERS_MAX,
} from '../../../../storage/index.ts'
import { entryOf, type JobEntry, newRow } from '../../../front/jobs/job-entries.ts'
import type { Journal } from '../storage/journal.ts'
import type { JobArchive } from './job-archive.ts'

/** Callers see such a job as waiting. It is pruned like an ended job if the rest never comes. */
export const ARRIVING = 'arriving'

const SCANNED_AT_ONCE = 200
/** The parts of each job can take several megabytes of memory while they are read. */
const READ_AT_ONCE = 20
/** JSON escapes and UTF-8 make an entry several times as large as its characters. */
const BYTES_PER_CHARACTER = 4

/** A job with such an outcome never runs again, unless a caller retries it. */
function isFinal(job: Pick<JobRow, 'state'> | null | undefined): boolean {
  return job?.state === 'cancelled' || job?.state === 'completed'
}

/**
 * Returns whether the job of another queue replaces the copy in this one. A cancellation or a
 * result wins, because its caller may have acted on it. Of two open copies, this queue keeps its
 * own. Otherwise the later change wins.
 */
export function replaces(
  other: Pick<JobRow, 'sinceMs' | 'state'>,
  own: JobRow | undefined,
): boolean {
  if (own === undefined || own.state === ARRIVING) return true
  if (isFinal(own) || isFinal(other)) return !isFinal(own)
  return (hasEnded(own) || hasEnded(other)) && other.sinceMs > own.sinceMs
}

/**
 * The outcomes of one job that other queues have sent to this one. Such a queue keeps its copy
 * until its merge has ended. It may therefore send the outcome again after the job was retried
 * here, or retry the job itself after it has given the merge up. The copy that has changed since
 * then wins.
 */
export class SentOutcomes {
  readonly #parts: readonly JobPart[]

  /** @param parts The job's parts with the prefix {@link JOB_PARTS.merged}. */
  constructor(parts: readonly JobPart[]) {
    this.#parts = parts
  }

  /** @param source The claim of the queue that sends the outcome. */
  static partFor(source: string, job: JobRow): JobPart {
    return { name: JOB_PARTS.merged + source, value: outcomeText(job) }
  }

  /** Returns whether this outcome has arrived before, from any queue. */
  has(job: JobRow): boolean {
    const value = outcomeText(job)
    return this.#parts.some((part) => part.value === value)
  }

  /** Like {@link replaces}, for a copy that comes from the queue with this claim. */
  replaces(source: string, other: JobRow, own: JobRow | undefined): boolean {
    if (own === undefined || own.state === ARRIVING) return true
    if (this.has(other)) return false
    const { name, value } = SentOutcomes.partFor(source, own)
    const isFromSource = this.#parts.some((part) => part.name === name && part.value === value)
    // A queue that was restored from a backup may send a copy from before that outcome. Both times
    // come from its clock, so they can be compared.
    return (isFromSource && other.sinceMs >= own.sinceMs) || replaces(other, own)
  }
}

function outcomeText({ sinceMs, state }: JobRow): string {
  return JSON.stringify([state, sinceMs])
}

const HISTORY = [JOB_PARTS.attempt, JOB_PARTS.parent, JOB_PARTS.hold, JOB_PARTS.merged]

/** These parts of both copies are kept. All others belong to one run, and must not be mixed. */
export function isHistory({ name }: Pick<JobPart, 'name'>): boolean {
  return HISTORY.some((one) => name.startsWith(one))
}

/** Reads the jobs of a queue that leaves, as entries of about `bytesMax` bytes at most. */
export class LeavingJobs {
  readonly #name: string
  readonly #archive: JobArchive
  readonly #journal: Journal | undefined
  readonly #bytesMax: number

  constructor(name: string, archive: JobArchive, journal: Journal | undefined, bytesMax: number) {
    this.#name = name
    this.#archive = archive
    this.#journal = journal
    this.#bytesMax = bytesMax
  }

  /** Ended jobs are left out if they ended before `endedSinceMs`. */
  async *inStates(states: readonly string[], endedSinceMs = 0): AsyncGenerator<JobEntry> {
    let before: JobScan['before'] | undefined = { submittedMs: Number.MAX_SAFE_INTEGER, id: '' }
    while (before !== undefined) {
      await this.#journal?.flushed()
      const scan: JobScan = { states, before, sinceMs: 0, max: SCANNED_AT_ONCE }
      const page = await this.#archive.table.scanJobs(this.#name, scan)
      const wanted = page.filter((job) => !hasEnded(job) || job.sinceMs >= endedSinceMs)
      yield* this.withIds(wanted.map(({ id }) => id))
      before = page[SCANNED_AT_ONCE - 1]
    }
  }

  async *withIds(ids: readonly string[], isWanted = (_: JobRow) => true): AsyncGenerator<JobEntry> {
    for (let at = 0; at < ids.length; at += READ_AT_ONCE) {
      await this.#journal?.flushed()
      const read = await this.#archive.table.readJobs(this.#name, ids.slice(at, at + READ_AT_ONCE))
      const rows = read.filter(isWanted)
      const pages = await Promise.all(rows.map(({ id }) => this.#parts(id, '')))
      for (const [index, row] of rows.entries()) yield* this.#entriesOf(row, pages[index] ?? [])
    }
  }

  async *#entriesOf(row: JobRow, firstPage: readonly JobPart[]): AsyncGenerator<JobEntry> {
    /** Release 0.3.0 skips staged entries, and needs these parts of a blocked job. */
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
    return this.#archive.table.jobParts(this.#name, id, '', afterName)
  }
}

function stagedEntry(
  { id, key, sinceMs, state, submittedMs }: JobRow,
  parts: readonly JobPart[],
): JobEntry {
  const [, record] = entryOf({ ...newRow(id, state, sinceMs), key, submittedMs }, [])
  return [id, { ...record, parts, isStaged: true }]
}
