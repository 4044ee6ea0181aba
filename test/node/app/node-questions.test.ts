import { expect, it, onTestFinished } from 'vitest'
import { connect } from '../../../src/client-node.ts'
import { createNode } from '../../../src/node/app/index.ts'

it('a node reports on itself only to other nodes, so clients must use the token-protected management API', async () => {
  const node = await createNode({
    host: '127.0.0.1',
    port: 0,
    logLevel: 'CRITICAL',
    monitoringToken: 'operator-token',
  })
  onTestFinished(() => node.stop())
  await node.start()
  const client = await connect(node.url)
  onTestFinished(() => client.close())
  await expect(client.call('node_report', 'vitals', 'null')).rejects.toThrow('forbidden')
  await expect(client.call('node_problems')).rejects.toThrow('forbidden')
  expect(await node.call('node_problems')).toMatchObject({ suspicions: expect.any(Array) })
})
