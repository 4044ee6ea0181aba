/** Tests what the management API says about one node. */
import { expect, it, onTestFinished, vi } from 'vitest'
import { createNode } from '../../../src/index.ts'
import { startMonitored } from '../../support/monitored-node.ts'

it('says whether a node measures its work, for the queried node and for others', async () => {
  const oak = await startMonitored({ name: 'oak', mgmtEnabled: true })
  onTestFinished(() => oak.stop())
  const elm = await startMonitored({ name: 'elm', mgmtEnabled: true, peers: [oak.node.url] })
  onTestFinished(() => elm.stop())
  const peers = [oak.node.url]
  const ash = await createNode({
    name: 'ash',
    peers,
    monitoringEnabled: false,
    logLevel: 'CRITICAL',
  })
  onTestFinished(() => ash.stop())
  await ash.start()
  for (const node of [oak.node, elm.node, ash]) {
    await vi.waitFor(
      async () => {
        const { body } = await oak.json(`/mgmt/v1/nodes/${encodeURIComponent(node.url)}`)
        expect(body.node).toMatchObject({ node_id: node.url, measures_work: node !== ash })
      },
      { timeout: 60_000, interval: 50 },
    )
  }
})
