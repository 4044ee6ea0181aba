import { createNode, type Node, type SettingsInput } from '../../../src/node/app/index.ts'

export async function startQueueNode(name: string, more: SettingsInput): Promise<Node> {
  const node = await createNode({
    host: '127.0.0.1',
    port: 0,
    name,
    enableDefaultQueue: true,
    logLevel: 'CRITICAL',
    ...more,
  })
  await node.start()
  return node
}
