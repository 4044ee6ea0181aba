/**
 * Tests that an ended job is kept while another job waits for it. Ada has the awaited jobs on the
 * storage under test, in queues that keep one ended job. Bob has the waiting jobs in SQLite.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it, vi } from 'vitest'
import type { Job, Node, SettingsInput, SubmitOptions } from '../../../src/index.ts'
import { jobWaiterHeaders } from '../../../src/jobs/wire/index.ts'
import { addQueue } from '../../support/add-queue.ts'
import { start, stopAll } from './job-nodes.ts'

const WAIT = { timeout: 100_000, interval: 100 }

/** Resolves when a job that ends now has been pruned, so that no earlier one is left by chance. */
async function pruneAll(node: Node, queue: string): Promise<void> {
  const [probe, last] = [await node.submit(queue, 'probe'), await node.submit(queue, 'last')]
  await last.cancel()
  await probe.cancel()
  await vi.waitFor(async () => {
    await (await node.submit(queue, 'more')).cancel()
    expect((await probe.status()).state).toBe('unknown')
  }, WAIT)
}

/** Completes the waiting jobs of a queue with their payloads, and returns their messages. */
async function completeAll(node: Node, queue: string, count: number) {
  const messages: { readonly headers: object }[] = []
  await using _consumer = node.consume(queue, (message) => {
    messages.push(message)
    return message.payload
  })
  await vi.waitFor(() => expect(messages).toHaveLength(count), WAIT)
  return messages
}

async function statesOf(jobs: Readonly<Record<string, Job>>) {
  const states = Object.entries(jobs).map(async ([name, job]) => [name, (await job.status()).state])
  return Object.fromEntries(await Promise.all(states))
}

export function heldJobPromises(storageIn: (folder: string) => SettingsInput): void {
  const folder = mkdtempSync(join(tmpdir(), 'mpreg-held-'))
  let ada: Node
  let bob: Node
  const startBob = () =>
    start('Bob', {
      peers: [ada.url],
      persistenceConfig: { mode: 'sqlite', dataDir: join(folder, 'bob'), sqliteSynchronous: 'OFF' },
    })

  /** Declares `parts-NAME` on Ada and `books-NAME` on Bob. */
  async function declare(name: string): Promise<[parts: string, books: string]> {
    const [parts, books] = [`parts-${name}`, `books-${name}`]
    await addQueue(ada, parts)
    await ada.declareQueue(parts, { keepJobsMax: 1 })
    await addQueue(bob, books)
    await Promise.all([bob.queues?.isKnown(parts, 60_000), ada.queues?.isKnown(books, 60_000)])
    return [parts, books]
  }

  beforeAll(async () => {
    ada = await start('Ada', storageIn(join(folder, 'ada')))
    bob = await startBob()
  }, 120_000)
  afterAll(async () => {
    await stopAll([ada, bob])
    rmSync(folder, { recursive: true })
  })

  it('keeps an ended job while the node of its waiter is down', async () => {
    const [parts, books] = await declare('down')
    const [one, two] = [await ada.submit(parts, 1), await ada.submit(parts, 2)]
    const { id } = await bob.submit(books, null, { after: [one, two] })
    await bob.stop()
    await completeAll(ada, parts, 2)
    await pruneAll(ada, parts)
    bob = await startBob()
    await using _consumer = bob.consume(books, ({ results }) => results)
    expect(await bob.job(books, id).result()).toEqual([1, 2])
    await vi.waitFor(async () => {
      await pruneAll(ada, parts)
      expect(await statesOf({ one, two })).toEqual({ one: 'unknown', two: 'unknown' })
    }, WAIT)
  })

  it('keeps a job from its submission for a waiter to come', async () => {
    const [parts, books] = await declare('late')
    // The name has the characters that JSON escapes.
    const messageId = 'late"\\/'
    const headers = jobWaiterHeaders({ queue_name: books, job_id: messageId })
    const plain = await ada.submit(parts, 1, { headers })
    const blocked = await ada.submit(parts, 2, { headers, after: [plain] })
    const messages = await completeAll(ada, parts, 2)
    expect(messages.map((message) => message.headers)).toEqual([{}, {}])
    await pruneAll(ada, parts)
    const book = await bob.submit(books, null, { messageId, after: [plain, blocked] })
    await using _consumer = bob.consume(books, ({ results }) => results)
    expect(await book.result()).toEqual([1, 2])
    await vi.waitFor(async () => {
      await pruneAll(ada, parts)
      expect(await statesOf({ plain, blocked })).toEqual({ plain: 'unknown', blocked: 'unknown' })
    }, WAIT)
  })

  it('keeps a job only while a waiter lacks its outcome', async () => {
    const [parts, books] = await declare('ends')
    const [, purged] = await declare('purged')
    const [, deleted] = await declare('deleted')
    const never = await bob.submit(books, 'never')
    const wait = (queue: string, job: Job, more: SubmitOptions = {}) =>
      bob.submit(queue, null, { after: [job, never], onDependencyFailure: 'wait', ...more })
    const waiters: Readonly<Record<string, (job: Job) => Promise<unknown>>> = {
      waits: (job) => wait(books, job),
      'one of two waits': async (job) => {
        await wait(books, job)
        await (await wait(books, job)).cancel()
      },
      retried: async (job) => {
        const waiter = await wait(books, job)
        await waiter.cancel()
        await waiter.retry()
      },
      'stored the outcome': (job) => wait(books, job, { onDependencyFailure: 'run' }),
      failed: (job) => wait(books, job, { onDependencyFailure: 'fail' }),
      cancelled: async (job) => (await wait(books, job)).cancel(),
      purged: (job) => wait(purged, job).then(() => bob.queues?.get(purged)?.purge()),
      deleted: (job) => wait(deleted, job).then(() => bob.call('queue_delete', deleted)),
      refused: (job) =>
        expect(wait(books, job, { after: [job, bob.job(books, 'absent')] })).rejects.toThrow(),
      'submitted twice': async (job) => {
        const twice = [1, 2].map(() => wait(books, job, { messageId: 'twice' }))
        await (await Promise.all(twice))[0]?.cancel()
      },
    }
    const jobs: Record<string, Job> = {}
    for (const [name, addWaiter] of Object.entries(waiters)) {
      const job = await ada.submit(parts, name)
      await addWaiter(job)
      await job.cancel()
      jobs[name] = job
    }
    const kept = { waits: 'cancelled', 'one of two waits': 'cancelled', retried: 'cancelled' }
    const pruned = Object.fromEntries(Object.keys(jobs).map((name) => [name, 'unknown']))
    await vi.waitFor(async () => {
      await pruneAll(ada, parts)
      expect(await statesOf(jobs)).toEqual({ ...pruned, ...kept })
    }, WAIT)
  })
}
