/** Checks, in virtual time, that `declareQueue` keeps one queue for each name in a cluster. */
import { describe, expect, it, onTestFinished } from 'vitest'
import type { SettingsInput } from '../../../src/index.ts'
import { createTestFabric } from '../../../src/testing.ts'
import { addQueue } from '../../support/add-queue.ts'

async function setUp(nodes: number, settings: SettingsInput = {}) {
  const fabric = await createTestFabric({
    nodes,
    seed: 1,
    disks: settings.persistenceConfig !== undefined,
    settings: { gossipInterval: 0.5, ...settings },
  })
  onTestFinished(() => fabric.close())
  expect(await fabric.until(() => fabric.converged(), 60_000)).toBe(true)
  const node = (index: number) => fabric.node(index)
  const settle = <T>(work: Promise<T>) => fabric.settle(work)
  const holders = (name: string) =>
    fabric.live.filter((index) => node(index).queues?.get(name) !== undefined)
  const configAt = async (index: number, name: string) =>
    (await settle(node(index).anywhere.queues.info(name))).config
  return { configAt, fabric, holders, node, settle }
}

describe('declareQueue', () => {
  it('needs no setting, and lets every node send and consume', async () => {
    const { fabric, node, settle } = await setUp(3)
    expect(node(0).queues).toBeUndefined()
    expect(await settle(node(0).declareQueue('mails'))).toEqual({ status: 'created', changes: {} })
    node(1).consume('mails', ({ payload }) => `sent to ${payload}`)
    const job = await settle(node(2).submit('mails', 'ada'))
    expect(await settle(job.result())).toBe('sent to ada')
    expect(fabric.live.map((index) => node(index).queues !== undefined)).toEqual([
      true,
      false,
      false,
    ])
  })

  it('makes one queue when ten replicas call it at once', async () => {
    const { fabric, holders, node, settle } = await setUp(10)
    const answers = await settle(
      Promise.all(fabric.live.map((index) => node(index).declareQueue('mails', { maxRetries: 8 }))),
    )
    expect(answers.filter(({ status }) => status === 'created')).toHaveLength(1)
    for (const index of fabric.live)
      await settle(node(index).send('mails', 1, { messageId: 'one' }))
    expect(await fabric.until(() => holders('mails').length === 1, 10_000)).toBe(true)
    expect(await settle(node(3).anywhere.queues.peek('mails'))).toHaveLength(1)
  })

  it('reports what it changed, and keeps the messages and the options that it does not name', async () => {
    const { configAt, node, settle } = await setUp(2)
    await settle(node(0).declareQueue('mails', { maxSize: 1, maxRetries: 8, deadLettersMax: 1 }))
    await settle(node(0).send('mails', 'first'))
    await expect(settle(node(1).send('mails', 'refused'))).rejects.toThrow('maximum capacity')
    expect(await settle(node(1).declareQueue('mails', { maxSize: 2, deadLettersMax: 1 }))).toEqual({
      status: 'updated',
      changes: { maxSize: { from: 1, to: 2 } },
    })
    await settle(node(1).send('mails', 'second'))
    expect((await settle(node(1).declareQueue('mails'))).status).toBe('unchanged')
    expect(await configAt(1, 'mails')).toMatchObject({ max_size: 2, max_retries: 8 })
    const waiting = await settle(node(0).anywhere.queues.peek('mails'))
    expect(waiting.map(({ payload }) => payload)).toEqual(['first', 'second'])
  })

  it('retries with growing pauses unless the declaration turns them off', async () => {
    const { configAt, fabric, node, settle } = await setUp(1)
    await settle(node(0).declareQueue('mails'))
    let attempts = 0
    const fail = () => Promise.reject(new Error(`attempt ${++attempts}`))
    node(0).consume('mails', fail, { onError() {} })
    await settle(node(0).send('mails', 'ada'))
    await fabric.advance(2_400)
    expect(attempts).toBe(1)
    await fabric.advance(14_000)
    expect(attempts).toBe(3)
    await fabric.advance(20_000)
    expect(attempts).toBe(4)
    await settle(node(0).declareQueue('quick', { retryBackoffSeconds: 0 }))
    expect((await configAt(0, 'quick')).retry_backoff_seconds).toBe(0)
  })

  it('refuses a wrong name or option, and changes nothing', async () => {
    const { configAt, node, settle } = await setUp(2)
    await settle(node(0).declareQueue('mails', { maxRetries: 1 }))
    const declare = (name: string, options: unknown) =>
      settle(node(1).declareQueue(name, options as object))
    await expect(declare('mails', { maxRetries: 2, maxSize: 0 })).rejects.toThrow(
      'max_size must be',
    )
    await expect(declare('mails', { retries: 2 })).rejects.toThrow('unknown option retries')
    await expect(declare('mails', 8)).rejects.toThrow('the options of a queue must be an object')
    await expect(declare(' ', {})).rejects.toThrow('not be blank')
    expect((await configAt(1, 'mails')).max_retries).toBe(1)
  })

  it('merges the separate queues that were created in each process', async () => {
    const { fabric, holders, node, settle } = await setUp(3, { enableDefaultQueue: true })
    for (const index of fabric.live) await addQueue(node(index), 'mails')
    for (const index of fabric.live) await settle(node(index).send('mails', index))
    await fabric.advance(1_000)
    await settle(node(2).declareQueue('mails', { maxRetries: 8 }))
    expect(await fabric.until(() => holders('mails').length === 1, 20_000)).toBe(true)
    const info = await settle(node(0).anywhere.queues.info('mails'))
    expect(info.config).toMatchObject({ max_retries: 8, retry_backoff_seconds: 5 })
    expect(info.statistics.current_queue_size).toBe(3)
  })

  it('applies the options of a replica that was cut off, once the queues have merged', async () => {
    const { configAt, fabric, holders, node, settle } = await setUp(2)
    fabric.partition([0], [1])
    await fabric.until(() => node(0).listPeers().length + node(1).listPeers().length === 0, 60_000)
    await settle(node(0).declareQueue('mails', { maxRetries: 1 }))
    await fabric.advance(1_000)
    await settle(node(1).declareQueue('mails', { maxRetries: 8 }))
    fabric.heal()
    expect(await fabric.until(() => holders('mails').length === 1, 60_000)).toBe(true)
    await fabric.advance(3_000)
    expect((await configAt(1, 'mails')).max_retries).toBe(8)
  })

  it('creates a queue in memory again when its replica stops, but not when it is deleted', async () => {
    const { configAt, fabric, holders, node, settle } = await setUp(3)
    for (const index of fabric.live)
      for (const name of ['mails', 'old'])
        await settle(node(index).declareQueue(name, { maxRetries: 8 }))
    await settle(node(1).anywhere.queues.remove('old'))
    await fabric.advance(2_000)
    await settle(node(0).stop())
    await fabric.advance(5_000)
    expect(holders('mails').filter((index) => index > 0)).toHaveLength(1)
    expect((await configAt(2, 'mails')).max_retries).toBe(8)
    expect(holders('old')).toEqual([])
  })
})
