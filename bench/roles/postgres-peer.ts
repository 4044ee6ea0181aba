/**
 * A producer or a consumer of another queue library on PostgreSQL. Each library uses the batching
 * that it offers. A producer passes the messages that are in flight to the library's bulk enqueue,
 * as the MPREG client does by itself.
 */
import { EventEmitter } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { createPostgresBackend, Queue, Worker } from 'bullmq'
import { Logger, makeWorkerUtils, run, type WorkerEvents } from 'graphile-worker'
import { PgBoss } from 'pg-boss'
import { inBulk } from '../bulk.ts'
import { CONNECTIONS, INPUT, type Library, QUEUE, RESULT, serveLibrary } from '../postgres-role.ts'
import { noteArrival } from '../queue-load.ts'

const { inFlight, library, url, work } = INPUT
const logError = (error: unknown): void => console.error(`${library}:`, error)

const graphileOptions = {
  connectionString: url,
  maxPoolSize: CONNECTIONS,
  logger: new Logger(() => (level, text) => level === 'error' && logError(text)),
}
const graphileWorker: Library = {
  async produce() {
    const utils = await makeWorkerUtils(graphileOptions)
    return inBulk<object>(
      (message) => utils.addJob(QUEUE, message),
      (messages) => utils.addJobs(messages.map((payload) => ({ identifier: QUEUE, payload }))),
    )
  },
  async consume() {
    const handling = { handled: 0, open: 0 }
    const events = new EventEmitter() as WorkerEvents
    events.on('job:complete', () => handling.handled++)
    // These are the batching options that its guide to performance recommends.
    const worker = { localQueue: { size: 500 }, completeJobBatchDelay: 0, failJobBatchDelay: 0 }
    await run({
      ...graphileOptions,
      concurrency: inFlight,
      noHandleSignals: true,
      events,
      taskList: { [QUEUE]: noteArrival },
      preset: { worker: inFlight === 1 ? {} : worker },
    })
    return handling
  },
}

async function startBoss(): Promise<PgBoss> {
  const options = { connectionString: url, max: CONNECTIONS, supervise: false, schedule: false }
  const boss = new PgBoss(options)
  boss.on('error', logError)
  await boss.start()
  await boss.createQueue(QUEUE)
  return boss
}
const pgBoss: Library = {
  async produce() {
    const boss = await startBoss()
    return inBulk<object>(
      (message) => boss.send(QUEUE, message),
      (messages) =>
        boss.insert(
          QUEUE,
          messages.map((data) => ({ data })),
        ),
    )
  },
  /** Its method `work` does the same, but pauses for half a second after an incomplete batch. */
  async consume() {
    const boss = await startBoss()
    const handling = { handled: 0, open: 0 }
    const output = work === 'message' ? undefined : RESULT
    async function poll(): Promise<void> {
      for (;;) {
        const ids = (await boss.fetch(QUEUE, { batchSize: inFlight })).map(({ id }) => id)
        await (ids.length === 0 ? sleep(1) : boss.complete(QUEUE, ids, output))
        handling.handled += ids.length
      }
    }
    void poll()
    return handling
  },
}

const connection = { connectionString: url, max: CONNECTIONS, migrate: true }
const bullMq: Library = {
  async produce() {
    const options = { connection, defaultJobOptions: { removeOnComplete: work === 'message' } }
    const jobs = new Queue(QUEUE, options, createPostgresBackend)
    await jobs.waitUntilReady()
    return inBulk<object>(
      (message) => jobs.add('message', message),
      (messages) => jobs.addBulk(messages.map((data) => ({ name: 'message', data }))),
    )
  },
  async consume() {
    const handling = { handled: 0, open: 0 }
    const options = { connection, concurrency: inFlight }
    async function handle(): Promise<object | undefined> {
      noteArrival()
      return work === 'message' ? undefined : RESULT
    }
    const worker = new Worker(QUEUE, handle, options, createPostgresBackend)
    worker.on('completed', () => handling.handled++)
    worker.on('error', logError)
    await worker.waitUntilReady()
    return handling
  },
}

const LIBRARIES = { graphile_worker: graphileWorker, pg_boss: pgBoss, bullmq: bullMq }

await serveLibrary(LIBRARIES[library as keyof typeof LIBRARIES])
