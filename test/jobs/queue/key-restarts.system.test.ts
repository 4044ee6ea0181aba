/**
 * Tests message keys in a SQLite file, when most messages are only on disk and the node restarts.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { JobRemovedError } from '../../../src/client-node.ts'
import type { QueueConfig } from '../../../src/jobs/wire/index.ts'
import { createNode } from '../../../src/node/app/index.ts'
import { addQueue } from '../../support/add-queue.ts'

/** More messages than a queue keeps in memory. */
const MANY = 1_300
const long = (text: unknown): string => `${text}`.padEnd(300)

/**
 * Returns a function that starts a node with the queue `jobs`. Each further call restarts the node.
 */
function restarter(config: Partial<QueueConfig> = {}) {
  const dataDir = mkdtempSync(join(tmpdir(), 'mpreg-keys-'))
  let stop = async (): Promise<void> => {}
  onTestFinished(async () => {
    await stop()
    rmSync(dataDir, { recursive: true })
  })
  return async () => {
    await stop()
    const node = await createNode({
      port: 0,
      monitoringEnabled: false,
      enableDefaultQueue: true,
      logLevel: 'CRITICAL',
      persistenceConfig: { mode: 'sqlite', dataDir, sqliteSynchronous: 'OFF' },
    })
    await node.start()
    stop = () => node.stop()
    await addQueue(node, 'jobs', config)
    const queue = node.queues.get('jobs') ?? expect.unreachable()
    const fill = () =>
      Promise.all(Array.from({ length: MANY }, (_, n) => node.send('jobs', long(n))))
    async function take(count: number): Promise<unknown[]> {
      const taken: unknown[] = []
      while (taken.length < count) {
        const more = await queue.receive({ subscriberId: 'w', max: count - taken.length })
        expect(more).not.toEqual([])
        taken.push(...more.map(({ payload }) => payload.parse()))
      }
      return taken
    }
    return { fill, node, queue, take }
  }
}

describe('a queue in a SQLite file', () => {
  it('replaces messages in memory and on disk, also after a restart', async () => {
    const start = restarter()
    const before = await start()
    await before.node.send('jobs', 'in memory', { replaceKey: 'a' })
    const job = await before.node.submit('jobs', 'delayed', { replaceKey: 'b', delaySeconds: 600 })
    await before.fill()
    await before.node.send('jobs', 'on the disk', { replaceKey: 'a' })
    await before.node.queues.sendAnywhere('jobs', 'before the restart', {
      options: { replace_key: 'a' },
    })
    expect(before.queue.statistics().current_queue_size).toBe(MANY + 2)

    const { node, queue, take } = await start()
    for (const replaceKey of ['a', 'b']) await node.send('jobs', replaceKey, { replaceKey })
    await expect(node.job('jobs', job.id).result()).rejects.toThrow(JobRemovedError)
    expect(queue.statistics()).toMatchObject({ current_queue_size: MANY + 2, messages_replaced: 2 })
    expect((await take(MANY + 2)).slice(-3)).toEqual([long(MANY - 1), 'a', 'b'])
    expect(queue.statistics().current_queue_size).toBe(0)
  })

  it('counts a job once if it is cancelled while the store is replacing it', async () => {
    const start = restarter()
    const before = await start()
    const job = await before.node.submit('jobs', 1, { replaceKey: 'a', delaySeconds: 600 })
    const { node, queue } = await start()
    const sent = node.queues.sendAnywhere('jobs', 2, { options: { replace_key: 'a' } })
    await Promise.all([sent, queue.jobs.cancel(job.id, 'too late')])
    expect(queue.statistics().current_queue_size).toBe(1)
  })

  it('gives the newest key its turn right after a restart, and each message its own payload', async () => {
    const start = restarter({ fair_share: true })
    const before = await start()
    await before.fill()
    await before.node.send('jobs', long('small customer'), { fairKey: 'b' })

    const { take } = await start()
    const [first, second, ...others] = await take(MANY + 1)
    expect(second).toBe(long('small customer'))
    expect([first, ...others]).toEqual(Array.from({ length: MANY }, (_, n) => long(n)))
  })

  it('hands complete messages to operators and other nodes, even if their payload is only on disk', async () => {
    const { fill, node, queue } = await restarter({ fair_share: true })()
    await fill()
    const id = await node.send('jobs', long('last'), { fairKey: 'b' })
    const chosen = { move: 'm', ids: [id], idEnd: '', sentUntil: Number.POSITIVE_INFINITY }
    const [reserved] = await queue.operations.reserve(1, chosen)
    expect(reserved?.payload.parse()).toBe(long('last'))
    await queue.operations.settle(chosen, [], [id])
    queue.moves?.begin()
    const leaving = await queue.moves?.next(MANY + 1, Number.POSITIVE_INFINITY)
    expect(leaving?.at(-1)?.message.payload.parse()).toBe(long('last'))
  })
})
