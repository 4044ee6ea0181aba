/**
 * Queues in PostgreSQL. The test polls in place of the node, and it lets time pass by moving the
 * timestamps of the rows back, so that it never sleeps.
 */
import { Pool } from 'pg'
import { createVirtualEnv } from '../../../src/base/index.ts'
import {
  openPostgresStorage,
  type SharedQueueState,
  type SharedQueueStore,
} from '../../../src/storage/index.ts'
import { SharedQueue } from '../../../src/systems/queue/clustered/shared-queue.ts'
import type { QueueConfig } from '../../../src/wire/index.ts'
import { createPostgresServer } from '../../storage/postgres-server.ts'
import type { OpenSubject, Subject } from './compare.ts'

const MOVE_CLOCKS = `
  WITH fingerprints AS (UPDATE mpreg.fingerprint SET ends = ends - $1::interval)
  UPDATE mpreg.message SET sent = sent - $1::interval, due = due - $1::interval`

export async function startPostgres(): Promise<{ open: OpenSubject; stop(): Promise<void> }> {
  const server = await createPostgresServer()
  await server.start()
  const storage = openPostgresStorage({ url: server.url, cluster: 'model', node: 'model' })
  const pool = new Pool({ connectionString: server.url })
  await storage.opened
  return {
    open: (config) => openQueue(storage.shared, pool, config),
    async stop() {
      await pool.end()
      await storage.close()
      await server.dispose()
    },
  }
}

async function openQueue(
  store: SharedQueueStore,
  pool: Pool,
  firstConfig: QueueConfig,
): Promise<Subject> {
  const env = createVirtualEnv({ seed: 1 })
  let config = firstConfig
  await store.define('q', JSON.stringify(config))
  const stored = async () => (await store.list())[0] as SharedQueueState
  const { id, number } = await stored()
  const start = () =>
    new SharedQueue({ env, name: 'q', config, number, id, store, onDelivered() {} })
  let queue = start()
  store.onReplaced((replaced) => {
    for (const one of replaced) queue.engine.replaced(one)
  })

  async function poll(): Promise<void> {
    const { failed } = await store.sweep()
    await Promise.all(failed.map((outcome) => queue.engine.settlements.timedOut(outcome)))
    await queue.engine.polled(await stored())
  }

  return {
    traits: { returnedGoFirst: false, restartEndsDeliveries: false },
    get queue() {
      return queue
    },
    async advance(seconds) {
      if (seconds > 0) await pool.query(MOVE_CLOCKS, [`${seconds} s`])
      await env.advance(seconds * 1000)
      await poll()
    },
    async reconfigure(next) {
      await store.redefine(number, JSON.stringify(config), JSON.stringify(next))
      config = next
      queue.reconfigure(next)
      await poll()
    },
    async restart() {
      queue.close()
      queue = start()
      await poll()
    },
    async close() {
      queue.close()
      await store.drop('q')
    },
  }
}
