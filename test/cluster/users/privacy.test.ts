import { createNode } from '../../../src/index.ts'
import { QUIET } from '../../node/web/web-world.ts'
import { describePrivacy, type Fabric } from './privacy-matrix.ts'
import { linked, PEER_TOKENS } from './users-world.ts'

const SYSTEMS = { enableDefaultQueue: true, enableDefaultCache: true }

describePrivacy('at one node', async () => {
  const node = await createNode({ ...QUIET, ...SYSTEMS })
  await node.start()
  return { entry: node, worker: node, publisher: node, stop: () => node.stop() }
})
describePrivacy('over a hop between nodes with tokens', () => twoNodes(PEER_TOKENS), {
  isSampled: false,
})
describePrivacy('over a hop between nodes without credentials', () => twoNodes({}))

async function twoNodes(credentials: object): Promise<Fabric> {
  const worker = await createNode({ ...QUIET, ...SYSTEMS, ...credentials })
  await worker.start()
  const entry = await createNode({
    ...QUIET,
    ...credentials,
    peers: [worker.url],
    enableDefaultCache: true,
  })
  await entry.start()
  await linked(entry, worker)
  return {
    entry,
    worker,
    publisher: worker,
    stop: () => Promise.all([entry.stop(), worker.stop()]),
  }
}
