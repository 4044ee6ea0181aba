/** A node that returns with its storage at another address is the same node. */
import { mkdtempSync, rmSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { connect, type SettingsInput } from '../../../src/index.ts'
import { waitUntil } from '../../../src/tools/testing/wait-until.ts'
import { addQueue } from '../../support/add-queue.ts'
import { start } from './job-nodes.ts'

/** Returns a function that stops the node if it runs, and starts it at an address it never had. */
function movingNode(more: SettingsInput) {
  const dataDir = mkdtempSync(join(tmpdir(), 'mpreg-moving-'))
  const persistenceConfig = { mode: 'sqlite', dataDir, sqliteSynchronous: 'OFF' } as const
  let node: Awaited<ReturnType<typeof start>> | undefined
  onTestFinished(async () => {
    await node?.stop()
    rmSync(dataDir, { recursive: true })
  })
  return async () => {
    if (node !== undefined) {
      const { port } = new URL(node.url)
      await node.stop()
      const blocker = createServer((socket) => socket.destroy()).on('error', () => {})
      blocker.listen(Number(port), '127.0.0.1')
      onTestFinished(() => void blocker.close())
    }
    node = await start('Oak', { ...more, persistenceConfig })
    return node
  }
}

it('its queues deliver at once, and are listed once', async () => {
  const front = await start('Elm')
  onTestFinished(() => front.stop())
  await using client = await connect(front.url)
  const move = movingNode({ peers: [front.url] })
  for (let round = 0; round < 4; round++) {
    const node = await move()
    await using own = await connect(node.url)
    await own.declareQueue('claimed')
    await addQueue(node, 'apart')
    const listed = await waitUntil('both are at the new address', async () => {
      const all = (await client.call('queue_list')) as { node_id: string; away: boolean }[]
      return all.filter(({ node_id, away }) => node_id === node.url && !away).length === 2 && all
    })
    expect(listed).toHaveLength(2)
    await client.send('claimed', round)
    const [taken] = (await own.call('queue_receive', 'claimed', 1, 20)) as { message_id: string }[]
    expect(taken).toMatchObject({ payload: round })
    await own.call('queue_ack', 'claimed', taken?.message_id)
  }
})

it('it has the messages that its program sent right before it stopped', async () => {
  const move = movingNode({})
  const before = await move()
  await addQueue(before, 'audit')
  const sends = Array.from({ length: 300 }, (_, n) => before.send('audit', [n, 'x'.repeat(100)]))
  const outcomes = Promise.allSettled(sends)
  const after = await move()
  await outcomes
  expect(after.queues?.get('audit')?.statistics().current_queue_size).toBe(sends.length)
})

it('its stored cache entries stay its own, so they never count as stale', async () => {
  const move = movingNode({ enableDefaultCache: true })
  const stored = { levels: ['L1', 'L2'] } as const
  await (await move()).cache?.put('prices:fig', 75, stored)
  await move()
  const node = await move()
  expect(await node.cache?.get('prices:fig', { ...stored, maxStalenessSeconds: 0 })).toBe(75)
})
