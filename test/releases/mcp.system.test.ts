import { expect, it, onTestFinished } from 'vitest'
import type * as present from '../../src/index.ts'
import { connectAgent } from '../support/mcp-client.ts'
import { startNode } from '../support/nodes.ts'
import { buildRelease } from './releases.ts'

it('lets an agent read from a node of release 0.5.0, which cannot investigate', async () => {
  const released: typeof present = await import(buildRelease('0.5.0').module('index.js'))
  const node = await startNode(released, { monitoringEnabled: true })
  await node.declareQueue('mails')
  await node.submit('mails', {}, { messageId: 'mail-1' })
  const agent = await connectAgent(['--url', node.url])
  onTestFinished(() => agent.client.close())
  const calls = Object.entries({
    problems: {},
    work: {},
    jobs: { queue: 'mails' },
    job: { queue: 'mails', id: 'mail-1' },
    trace: {},
    logs: {},
  })
  const results = await Promise.all(calls.map((call) => agent.call(...call)))
  expect(results.filter(({ isError }) => isError)).toEqual([])
  expect(await agent.call('investigate', { kind: 'message', name: 'mails' })).toMatchObject({
    isError: true,
    advice: expect.stringContaining('older release'),
  })
}, 300_000)
