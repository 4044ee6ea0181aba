/**
 * The least SQL that moves a message through MPREG's tables, with their indexes and triggers. It
 * has no limits, retries or wake-ups, and its handler does not even parse the message.
 *
 * Separate producers and consumers write each message three times. A process that is both inserts
 * its messages as delivered, and acknowledges each batch with the next one.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { Pool } from 'pg'
import { gathered } from '../../src/core/storage/postgres/gather.ts'
import { createBenchNode } from '../node.ts'
import { INPUT, QUEUE, RESULT, serveLibrary } from '../postgres-role.ts'

const { inFlight, side, url, work } = INPUT

const node = await createBenchNode({ databaseUrl: url })
await node.start()
await node.declareQueue(QUEUE)
await node.stop()

const options = '-c jit=off -c enable_seqscan=off -c enable_bitmapscan=off -c enable_hashjoin=off'
const pool = new Pool({ connectionString: `${url}?options=${encodeURIComponent(options)}` })
const found = await pool.query('SELECT number FROM mpreg.queue WHERE name = $1', [QUEUE])
const { number: queue } = found.rows[0] as { number: number }

const DEADLINE = "now() + interval '30 s'"
const REMOVE = `removed AS (
  DELETE FROM mpreg.message WHERE id = ANY ($1::bigint[]) RETURNING name)`
const SETTLE =
  work === 'message'
    ? REMOVE
    : `${REMOVE}, completed AS (
        UPDATE mpreg.job j
        SET state = 'completed', ended = now(), attempts = 1, result = '${JSON.stringify(RESULT)}'
        WHERE j.queue = ${queue} AND j.name = ANY (ARRAY(SELECT name FROM removed)))`
const ENQUEUE = `, enqueued AS (
  INSERT INTO mpreg.job (queue, name, state) SELECT ${queue}, unnest($2::text[]), 'queued')`
const insert = (delivery: string): string => `
  WITH ${SETTLE}${work === 'message' ? '' : ENQUEUE}
  INSERT INTO mpreg.message (queue, name, topic, rank, body, is_job, deliveries_max, pulled_for,
    pushed_for, attempt, consumers, due)
  SELECT ${queue}, name, '${QUEUE}', 0, body, ${work !== 'message'}, 4, 30, 30, ${delivery}
  FROM unnest($2::text[], $3::text[]) AS sent (name, body)
  RETURNING id`
const INSERT = insert(side === 'both' ? `1, '{bare}', ${DEADLINE}` : '0, NULL, NULL')
const FETCH = `
  WITH ${SETTLE}
  UPDATE mpreg.message SET attempt = 1, consumers = '{bare}', due = ${DEADLINE}
  WHERE id = ANY (ARRAY(
    SELECT id FROM mpreg.message WHERE queue = ${queue} AND due IS NULL AND died IS NULL
    ORDER BY rank DESC, id LIMIT ${inFlight} FOR UPDATE SKIP LOCKED))
  RETURNING id, body`

const handling = { handled: 0, open: 0 }
/** The ids of the messages that have been delivered and not yet acknowledged. */
let delivered: string[] = []
let lastId = 0

async function run(name: string, text: string, ...values: unknown[]): Promise<string[]> {
  const { rows } = await pool.query<{ id: string }>({ name, text, values: [delivered, ...values] })
  return rows.map(({ id }) => id)
}

function deliver(ids: string[]): void {
  delivered = ids
  handling.handled += ids.length
}

async function poll(): Promise<void> {
  for (;;) {
    deliver(await run('fetch', FETCH))
    if (delivered.length === 0) await sleep(1)
  }
}

await serveLibrary({
  produce: async () =>
    gathered<object, void>({
      weightMax: inFlight,
      weightOf: () => 1,
      async run(messages) {
        const names = messages.map(() => `${process.pid}-${String(++lastId).padStart(18, '0')}`)
        const start = work === 'message' ? '[' : '[ '
        const bodies = messages.map(
          (message, at) => `${start}"${names[at]}"]\n${JSON.stringify(message)}`,
        )
        const ids = await run('insert', INSERT, names, bodies)
        if (side === 'both') deliver(ids)
        return []
      },
    }),
  consume() {
    if (side === 'consumer') void poll()
    return handling
  },
})
