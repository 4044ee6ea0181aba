/** Earlier releases refuse the argument `frame` of a rejection, so they must never be sent it. */
import { expect, it, vi } from 'vitest'
import * as present from '../../src/index.ts'
import { startNode } from '../support/nodes.ts'
import { buildRelease } from './releases.ts'

it.each(['0.4.0', '0.5.0'])(
  'rejects messages through and at a node of release %s',
  async (version) => {
    const released: typeof present = await import(buildRelease(version).module('index.js'))
    const settings = { monitoringEnabled: true, enableDefaultQueue: true, gossipInterval: 0.25 }
    const newer = await startNode(present, settings)
    const older = await startNode(released, { ...settings, peers: [newer.url] })
    const nodes = { newer, older }
    for (const [entry, { url }] of Object.entries(nodes))
      for (const [holder, node] of Object.entries(nodes)) {
        const queue = `${entry}-to-${holder}`
        await node.declareQueue(queue, { maxRetries: 0 })
        await Promise.all([newer, older].map(({ queues }) => queues?.isKnown(queue, 60_000)))
        await using client = await present.connect({ url })
        const calls = vi.spyOn(client, 'callWith')
        const fail = () => Promise.reject(new Error('no quota'))
        client.consume(queue, fail, { onError() {} })
        for (const payload of [1, 2, 3]) await client.send(queue, payload)

        const ofNacks = <T>(list: readonly T[]) =>
          list.filter((_, at) => calls.mock.calls[at]?.[1] === 'queue_nack')
        const outcomes = () => ofNacks(calls.mock.settledResults)
        const answers = () => outcomes().filter(({ type }) => type === 'fulfilled')
        await vi.waitFor(() => expect(answers()).toHaveLength(3), { timeout: 30_000 })
        expect(answers(), queue).toMatchObject(Array(3).fill({ value: { rejected: true } }))
        expect(
          outcomes()
            .map(({ value }) => String(value))
            .join(),
          queue,
        ).not.toContain("'frame'")
        const framed = ofNacks(calls.mock.calls).filter(([{ kwargs }]) => kwargs?.frame)
        expect(framed, queue).toHaveLength(entry === 'newer' ? 2 : 0)
      }
  },
  300_000,
)

it.each(['0.4.0', '0.6.0'])(
  'offers a cause only once to a node of release %s',
  async (version) => {
    const released: typeof present = await import(buildRelease(version).module('index.js'))
    const older = await startNode(released, { enableDefaultQueue: true })
    await older.declareQueue('saves', { maxRetries: 0 })
    await using client = await present.connect({ url: older.url })
    const { mock } = vi.spyOn(client, 'callWith')
    const error = new Error('Failed query', { cause: new Error('no quota') })
    client.consume('saves', () => Promise.reject(error), { onError() {} })
    for (const payload of [1, 2, 3]) await client.send('saves', payload)
    const rejected = () => mock.settledResults.filter(({ value }) => value?.rejected)
    await vi.waitFor(() => expect(rejected()).toHaveLength(3), { timeout: 30_000 })
    expect(mock.calls.filter(([{ kwargs }]) => kwargs?.cause)).toHaveLength(1)
  },
  300_000,
)
