/**
 * Measures queues without a network: either the queue of an MPREG node, called from the node's own
 * process, or plain SQLite doing the same inserts and deletes in transactions of 64. Each has the
 * process to itself while it runs.
 */
import { DatabaseSync } from 'node:sqlite'
import { createBenchNode, type NodeVariant } from '../node.ts'
import { messageOf, QUEUE_OPTIONS, type SendInput } from '../queue-load.ts'
import { roleInput, serveRole } from '../role.ts'

export interface InProcessInput extends NodeVariant {
  readonly synchronous: 'NORMAL' | 'FULL'
  readonly folder: string
}

const BARE_BATCH = 64

const { folder, synchronous, ...variant } = roleInput<InProcessInput>()
const node = await createBenchNode(
  { persistenceConfig: { mode: 'sqlite', dataDir: folder, sqliteSynchronous: synchronous } },
  variant,
)
await node.start()
await node.declareQueue('bench', QUEUE_OPTIONS)
const { queues } = node
if (queues === undefined) throw new Error('the node has no queues')
const queue = queues.get('bench')

const db = new DatabaseSync(`${folder}/bare.sqlite`)
db.exec(
  `PRAGMA journal_mode = WAL; PRAGMA synchronous = ${synchronous}; CREATE TABLE message (id INTEGER PRIMARY KEY, body TEXT) STRICT`,
)
const insert = db.prepare('INSERT INTO message (id, body) VALUES (?, ?)')
const select = db.prepare(`SELECT id, body FROM message ORDER BY id LIMIT ${BARE_BATCH}`)
const remove = db.prepare('DELETE FROM message WHERE id = ?')

const operations = {
  /** Returns the number of messages per second that were sent, received and acknowledged. */
  async queue({ bytes, inFlight, seconds }: SendInput): Promise<number> {
    const message = messageOf(bytes)
    const startedMs = performance.now()
    let done = 0
    async function lane(): Promise<void> {
      while (performance.now() < startedMs + seconds * 1000) {
        await queues?.sendAnywhere('bench', message)
        for (const { message_id: id } of (await queue?.receive({ subscriberId: 'bench' })) ?? []) {
          await queue?.durably.acknowledge(id, 'bench')
          done++
        }
      }
    }
    await Promise.all(Array.from({ length: inFlight }, lane))
    return (done / (performance.now() - startedMs)) * 1000
  },

  /** Returns the messages per second for plain SQLite. */
  bare({ bytes, seconds }: SendInput): number {
    const body = JSON.stringify(messageOf(bytes))
    const startedMs = performance.now()
    let id = 0
    while (performance.now() < startedMs + seconds * 1000) {
      db.exec('BEGIN')
      for (let i = 0; i < BARE_BATCH; i++) insert.run(++id, body)
      db.exec('COMMIT; BEGIN')
      for (const row of select.all()) remove.run(row.id as number)
      db.exec('COMMIT')
    }
    return (id / (performance.now() - startedMs)) * 1000
  },
}
export type InProcess = typeof operations
serveRole(operations)
