import { describe, expect, it } from 'vitest'
import { createMemoryData, openMemoryStorage } from '../../jobs/storage/index.ts'
import { createVirtualEnv } from '../base/index.ts'
import { Backlog, type BacklogOptions } from './backlog.ts'
import { BacklogStore } from './backlog-store.ts'

const ALL = [{ pattern: '#', exact: false }]

describe('a persistent backlog', () => {
  /** Creates a node that can be started several times with the same clock and storage. */
  function createNode() {
    const env = createVirtualEnv({ seed: 1 })
    const data = createMemoryData()
    let sequence = 0

    async function start(limits: Partial<BacklogOptions> = {}) {
      const storage = openMemoryStorage(data)
      const backlog = new Backlog(env.clock, {
        bytesMax: 64_000_000,
        retentionSeconds: 60,
        messagesPerTopicMax: 1000,
        ...limits,
      })
      const keeper = new BacklogStore(env, backlog, storage.logs)
      await keeper.restore()
      return {
        keeper,
        storage,
        publish(topic: string, size = 10) {
          const messageId = `m${++sequence}`
          backlog.add({
            topic,
            timestamp: env.clock.wall(),
            messageId,
            publisher: 'ada',
            text: `${messageId} ${'ü'.repeat(size)}`,
          })
        },
        seen: (seconds = 1e6) => backlog.replay(ALL, seconds).map(({ messageId }) => messageId),
        texts: () => backlog.replay(ALL, 1e6).map(({ text }) => text),
      }
    }
    const entries = () => data.logs.get('pubsub.backlog')?.entries ?? []
    const characters = () => entries().reduce((sum, text) => sum + text.length, 0)
    return { env, data, start, entries, characters }
  }

  it('restores the published messages in order after a restart, and continues from there', async () => {
    const { env, entries, start } = createNode()
    const first = await start()
    for (const topic of ['a', 'b', 'a']) first.publish(topic)
    expect(entries()).toEqual([])
    await env.advance(100)
    expect(entries(), 'one entry for a moment').toHaveLength(1)
    first.publish('b')
    await first.keeper.close()

    const second = await start()
    expect(second.seen()).toEqual(['m1', 'm2', 'm3', 'm4'])
    expect(second.texts()).toEqual(first.texts())
    second.publish('a')
    await second.keeper.close()
    expect((await start()).seen()).toEqual(['m1', 'm2', 'm3', 'm4', 'm5'])
  })

  it('loses only the most recent messages when its node is killed', async () => {
    const { env, start } = createNode()
    const killed = await start()
    for (let i = 0; i < 5; i++) killed.publish('a', 200_000)
    await env.advance(100)
    killed.publish('a')
    expect((await start()).seen()).toEqual(['m1', 'm2', 'm3', 'm4', 'm5'])
  })

  it('applies its count, size and age limits after a restart, and downtime counts towards the age', async () => {
    const { env, start } = createNode()
    const first = await start()
    for (let i = 0; i < 5; i++) {
      first.publish('a', 500)
      await env.advance(1_000)
    }
    await first.keeper.close()
    expect((await start({ messagesPerTopicMax: 2 })).seen()).toEqual(['m4', 'm5'])
    expect((await start({ bytesMax: 2_100 })).seen()).toEqual(['m3', 'm4', 'm5'])
    await env.advance(56_500)
    expect((await start()).seen()).toEqual(['m3', 'm4', 'm5'])
    expect((await start()).seen(58)).toEqual(['m5'])
  })

  it('uses no more storage than its messages need, even when a busy topic runs beside a quiet one', async () => {
    const { characters, env, start } = createNode()
    const limits = { messagesPerTopicMax: 10 }
    const first = await start(limits)
    first.publish('quiet')
    let longest = 0
    for (let i = 0; i < 200; i++) {
      for (let n = 0; n < 10; n++) first.publish('busy', 10_000)
      await env.advance(100)
      longest = Math.max(longest, characters())
    }
    expect(longest).toBeLessThan(5_000_000)
    await first.keeper.close()
    expect((await start(limits)).seen()).toEqual(first.seen())
    expect(first.seen()).toHaveLength(11)
  })

  it('has each message once, even if the node was killed while the log was being rewritten', async () => {
    const { data, env, start } = createNode()
    const first = await start()
    for (let i = 0; i < 3; i++) {
      first.publish('a')
      await env.advance(100)
    }
    const log = data.logs.get('pubsub.backlog')
    log?.entries.push(...log.entries.slice(0, 2))
    const second = await start()
    expect(second.seen()).toEqual(['m1', 'm2', 'm3'])
    second.publish('a')
    await second.keeper.close()
    expect((await start()).seen()).toEqual(['m1', 'm2', 'm3', 'm4'])
  })

  it('skips corrupt entries', async () => {
    const { data, env, start } = createNode()
    const first = await start()
    first.publish('a')
    await env.advance(100)
    data.logs.get('pubsub.backlog')?.entries.push('damaged')
    const second = await start()
    second.publish('a')
    await second.keeper.close()
    expect((await start()).seen()).toEqual(['m1', 'm2'])
  })

  it.each([0, 1])(
    'stores the messages that it failed to store earlier, once the storage is back and %i more are published',
    async (more) => {
      const { env, start } = createNode()
      const first = await start()
      const { logs } = first.storage
      const write = logs.write
      Object.assign(logs, { write: () => Promise.reject(new Error('the disk is full')) })
      first.publish('a')
      await env.advance(100)
      Object.assign(logs, { write })
      for (let i = 0; i < more; i++) first.publish('a')
      await env.advance(5_000)
      expect((await start()).seen()).toEqual(['m1', 'm2'].slice(0, 1 + more))
    },
  )

  it('retries a full disk every five seconds, not on every write', async () => {
    const { env, start } = createNode()
    const { publish, storage } = await start()
    let attempts = 0
    const write = async () => {
      attempts++
      throw new Error('the disk is full')
    }
    Object.assign(storage.logs, { write })
    for (let second = 0; second < 20; second++) {
      publish('a')
      await env.advance(1_000)
    }
    expect(attempts).toBeGreaterThan(2)
    expect(attempts).toBeLessThan(6)
  })
})
