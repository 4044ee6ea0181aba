/**
 * A job as one JSON value. Jobs travel in this form when queues are merged. A file from before
 * the table of jobs also stores them in it.
 */
import { JOB_PARTS, type JobPart, type JobRow } from '../../../storage/index.ts'
import { dependencyPart } from './job-parts.ts'
import type { BlockedJob } from './job-store.ts'

export type JobEntry = readonly [id: string, record: EntryRecord]

interface EntryRecord extends Partial<Omit<JobRow, 'id'>> {
  readonly state: string
  readonly sinceMs: number
  /** `results` holds the dependencies' results as JSON text, keyed by their index in `after`. */
  readonly blocked?: BlockedJob & { readonly results: Readonly<Record<number, string>> }
  readonly parts?: readonly JobPart[]
  /** The entry only carries parts, and more of the job follows. See job-transfer.ts. */
  readonly isStaged?: true
  /** The number of signals of a blocked or suspended job. job-copies.ts compares it. */
  readonly signalCount?: number | undefined
  /** A failure handler has the job's failure at this moment. */
  readonly isLeased?: true
}

export function newRow(id: string, state: string, nowMs: number): JobRow {
  return {
    ...{ id, state, submittedMs: nowMs, sinceMs: nowMs, key: null, traceId: null, attempts: 0 },
    ...{ error: null, cause: null, row: null, isUnhandled: false, result: null },
    ...{ progress: [], progressCount: 0, wakeMs: null },
  }
}

export function blockedParts({ after, ...message }: BlockedJob): JobPart[] {
  return [
    { name: JOB_PARTS.children, value: JSON.stringify(after) },
    { name: JOB_PARTS.message, value: JSON.stringify(message) },
  ]
}

export function readEntry([id, record]: JobEntry): { row: JobRow; parts: JobPart[] } {
  const { blocked, isLeased: _, isStaged: __, parts = [], signalCount: ___, ...fields } = record
  const sinceMs = Math.round(record.sinceMs)
  const row = { ...newRow(id, record.state, sinceMs), ...fields, sinceMs }
  if (blocked === undefined) return { row, parts: [...parts] }
  const { results, ...job } = blocked
  const outcomes = Object.entries(results).map(([place, value]) => ({
    name: dependencyPart(Number(place)),
    value,
  }))
  return { row, parts: [...parts, ...blockedParts(job), ...outcomes] }
}

export function entryOf({ id, ...row }: JobRow, parts: readonly JobPart[]): JobEntry {
  const textOf = (name: string) => parts.find((part) => part.name === name)?.value
  // The format has no nulls.
  const fields = Object.fromEntries(Object.entries(row).filter(([, value]) => value !== null))
  const record = { ...fields, state: row.state, sinceMs: row.sinceMs, parts }
  const [message, after] = [textOf(JOB_PARTS.message), textOf(JOB_PARTS.children)]
  if (row.state !== 'blocked' || message === undefined || after === undefined) return [id, record]
  const blocked = { ...JSON.parse(message), after: JSON.parse(after), results: {} }
  return [id, { ...record, blocked, parts: parts.filter(({ name }) => name !== JOB_PARTS.message) }]
}
