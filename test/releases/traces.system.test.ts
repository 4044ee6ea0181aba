import { expect, it, onTestFinished } from 'vitest'
import type * as present from '../../src/index.ts'
import { connectAgent } from '../support/mcp-client.ts'
import { mpreg } from '../support/run-mpreg.ts'
import { startNode } from './nodes.ts'
import { buildRelease } from './releases.ts'

it('shows a failed call of a node of release 0.7.0, which has no whole traces', async () => {
  const released: typeof present = await import(buildRelease('0.7.0').module('index.js'))
  const node = await startNode(released, { monitoringEnabled: true })
  node.register('charge', () => Promise.reject(new Error('the bank is down')))
  await expect(node.call('charge')).rejects.toThrow('the bank is down')
  const agent = await connectAgent(['--url', node.url])
  onTestFinished(() => agent.client.close())
  const [{ id }] = (await agent.call('trace')).data.answer.calls

  expect((await agent.call('trace', { id })).data.answer.call).toMatchObject({ id })
  expect((await agent.call('trace', { id: 'other' })).advice).toContain('does not know this')
  expect((await agent.call('trace', { names: ['charge'] })).advice).toContain('older release')
  expect(await mpreg(['trace', 'show', id], { MPREG_URL: node.url })).toMatchObject({
    code: 0,
    stdout: expect.stringContaining('charge'),
  })
}, 300_000)
