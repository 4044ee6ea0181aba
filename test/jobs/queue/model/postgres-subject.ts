/**
 * Queues in PostgreSQL. The test polls in place of the node, and it lets time pass by moving the
 * timestamps of the rows back, so that it never sleeps.
 */
import { setImmediate } from 'node:timers/promises'
import { Pool } from 'pg'
import { createVirtualEnv } from '../../../../src/core/base/index.ts'
import { PostgresQueue } from '../../../../src/jobs/server/engines/postgres/postgres-queue.ts'
import type { PostgresQueueState, PostgresQueueStore } from '../../../../src/jobs/storage/index.ts'
import { keepStart } from '../../../../src/jobs/storage/postgres/life-cycle.ts'
import type { QueueConfig } from '../../../../src/jobs/wire/index.ts'
import { openPostgresStorage } from '../../../../src/node/storage/index.ts'
import { createPostgresServer } from '../../../node/storage/postgres-server.ts'
import type { RentedPostgres } from '../../../node/storage/rented-postgres.ts'
import type { OpenSubject, Subject } from './compare.ts'

/** The start of an attempt identifies it, so that time stays as it is. */
const DELIVERIES = `(
  SELECT queue, name, mpreg.delivered_at(due, consumers, pulled_for, pushed_for) AS delivered
  FROM mpreg.message WHERE mpreg.is_delivered(consumers))`

const MOVE_CLOCKS = `
  WITH fingerprints AS (UPDATE mpreg.fingerprint SET ends = ends - $1::interval),
    kept AS (${keepStart(DELIVERIES)}),
    jobs AS (UPDATE mpreg.job SET wake = wake - $1::interval WHERE state = 'suspended')
  UPDATE mpreg.message
  SET sent = sent - $1::interval, due = due - $1::interval, postponed = postponed - $1::interval`

/** Counts the messages of all subjects that were inserted as delivered. */
export const delivered = { onInsert: 0 }

export async function startPostgres(): Promise<{ open: OpenSubject; stop(): Promise<void> }> {
  const server = await createPostgresServer()
  await server.start()
  const queues = await openPostgres({ url: server.url, adminUrl: server.url })
  return {
    open: queues.open,
    async stop() {
      await queues[Symbol.asyncDispose]()
      await server.dispose()
    },
  }
}

export async function openPostgres({
  adminUrl,
  url,
}: Pick<RentedPostgres, 'adminUrl' | 'url'>): Promise<
  { open: OpenSubject; pool: Pool } & AsyncDisposable
> {
  const storage = openPostgresStorage({ url, cluster: 'model', node: 'model' })
  await storage.opened
  const pool = new Pool({ connectionString: adminUrl })
  return {
    open: (config) => openQueue(storage.shared, pool, config),
    pool,
    async [Symbol.asyncDispose]() {
      await pool.end()
      await storage.close()
    },
  }
}

/**
 * Tracks the calls to a store, so that a test can wait for the work that a queue does by itself.
 */
class Activity {
  readonly #open = new Set<Promise<unknown>>()

  tracked<T extends object>(target: T): T {
    return new Proxy(target, {
      get: (_, name) => {
        const member: unknown = Reflect.get(target, name)
        if (typeof member === 'object' && member !== null) return this.tracked(member)
        if (typeof member !== 'function') return member
        return (...args: unknown[]) => this.#track(member.apply(target, args))
      },
    })
  }

  async idle(): Promise<void> {
    do {
      await Promise.allSettled(this.#open)
      await setImmediate()
    } while (this.#open.size > 0)
  }

  #track(answer: unknown): unknown {
    if (!(answer instanceof Promise)) return answer
    const forget = () => this.#open.delete(answer)
    this.#open.add(answer)
    answer.then(forget, forget)
    answer.then((added) => added?.isDelivered && delivered.onInsert++, forget)
    return answer
  }
}

async function openQueue(
  database: PostgresQueueStore,
  pool: Pool,
  firstConfig: QueueConfig,
): Promise<Subject> {
  const env = createVirtualEnv({ seed: 1 })
  const activity = new Activity()
  const store = activity.tracked(database)
  let config = firstConfig
  await store.define('q', JSON.stringify(config))
  const stored = async () => (await store.list())[0] as PostgresQueueState
  const { id, number } = await stored()
  const start = () =>
    new PostgresQueue({ env, name: 'q', config, number, id, store, onDelivered() {} })
  let queue = start()
  store.onReplaced((replaced) => {
    for (const one of replaced) queue.engine.replaced(one)
  })

  async function poll(): Promise<void> {
    await activity.idle()
    const { failed } = await store.sweep()
    await Promise.all(failed.map((outcome) => queue.engine.settlements.timedOut(outcome)))
    await queue.engine.polled(await stored())
    await activity.idle()
  }

  return {
    traits: { returnedGoFirst: false, restartEndsDeliveries: false },
    env,
    get queue() {
      return queue
    },
    async advance(seconds) {
      await activity.idle()
      if (seconds >= 1) await pool.query(MOVE_CLOCKS, [`${seconds} s`])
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
