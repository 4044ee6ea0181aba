import type { DatabaseSync } from 'node:sqlite'
import { KEY_PATTERN, type KeyUse } from '../key-use.ts'

const rowsOf = (table: string, example: string): string =>
  `SELECT t.*, q.name AS queue_name, ${example} AS example FROM ${table} t
  JOIN queue q ON q.number = t.queue WHERE q.name IS NOT NULL`

/** A body's first line is a list that begins with the id. Other forms have no ciphertexts. */
const HEAD = 'substr(t.body, 1, instr(t.body, char(10)))'
const MESSAGE_ID = `CASE WHEN json_valid(${HEAD}) THEN ${HEAD} ->> 0 ELSE '(unknown id)' END`

const SEARCHES = {
  job: rowsOf('job', "'job ' || t.id"),
  job_part: rowsOf('job_part', "'job ' || t.id"),
  message: rowsOf('message', `'message ' || ${MESSAGE_ID}`),
  letter: rowsOf('letter', `'dead letter ' || ${MESSAGE_ID}`),
  pair: `SELECT value, key AS queue_name, 'a schedule' AS example FROM pair
    WHERE namespace = 'queue.schedules'`,
}

/** It reads one snapshot, because a running node moves values from one table to another. */
export function keyUsesIn(db: DatabaseSync): KeyUse[] {
  const pattern = new RegExp(KEY_PATTERN, 'g')
  const uses = new Map<string, KeyUse>()
  db.exec('BEGIN')
  for (const { example, queue_name: queue, ...columns } of rowsIn(db))
    for (const [, key = ''] of Object.values(columns).join(' ').matchAll(pattern)) {
      const first = { key, cluster: null, queue: `${queue}`, values: 0, example: `${example}` }
      const use = uses.get(`${key} ${queue}`) ?? first
      uses.set(`${key} ${queue}`, { ...use, values: use.values + 1 })
    }
  db.exec('COMMIT')
  return [...uses].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, use]) => use)
}

function* rowsIn(db: DatabaseSync): Generator<Record<string, unknown>> {
  // The file of an earlier release lacks some tables.
  const findTable = db.prepare('SELECT 1 FROM sqlite_schema WHERE name = ?')
  for (const [table, sql] of Object.entries(SEARCHES))
    if (findTable.get(table) !== undefined) yield* db.prepare(sql).iterate()
}
