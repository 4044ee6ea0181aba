/**
 * Checks what replicas that share a PostgreSQL database answer when they act at the same moment.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type { Node } from '../../../src/index.ts'
import {
  createPostgresServer,
  isPostgresNeeded,
  type PostgresServer,
} from '../../node/storage/postgres-server.ts'
import { start, stopAll } from './job-nodes.ts'

describe.runIf(isPostgresNeeded)('replicas that share a database', () => {
  let server: PostgresServer
  let ada: Node
  let bob: Node

  beforeAll(async () => {
    server = await createPostgresServer()
    await server.start()
    const persistenceConfig = { mode: 'postgres', postgresUrl: server.url } as const
    ada = await start('Ada', { persistenceConfig })
    bob = await start('Bob', { persistenceConfig })
  })

  afterAll(async () => {
    await stopAll([ada, bob].filter(Boolean))
    await server.dispose()
  })

  it('find a queue as soon as another one has declared it, and keep the order of sends', async () => {
    const uses: ((queue: string) => Promise<unknown> | undefined)[] = [
      (queue) => bob.send(queue, 1),
      (queue) => bob.submit(queue, 1),
      (queue) => bob.call('queue_receive', queue),
      (queue) =>
        bob.queues?.sendAnywhere(queue, 1).then(({ success }) => expect(success).toBe(true)),
    ]
    for (const [index, use] of [...uses, ...uses].entries()) {
      await ada.declareQueue(`new-${index}`)
      await use(`new-${index}`)
    }
    await ada.declareQueue('ordered')
    await Promise.all([bob.submit('ordered', 1), bob.send('ordered', 2), bob.submit('ordered', 3)])
    const waiting = await ada.anywhere.queues.peek('ordered')
    expect(waiting.map(({ payload }) => payload)).toEqual([1, 2, 3])
    await expect(bob.submit('never', 1)).rejects.toThrow('does not exist')
  })

  it('keep that order if the last job needs a second lookup of the new queue', async () => {
    await ada.declareQueue('staggered')
    const sent = [bob.submit('staggered', 1), bob.send('staggered', 2), bob.submit('staggered', 3)]
    // After a stall, the client puts the last call off until the next turn of the event loop.
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 25)
    await Promise.all(sent)
    const waiting = await ada.anywhere.queues.peek('staggered')
    expect(waiting.map(({ payload }) => payload)).toEqual([1, 2, 3])
  })

  it.each([
    ['job', false],
    ['blocked job', true],
  ])('tell only one of two callers that a %s is new', async (_, isBlocked) => {
    const queue = `raced-${isBlocked}`
    for (const node of [ada, bob]) await node.declareQueue(queue)
    const after = isBlocked ? [await ada.submit(queue, 0)] : []
    for (let round = 0; round < 10; round++) {
      const options = { messageId: `id-${round}`, after }
      const jobs = await Promise.all([ada, bob].map((node) => node.submit(queue, 1, options)))
      expect(jobs.map(({ isNew }) => isNew).sort()).toEqual([false, true])
    }
  })
})
