/**
 * Adds the parts for the tags of stored jobs that have them only in their header.
 * The header is deleted when its job completes, so this runs as the file is opened, if the file has
 * tags or lacks their tables. Otherwise it waits for the first search by tags.
 */
import type { DatabaseSync, StatementSync } from 'node:sqlite'
import { prepared } from '../../../core/storage/sqlite/database.ts'
import { TAGS_HEADER, tagsIn, tagsProblem, termsOf } from '../../wire/index.ts'
import { JOB_PARTS, LAST_NAME } from '../job-table.ts'
import { ROWS_AT_ONCE, type SweptTable } from './row-sweep.ts'

const HAS_MESSAGE =
  "job.state IN ('blocked', 'queued', 'suspended', 'arriving', 'failed', 'cancelled', 'expired')"
const OWN_PARTS = 'job_part WHERE queue = job.queue AND id = job.id'

/** A message is either one JSON object, or a line with a JSON list that its payload follows. */
const unindexedIn = (jobs: string): string => `
  SELECT queue, id, submitted, coalesce(
    head ->> '$[4].headers."${TAGS_HEADER}"', head ->> '$.options.headers."${TAGS_HEADER}"') AS text
  FROM (
    SELECT *, substr(body, 1, instr(body || char(10), char(10))) AS head
    FROM (
      SELECT job.queue, job.id, submitted, coalesce(
        (SELECT value FROM ${OWN_PARTS} AND name = '${JOB_PARTS.message}'),
        (SELECT body FROM message WHERE id = job.message AND job.state = 'queued')) AS body
      FROM ${jobs}
      WHERE ${HAS_MESSAGE}
        AND NOT EXISTS (SELECT 1 FROM ${OWN_PARTS}
          AND name >= '${JOB_PARTS.tag}' AND name < '${JOB_PARTS.tag}${LAST_NAME}'))
    WHERE instr(body, '"${TAGS_HEADER}"'))
  WHERE json_valid(head)`

const ADD = `INSERT OR IGNORE INTO job_part
  SELECT value ->> 0, value ->> 1, value ->> 2, value ->> 3 FROM json_each(?)`

const BY_STATE = 'queue CROSS JOIN job INDEXED BY job_state ON job.queue = queue.number'
const ALL = unindexedIn(BY_STATE)
/** The index lists this many jobs within one step. */
const LISTED_MAX = 10_000
const BY_LIST = {
  list: `SELECT job.queue, job.id FROM ${BY_STATE} WHERE ${HAS_MESSAGE} LIMIT ${LISTED_MAX}`,
  unindexed: unindexedIn('(SELECT * FROM job WHERE queue = @queue AND id = @id LIMIT 1) AS job'),
}
const RANGE = 'job NOT INDEXED WHERE rowid > ? AND rowid <= ?'
/** Completed jobs have no message to read, so a range can have many of them. */
const RANGE_MAX = 1_000
const IN_RANGES = {
  next: 'SELECT rowid FROM job WHERE rowid > ? ORDER BY rowid LIMIT 1',
  end: `SELECT rowid FROM ${RANGE} AND state <> 'completed'
    ORDER BY rowid LIMIT 1 OFFSET ${ROWS_AT_ONCE - 1}`,
  unindexed: unindexedIn(`(SELECT * FROM ${RANGE}) AS job`),
}

export function backfillJobTags(db: DatabaseSync): void {
  addParts(db, db.prepare(ALL).all())
}

/**
 * Does the same in ranges, for a node that is serving other calls. The index of states spares it
 * the completed jobs. But jobs move within that index, so it must be read in one step, and a
 * backlog that is too large for that is found by rowid instead.
 */
export function jobTagRanges(db: DatabaseSync): SweptTable {
  let ranges: SweptTable | undefined
  return {
    rangeEnd(after) {
      ranges ??= listedRanges(db) ?? rowidRanges(db)
      return ranges.rangeEnd(after)
    },
    visit: (after, last) => ranges?.visit(after, last),
  }
}

/** The places in the list stand for rowids. */
function listedRanges(db: DatabaseSync): SweptTable | undefined {
  const { list, unindexed } = prepared(db, BY_LIST)
  const jobs = list.all()
  if (jobs.length === LISTED_MAX) return undefined
  return {
    rangeEnd: (after) => (after + ROWS_AT_ONCE < jobs.length ? after + ROWS_AT_ONCE : undefined),
    visit(after, last) {
      for (const job of jobs.slice(after, last)) addParts(db, unindexed.all(job))
    },
  }
}

function rowidRanges(db: DatabaseSync): SweptTable {
  const { end, next, unindexed } = prepared(db, IN_RANGES)
  return {
    rangeEnd(after) {
      const first = next.get(after)
      if (first === undefined) return undefined
      const limit = Number(first.rowid) + RANGE_MAX
      return Number(end.get(after, limit)?.rowid ?? limit)
    },
    visit: (after, last) => addParts(db, unindexed.all(after, last)),
  }
}

/** One statement writes all parts, so that no job is left with only some of its tags. */
function addParts(db: DatabaseSync, jobs: ReturnType<StatementSync['all']>): void {
  const parts = jobs.flatMap(({ id, queue, submitted, text }) => {
    const tags = tagsIn({ [TAGS_HEADER]: String(text) })
    if (tagsProblem(tags) !== undefined) return []
    return termsOf(tags).map((term) => [queue, id, JOB_PARTS.tag + term, String(submitted)])
  })
  if (parts.length > 0) db.prepare(ADD).run(JSON.stringify(parts))
}
