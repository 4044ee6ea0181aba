/** Hooks and bounded traces work in a fabric that still has processes of release 0.7.0. */
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { createRealEnv, silentLog } from '../../src/core/base/index.ts'
import * as present from '../../src/index.ts'
import { ACME, failing, QUIET, record } from '../jobs/hooks/hooked-world.ts'
import { clientOf, STORAGES, startNode } from '../support/nodes.ts'
import { buildRelease } from './releases.ts'

const old: typeof present = await import(buildRelease('0.7.0').module('index.js'))
const PATIENTLY = { timeout: 60_000 }
const ROUNDS = 50

describe.each(STORAGES)('on a node of 0.7.0 with %s', (_, storage) => {
  async function connectBoth() {
    const { url } = await startNode(old, { ...(await storage()), defaults: '0.7' })
    const env = createRealEnv({ log: silentLog })
    const client = await present.connect({ url, env, defaults: '0.8' })
    onTestFinished(() => client.close())
    return { client, older: await clientOf(old, url) }
  }

  it('a hook wraps runs and steps, and knows the last attempt of a job', async () => {
    const { client, older } = await connectBoth()
    const { lines, tenant } = record(client)
    await client.declareQueue('mails', { maxRetries: 1, retryBackoffSeconds: 0 })
    client.consume('mails', failing(new RangeError('no')), QUIET)
    await client.workflow('order', (run) => run.step('look', tenant)).ready
    expect(await (await older.workflows.start('order', null, ACME)).result()).toBe('acme')
    await expect((await older.submit('mails', 1)).result()).rejects.toThrow('failed')
    await vi.waitFor(() => expect(lines).toHaveLength(4), PATIENTLY)
    expect(lines.toSorted()).toEqual([
      'job mails 1: RangeError',
      'job mails 2: RangeError for good',
      'run order 1: completed',
      'step look 1: completed',
    ])
  })

  it('a long chain of messages passes through consumers of both releases', async () => {
    const { client, older } = await connectBoth()
    const seen: number[] = []
    for (const queue of ['ping', 'pong']) await client.declareQueue(queue)
    client.consume<number>('ping', ({ payload }) => client.send('pong', payload))
    older.consume<number>('pong', async ({ payload }) => {
      if (seen.push(payload) < ROUNDS) await older.send('ping', payload + 1)
    })
    const traceparent = `00-${'ab'.repeat(16)}-${'c'.repeat(16)}-01`
    await client.send('ping', 0, { headers: { traceparent, tracestate: 'mpreg-depth=19' } })
    await vi.waitFor(() => expect(seen).toEqual([...Array(ROUNDS).keys()]), PATIENTLY)
  })
})
