/**
 * Stores jobs in SQLite. The tables are not part of the versioned file format, and are created when
 * a file that lacks them is opened.
 */
import type { DatabaseSync } from 'node:sqlite'
import { prepared } from '../../../core/storage/sqlite/database.ts'
import { WAIT_FOR_SLOT } from '../../../core/wire/index.ts'
import { JOB_ATTEMPTS_KEPT, tagsOfTerms, termsOf } from '../../wire/index.ts'
import {
  type DueJobs,
  dueAmong,
  firstParts,
  hasEnded,
  type IndexedPart,
  IS_FAILURE,
  JOB_PARTS,
  JOBS_PRUNED_AT_ONCE,
  type JobChange,
  type JobFlag,
  type JobPart,
  type JobPartSize,
  type JobRow,
  type JobScan,
  type JobTable,
  LAST_NAME,
  type ListedFailure,
  type MissedWakeUps,
  mayEndHold,
  type NeededFailures,
  needsNoInput,
  type OpenPart,
  type PrunedJobs,
  type PruningLimits,
  type ScannedJob,
  type SuspendedGroup,
  scanned,
  sparsest,
} from '../job-table.ts'
import { backfillJobTags, jobTagRanges } from './job-tag-backfill.ts'
import { LETTER_KEY_TABLE } from './letter-index.ts'
import { RowSweep } from './row-sweep.ts'
import { storedMs } from './stored-ms.ts'

/**
 * Matches a job that pruning has set aside because of a hold or a failure. It is out of the count
 * and of the index of ended jobs.
 */
const SET_ASIDE = "has_ended = 0 AND state NOT IN ('blocked', 'queued', 'suspended')"

/**
 * With a plain `name =`, SQLite would prepare other statements anew for each name that they bind.
 */
const IS_TICKET = `+name = '${JOB_PARTS.ticket}'`
const IS_DEADLINE = `+name = '${JOB_PARTS.deadline}'`
const IS_TAG = "+name >= 'tag/' AND +name < 'tag0'"
/** The value of a tag's part is the time of its job's submission, by which the index is ordered. */
const TAG_TIME = 'CAST(value AS INTEGER)'
const IS_OPEN_OR_ARRIVING = "+state IN ('blocked', 'queued', 'suspended', 'arriving')"

/**
 * The key and the error are stored as JSON strings, because they may contain U+0000. The large
 * columns come last, so that a scan does not read their overflow pages.
 */
export const JOB_TABLES = `
  CREATE TABLE IF NOT EXISTS job (
    queue INTEGER NOT NULL, id TEXT NOT NULL, state TEXT NOT NULL, has_ended INTEGER NOT NULL,
    submitted INTEGER NOT NULL, since INTEGER NOT NULL, key TEXT, trace TEXT,
    attempts INTEGER NOT NULL, message INTEGER, wake INTEGER, is_unhandled INTEGER NOT NULL,
    cause TEXT, error TEXT, progress_count INTEGER NOT NULL, progress TEXT, result TEXT,
    UNIQUE (queue, id)
  ) STRICT;
  CREATE INDEX IF NOT EXISTS job_state ON job (queue, state, submitted, id);
  CREATE INDEX IF NOT EXISTS job_key ON job (queue, key, submitted, id) WHERE key IS NOT NULL;
  CREATE INDEX IF NOT EXISTS job_ended ON job (queue, since) WHERE has_ended = 1;
  CREATE INDEX IF NOT EXISTS job_unhandled ON job (queue, id) WHERE is_unhandled = 1;
  CREATE INDEX IF NOT EXISTS job_caused ON job (queue, id) WHERE cause IS NOT NULL;
  CREATE INDEX IF NOT EXISTS job_wake ON job (queue, wake) WHERE state = 'suspended';
  CREATE INDEX IF NOT EXISTS job_held ON job (queue, since) WHERE ${SET_ASIDE};
  CREATE TABLE IF NOT EXISTS job_part (
    queue INTEGER NOT NULL, id TEXT NOT NULL, name TEXT NOT NULL, value TEXT NOT NULL,
    UNIQUE (queue, id, name)
  ) STRICT;
  CREATE INDEX IF NOT EXISTS job_ticket ON job_part (queue) WHERE ${IS_TICKET};
  CREATE INDEX IF NOT EXISTS job_deadline ON job_part (queue) WHERE ${IS_DEADLINE};
  CREATE INDEX IF NOT EXISTS job_tag ON job_part (queue, name, ${TAG_TIME}, id) WHERE ${IS_TAG};

  -- Counting a million rows for each round of pruning would take too long.
  CREATE TABLE IF NOT EXISTS job_count (queue INTEGER PRIMARY KEY, ended INTEGER NOT NULL) STRICT;
  CREATE TRIGGER IF NOT EXISTS job_inserted AFTER INSERT ON job WHEN NEW.has_ended = 1 BEGIN
    INSERT INTO job_count VALUES (NEW.queue, 1) ON CONFLICT DO UPDATE SET ended = ended + 1;
  END;
  CREATE TRIGGER IF NOT EXISTS job_updated AFTER UPDATE ON job
  WHEN NEW.has_ended <> OLD.has_ended BEGIN
    INSERT INTO job_count VALUES (NEW.queue, NEW.has_ended)
      ON CONFLICT DO UPDATE SET ended = ended + NEW.has_ended - OLD.has_ended;
  END;
  CREATE TRIGGER IF NOT EXISTS job_deleted AFTER DELETE ON job BEGIN
    UPDATE job_count SET ended = ended - OLD.has_ended WHERE queue = OLD.queue;
    DELETE FROM job_part WHERE queue = OLD.queue AND id = OLD.id;
  END;
  -- The number of a queue can be used again.
  CREATE TRIGGER IF NOT EXISTS job_queue_deleted AFTER DELETE ON queue BEGIN
    DELETE FROM job WHERE queue = OLD.number;
    DELETE FROM job_part WHERE queue = OLD.number;
    DELETE FROM job_count WHERE queue = OLD.number;
  END`

const SCANNED = `id, state, key, trace AS traceId, submitted AS submittedMs, since AS sinceMs,
  attempts, error, cause`
const WHOLE = `${SCANNED}, message AS row, is_unhandled AS isUnhandled, progress,
  wake AS wakeMs, progress_count AS progressCount, result`
const BACKWARDS = `submitted >= ? AND (submitted, id) < (?, ?)
  ORDER BY submitted DESC, id DESC LIMIT ?`
const PARTS = 'job_part WHERE queue = ? AND id = ? AND name >= ? AND name < ?'
const OLDEST = `SELECT rowid FROM job INDEXED BY job_ended
  WHERE queue = ? AND has_ended = 1 AND since <= ? AND id NOT IN (SELECT value FROM json_each(?))
  ORDER BY since LIMIT ?`
const SET_ASIDE_JOBS = `job INDEXED BY job_held WHERE queue = ? AND ${SET_ASIDE}`
const HAS_HOLD = `EXISTS (
  SELECT 1 FROM job_part hold
  WHERE queue = job.queue AND id = job.id
    AND name >= '${JOB_PARTS.hold}' AND name < '${JOB_PARTS.hold}${LAST_NAME}'
    AND NOT EXISTS (
      SELECT 1 FROM job_part WHERE queue = job.queue AND id = job.id AND name = hold.value))`
const IS_OLD_OR_WITHOUT_LETTER = `(since <= ?
  OR NOT EXISTS (SELECT 1 FROM letter_key WHERE queue = job.queue AND name = job.id))`
/**
 * This is well above the number of dead letters that are not indexed, whose runs may have to stay.
 */
const OLD_FAILURES_MAX = 5 * JOBS_PRUNED_AT_ONCE
const someSuspended = (order: string) => `SELECT * FROM (
  SELECT queue, id, since FROM job INDEXED BY job_state
  WHERE queue = ? AND state = 'suspended' ORDER BY submitted ${order}, id ${order} LIMIT ?)`
const ofPart = (name: string, column: string): string =>
  `(SELECT ${column} FROM job_part WHERE queue = job.queue AND id = job.id AND name = '${name}')`
const partSays = (name: string, condition: string): string =>
  ofPart(name, `CASE WHEN json_valid(value) THEN ${condition} END`)
/**
 * Each write of a part gives it the highest rowid, and each suspension writes the message. Unlike
 * times, rowids therefore tell the order of the two whatever the clock has done.
 */
const IS_SIGNALLED = `${ofPart(JOB_PARTS.signalCount, 'rowid')} > ${ofPart(JOB_PARTS.message, 'rowid')}`
const HAS_GOT_SLOT = `
  ${partSays(JOB_PARTS.ticket, "value ->> 'stage' = 'begun' AND value ->> 'turn' IS NULL")}
  AND wake IS NULL AND ${partSays(JOB_PARTS.wait, "value ->> 'reason' = ?")}`

const STATEMENTS = {
  read: `SELECT ${WHOLE} FROM job WHERE queue = ? AND id = ?`,
  open: `SELECT ${WHOLE} FROM job INDEXED BY job_state
    WHERE queue = ? AND state IN ('blocked', 'queued') ORDER BY state, submitted`,
  due: `SELECT id, wake AS wakeMs FROM job INDEXED BY job_wake
    WHERE queue = ? AND state = 'suspended' AND wake IS NOT NULL ORDER BY wake LIMIT ?`,
  suspended: `SELECT count(*) AS jobs FROM job INDEXED BY job_wake
    WHERE queue = ? AND state = 'suspended'`,
  missed: `SELECT id, submitted AS submittedMs, ${IS_SIGNALLED} OR ${HAS_GOT_SLOT} AS isMissed
    FROM job INDEXED BY job_state WHERE queue = ? AND state = 'suspended' AND ${BACKWARDS}`,
  tickets: `SELECT state, value FROM job_part INDEXED BY job_ticket CROSS JOIN job USING (queue, id)
    WHERE queue = ? AND ${IS_TICKET} AND ${IS_OPEN_OR_ARRIVING}`,
  deadlines: `SELECT state, value FROM job_part INDEXED BY job_deadline CROSS JOIN job USING (queue, id)
    WHERE queue = ? AND ${IS_DEADLINE} AND ${IS_OPEN_OR_ARRIVING}`,
  // Beside min(), SQLite takes the plain columns from the row that has the minimum.
  byWait: `SELECT value ->> 'reason' AS reason, count(*) AS count, job.id,
      value ->> 'kind' AS waitKind, value ->> 'names' AS waitNames,
      min(ifnull(value ->> 'sinceMs', since)) AS sinceMs
    FROM (${someSuspended('ASC')} UNION ${someSuspended('DESC')}) job
    LEFT JOIN job_part part
      ON part.queue = job.queue AND part.id = job.id AND name = '${JOB_PARTS.wait}'
      AND CASE WHEN json_valid(value) THEN value ->> 'suspendedMs' = since END
    GROUP BY reason`,
  byId: `SELECT ${SCANNED} FROM job WHERE queue = ? AND id = ?`,
  byPrefix: `SELECT ${SCANNED} FROM job WHERE queue = ? AND id >= ? AND id < ? AND ${BACKWARDS}`,
  byKey: `SELECT ${SCANNED} FROM job INDEXED BY job_key WHERE queue = ? AND key = ? AND ${BACKWARDS}`,
  byState: `SELECT ${SCANNED} FROM job INDEXED BY job_state
    WHERE queue = ? AND state = ? AND ${BACKWARDS}`,
  byTag: `SELECT id, ${TAG_TIME} AS submittedMs FROM job_part INDEXED BY job_tag
    WHERE queue = ? AND name = ? AND ${IS_TAG} AND ${TAG_TIME} BETWEEN ? AND ?
      AND (${TAG_TIME} < ? OR id < ?)
    ORDER BY ${TAG_TIME} DESC, id DESC LIMIT ?`,
  anyTag: `SELECT id FROM job_part INDEXED BY job_tag WHERE queue = ? AND ${IS_TAG} LIMIT 1`,
  hasTags: `SELECT id FROM job_part INDEXED BY job_tag WHERE ${IS_TAG} LIMIT 1`,
  writeTag: `INSERT OR IGNORE INTO job_part
    SELECT queue, id, ?, CAST(submitted AS TEXT) FROM job WHERE queue = ? AND id = ?`,
  cause: `SELECT ${SCANNED} FROM job INDEXED BY job_caused
    WHERE queue = ? AND cause IS NOT NULL AND id > ? ORDER BY id LIMIT ?`,
  isUnhandled: `SELECT ${SCANNED} FROM job INDEXED BY job_unhandled
    WHERE queue = ? AND is_unhandled = 1 AND id > ? ORDER BY id LIMIT ?`,
  write: `INSERT INTO job VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)
    ON CONFLICT (queue, id) DO UPDATE SET
      state = excluded.state, has_ended = excluded.has_ended,
      submitted = min(submitted, excluded.submitted), since = excluded.since, key = excluded.key,
      trace = excluded.trace, attempts = excluded.attempts, message = excluded.message,
      is_unhandled = excluded.is_unhandled, cause = excluded.cause, error = excluded.error,
      progress_count = excluded.progress_count, progress = excluded.progress,
      result = excluded.result, wake = excluded.wake`,
  remove: 'DELETE FROM job WHERE queue = ? AND id = ?',
  removeSome: `DELETE FROM job
    WHERE rowid IN (SELECT rowid FROM job WHERE queue = ? LIMIT ${JOBS_PRUNED_AT_ONCE})`,
  count: 'SELECT ended FROM job_count WHERE queue = ?',
  prune: `DELETE FROM job WHERE rowid IN (${OLDEST})`,
  setAside: `UPDATE job SET has_ended = 0
    WHERE rowid IN (${OLDEST}) AND (? AND ${IS_FAILURE} OR since > ? AND ${HAS_HOLD})`,
  failures: `SELECT id, since, ${HAS_HOLD} AS hasHold FROM job INDEXED BY job_state
    WHERE queue = ? AND ${IS_FAILURE} AND ${IS_OLD_OR_WITHOUT_LETTER} ORDER BY since DESC`,
  oldFailures: `SELECT id, since, ${HAS_HOLD} AS hasHold FROM ${SET_ASIDE_JOBS}
    AND ${IS_FAILURE} AND ${IS_OLD_OR_WITHOUT_LETTER} AND since <= ?
    ORDER BY since LIMIT ${OLD_FAILURES_MAX}`,
  takeBack: `UPDATE job SET has_ended = 1 WHERE queue = ? AND id = ? AND ${SET_ASIDE}`,
  takeBackOld: `UPDATE job SET has_ended = 1
    WHERE rowid IN (SELECT rowid FROM ${SET_ASIDE_JOBS} AND since <= ?
      AND NOT (? AND ${IS_FAILURE}) LIMIT ${JOBS_PRUNED_AT_ONCE})`,
  held: `SELECT count(*) AS jobs FROM ${SET_ASIDE_JOBS}`,
  parts: `SELECT name, value FROM ${PARTS} AND name <> ? ORDER BY name`,
  partSizes: `SELECT name, octet_length(value) AS size FROM ${PARTS} ORDER BY name`,
  removeParts: `DELETE FROM ${PARTS}`,
  firstDropped: `SELECT name FROM ${PARTS} ORDER BY name DESC LIMIT 1 OFFSET ${JOB_ATTEMPTS_KEPT}`,
  writePart: `INSERT OR REPLACE INTO job_part
    SELECT queue, id, ?, ? FROM job WHERE queue = ? AND id = ?`,
  updatePart: 'UPDATE job_part SET value = ? WHERE queue = ? AND id = ? AND name = ?',
  removePart: 'DELETE FROM job_part WHERE queue = ? AND id = ? AND name = ?',
  // The body of a job starts with "[ ", then its id as a JSON string, and a line break ends its
  // head.
  keepMessage: `INSERT OR REPLACE INTO job_part
    SELECT job.queue, job.id, '${JOB_PARTS.message}', body FROM message CROSS JOIN job
    WHERE message.id = ? AND job.queue = message.queue AND job.id = (
      CASE WHEN substr(body, 1, 2) = '[ ' AND json_valid(substr(body, 1, instr(body, char(10))))
      THEN substr(body, 1, instr(body, char(10))) ->> 0 END)`,
}

type Columns = Record<string, unknown>

export class SqliteJobTables implements JobTable {
  readonly #sql
  readonly #numberOf: (queue: string) => number | null
  /** It is undefined if the tags were backfilled as the file was opened. */
  readonly tagBackfill: RowSweep | undefined

  /** @param numberOf Returns null for a queue that does not exist, which then has no jobs. */
  constructor(
    db: DatabaseSync,
    numberOf: (queue: string) => number | null,
    onRollback: (undo: () => void) => void,
  ) {
    const isUpgrade = !db.prepare("SELECT 1 FROM sqlite_schema WHERE name = 'job_tag'").get()
    db.exec(`${JOB_TABLES}; ${LETTER_KEY_TABLE}`)
    this.#sql = prepared(db, STATEMENTS)
    this.#numberOf = numberOf
    this.tagBackfill = new RowSweep(jobTagRanges(db), onRollback)
    try {
      if (!isUpgrade && !this.#sql.hasTags.get()) return
      backfillJobTags(db)
      this.tagBackfill = undefined
    } catch {
      // A node must start on a full disk. The first search tries again, and reports the error.
    }
  }

  readJobs(queue: string, ids: readonly string[]): JobRow[] {
    const number = this.#numberOf(queue)
    return ids.flatMap((id) => this.#sql.read.all(number, id)).map(rowOf)
  }

  openJobs(queue: string): JobRow[] {
    return this.#sql.open.all(this.#numberOf(queue)).map(rowOf)
  }

  dueJobs(queue: string, untilMs: number, max: number): DueJobs {
    const first = this.#sql.due.all(this.#numberOf(queue), max + 1)
    return dueAmong(first as unknown as JobRow[], untilMs, max)
  }

  countSuspended(queue: string): number {
    return Number(this.#sql.suspended.get(this.#numberOf(queue))?.jobs)
  }

  missedWakeUps(queue: string, { id, submittedMs }: JobScan['before'], max: number): MissedWakeUps {
    const rows = this.#sql.missed.all(WAIT_FOR_SLOT, this.#numberOf(queue), 0, submittedMs, id, max)
    const last = rows[max - 1]
    return {
      ids: rows.filter(({ isMissed }) => isMissed === 1).map((row) => String(row.id)),
      next: last ? { id: String(last.id), submittedMs: Number(last.submittedMs) } : null,
    }
  }

  openParts(queue: string, part: IndexedPart): OpenPart[] {
    const statement = part === JOB_PARTS.ticket ? this.#sql.tickets : this.#sql.deadlines
    return statement.all(this.#numberOf(queue)) as unknown as OpenPart[]
  }

  groupSuspended(queue: string, max: number): SuspendedGroup[] {
    const number = this.#numberOf(queue)
    const groups = this.#sql.byWait.all(number, max, number, max)
    return groups.map((group) => ({ ...group })) as unknown as SuspendedGroup[]
  }

  scanJobs(queue: string, scan: JobScan): ScannedJob[] {
    const { before, idPrefix, ids, key, max, sinceMs, states } = scan
    const { byId, byKey, byPrefix, byState } = this.#sql
    const number = this.#numberOf(queue)
    const bounds = [sinceMs, before.submittedMs, before.id, max]
    if (scan.tags !== undefined) this.tagBackfill?.advance()
    let rows: Columns[]
    if (ids !== undefined) rows = ids.flatMap((id) => byId.all(number, id))
    else if (idPrefix !== undefined)
      rows = byPrefix.all(number, idPrefix, `${idPrefix}\x7f`, ...bounds)
    else if (scan.tags !== undefined) rows = this.#scanTags(number, scan)
    else if (key !== undefined) rows = byKey.all(number, JSON.stringify(key), ...bounds)
    else rows = states.flatMap((state) => byState.all(number, state, ...bounds))
    const first = scanned(rows as unknown as ScannedJob[], scan)
    const jobs = (first as unknown as Columns[]).map(scannedOf)
    return this.#sql.anyTag.get(number) ? jobs.map((job) => this.#withTags(queue, job)) : jobs
  }

  #scanTags(queue: number | null, { before, max, sinceMs, tags }: JobScan): Columns[] {
    const { byId, byTag } = this.#sql
    const bounds = [sinceMs, before.submittedMs, before.submittedMs, before.id, max]
    const scans = termsOf(tags).map((term) => byTag.all(queue, JOB_PARTS.tag + term, ...bounds))
    // The next scan continues from the time in the index, so the job is reported with that time.
    return sparsest(scans as unknown as JobScan['before'][][], max).map((entry) => ({
      ...byId.get(queue, entry.id),
      ...entry,
    }))
  }

  #withTags(queue: string, job: ScannedJob): ScannedJob {
    const { tag } = JOB_PARTS
    const terms = this.jobPartSizes(queue, job.id, tag).map(({ name }) => name.slice(tag.length))
    return terms.length === 0 ? job : { ...job, tags: tagsOfTerms(terms) }
  }

  flaggedJobs(queue: string, flag: JobFlag, afterId: string, max: number): ScannedJob[] {
    return this.#sql[flag].all(this.#numberOf(queue), afterId, max).map(scannedOf)
  }

  jobParts(
    queue: string,
    id: string,
    prefix: string,
    afterName: string,
    charactersMax?: number,
  ): JobPart[] {
    const from = afterName > prefix ? afterName : prefix
    const number = this.#numberOf(queue)
    const parts = this.#sql.parts.iterate(number, id, from, prefix + LAST_NAME, afterName)
    return firstParts(parts as Iterable<unknown> as Iterable<JobPart>, charactersMax)
  }

  jobPartSizes(queue: string, id: string, prefix: string): JobPartSize[] {
    const sizes = this.#sql.partSizes.all(this.#numberOf(queue), id, prefix, prefix + LAST_NAME)
    return sizes as unknown as JobPartSize[]
  }

  pruneJobs(queue: string, limits: PruningLimits): PrunedJobs {
    const { endedUntilMs, holdsEndedUntilMs, keptMax } = limits
    const { count, prune, setAside, takeBackOld } = this.#sql
    const number = this.#numberOf(queue)
    const spares = Number(limits.sparesFailures === true)
    const skipped = JSON.stringify(limits.skippedIds ?? [])
    let spared = 0
    /** Returns the number of jobs that it has deleted. */
    function pruneOldest(untilMs: number, max: number): number {
      const oldest = [number, untilMs, skipped]
      const held = Number(setAside.run(...oldest, max, spares, holdsEndedUntilMs).changes)
      spared += held
      return Number(prune.run(...oldest, max - held).changes)
    }
    if (!limits.skipsSetAside) takeBackOld.run(number, holdsEndedUntilMs, spares)
    const old = pruneOldest(endedUntilMs, JOBS_PRUNED_AT_ONCE)
    const left = Number(count.get(number)?.ended ?? 0)
    const extra = Math.max(0, Math.min(left - keptMax, JOBS_PRUNED_AT_ONCE - old - spared))
    const dropped = extra > 0 ? pruneOldest(Number.MAX_VALUE, extra) : 0
    const isMore = old + spared + dropped === JOBS_PRUNED_AT_ONCE
    return { kept: left - extra, spared, dropped, isMore }
  }

  countSetAside(queue: string): number {
    return Number(this.#sql.held.get(this.#numberOf(queue))?.jobs)
  }

  listFailures(queue: string, needed?: NeededFailures): ListedFailure[] {
    const { endedUntilMs, withLetterUntilMs = Number.MAX_VALUE } = needed ?? {}
    const number = this.#numberOf(queue)
    const rows =
      endedUntilMs === undefined
        ? this.#sql.failures.all(number, withLetterUntilMs)
        : this.#sql.oldFailures.all(number, withLetterUntilMs, endedUntilMs).reverse()
    return rows.map(({ hasHold, id, since }) => ({
      id: String(id),
      sinceMs: Number(since),
      hasHold: hasHold === 1,
    }))
  }

  change(queue: number, change: JobChange): void {
    const [, id] = change
    if (change[0] === 'jobPart' && change[4] === 'existing')
      this.#sql.updatePart.run(change[3], queue, id, change[2])
    else if (change[0] === 'jobPart') this.#setPart(queue, id, change[2], change[3])
    else if (change[3] === null) this.#sql.remove.run(queue, id)
    else this.#setRow(queue, change[3])
  }

  /** Copies a message that is about to be removed to its job, if it has one. */
  keepMessage(messageId: number): void {
    this.#sql.keepMessage.run(messageId)
  }

  /** Deletes one batch of the jobs of a deleted queue, and returns their number. */
  removeSome(queue: number): number {
    return Number(this.#sql.removeSome.run(queue).changes)
  }

  #setRow(queue: number, job: JobRow): void {
    const { error, id, key, progress } = job
    this.#sql.write.run(
      ...[
        queue,
        id,
        job.state,
        Number(hasEnded(job)),
        storedMs(job.submittedMs),
        storedMs(job.sinceMs),
      ],
      ...[key === null ? null : JSON.stringify(key), job.traceId, job.attempts, job.row],
      storedMs(job.wakeMs),
      ...[Number(job.isUnhandled), job.cause, error === null ? null : JSON.stringify(error)],
      ...[job.progressCount, progress.length === 0 ? null : JSON.stringify(progress), job.result],
    )
    if (needsNoInput(job))
      this.#sql.removeParts.run(queue, id, JOB_PARTS.input, JOB_PARTS.input + LAST_NAME)
  }

  #setPart(queue: number, id: string, name: string, value: string | null): void {
    const { firstDropped, removePart, removeParts, takeBack, writePart } = this.#sql
    // Pruning sets the job aside again if it has another hold.
    if (mayEndHold(name, value)) takeBack.run(queue, id)
    if (value === null) return void removePart.run(queue, id, name)
    if (name.startsWith(JOB_PARTS.tag)) return void this.#sql.writeTag.run(name, queue, id)
    writePart.run(name, value, queue, id)
    const { attempt } = JOB_PARTS
    if (!name.startsWith(attempt)) return
    const dropped = firstDropped.get(queue, id, attempt, attempt + LAST_NAME)
    if (dropped !== undefined) removeParts.run(queue, id, attempt, `${dropped.name} `)
  }
}

function scannedOf(columns: Columns): ScannedJob {
  const job = { ...columns, key: parsed(columns.key), error: parsed(columns.error) }
  return job as unknown as ScannedJob
}

function rowOf(columns: Columns): JobRow {
  const progress = parsed(columns.progress) ?? []
  return { ...scannedOf(columns), isUnhandled: columns.isUnhandled === 1, progress } as JobRow
}

/** A damaged text must not keep the other jobs from being read, so it counts as absent. */
function parsed(text: unknown): unknown {
  try {
    return text === null ? null : JSON.parse(text as string)
  } catch {
    return null
  }
}
