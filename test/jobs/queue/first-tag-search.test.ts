/** The first search by tags in SQLite also indexes the jobs that were stored without that index. */
import { DatabaseSync } from 'node:sqlite'
import { expect, it } from 'vitest'
import { JOB_TABLES, SqliteJobTables } from '../../../src/jobs/storage/sqlite/job-tables.ts'
import { TAGS_HEADER } from '../../../src/jobs/wire/index.ts'

/** Returns the number of steps that it takes to index a failed job behind 20,000 others. */
function stepsBehind(state: string): number {
  using db = new DatabaseSync(':memory:')
  db.exec(`
    CREATE TABLE queue (number); INSERT INTO queue VALUES (1);
    CREATE TABLE message (id, queue, body); ${JOB_TABLES};
    WITH RECURSIVE s (n) AS (SELECT 0 UNION ALL SELECT n + 1 FROM s WHERE n < 20000)
    INSERT INTO job (queue, id, state, has_ended, submitted, since, attempts, is_unhandled, progress_count)
    SELECT 1, 'r' || n, iif(n = 20000, 'failed', '${state}'), 1, n, n, 1, 0, 0 FROM s`)
  const message = { options: { headers: { [TAGS_HEADER]: '{"customer":"c"}' } } }
  db.prepare("INSERT INTO job_part VALUES (1, 'r20000', 'input/message', ?)").run(
    JSON.stringify(message),
  )
  const { tagBackfill } = new SqliteJobTables(
    db,
    () => 1,
    () => {},
  )
  let steps = 1
  while (tagBackfill?.advance(0) === false) steps++
  const indexed = db.prepare("SELECT id FROM job_part WHERE name = 'tag/customer=c'").all()
  expect(indexed).toMatchObject([{ id: 'r20000' }])
  return steps
}

it('does not read the completed jobs', () => {
  expect(stepsBehind('completed')).toBe(1)
})

it('reads a large backlog in small steps', () => {
  expect(stepsBehind('failed')).toBeGreaterThan(1_000)
})
