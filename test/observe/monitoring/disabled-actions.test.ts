import { expect, it, onTestFinished } from 'vitest'
import { createNode } from '../../../src/node/app/index.ts'

async function start(mgmtDisabledActions: string[]) {
  const node = await createNode({
    port: 0,
    mgmtEnabled: true,
    mgmtDisabledActions,
    logLevel: 'ERROR',
  })
  onTestFinished(() => node.stop())
  await node.start()
  return node
}

it.for([
  ['queue.purg', 'queue.purge'],
  ['queues', 'queue'],
])('does not start a node that would leave an action on because %s is misspelt', async (names) => {
  const [written, meant] = names as [string, string]
  await expect(start(['node.drain', written])).rejects.toMatchObject({
    code: 'settings_bad_value',
    key: 'mgmt_disabled_actions',
    message: expect.stringContaining(`'${meant}'`),
  })
})

it('accepts the actions of systems that this node does not run', async () => {
  const node = await start(['queue.purge', 'tags', 'token', 'node.drain'])
  expect(node.state).toBe('running')
})
