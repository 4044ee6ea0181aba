/** Starts nodes with queues for the job tests. */
import { createNode, type Node, type SettingsInput } from '../../../src/index.ts'
import { addQueue } from '../../support/add-queue.ts'

export async function start(name: string, more: SettingsInput = {}): Promise<Node> {
  const settings = { host: '127.0.0.1', port: 0, logLevel: 'CRITICAL' } as const
  const node = await createNode({ ...settings, name, enableDefaultQueue: true, ...more })
  await node.start()
  return node
}

/** Starts two nodes that know each other's queues, `of-ada` and `of-bob`. */
export async function startPair(
  settingsOf: (name: string) => SettingsInput,
): Promise<[Node, Node]> {
  const ada = await start('Ada', settingsOf('Ada'))
  const bob = await start('Bob', { ...settingsOf('Bob'), peers: [ada.url] })
  await addQueue(ada, 'of-ada')
  await addQueue(bob, 'of-bob')
  await Promise.all([ada.queues?.isKnown('of-bob', 60_000), bob.queues?.isKnown('of-ada', 60_000)])
  return [ada, bob]
}

export const stopAll = (nodes: readonly Node[]) => Promise.all(nodes.map((node) => node.stop()))
