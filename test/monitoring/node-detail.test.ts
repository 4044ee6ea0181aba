/** Tests what the management API says about one node. */
import { expect, it, onTestFinished, vi } from 'vitest'
import { startMonitored } from '../support/monitored-node.ts'

it('says that a node measures its work, both for the queried node and for another', async () => {
  const oak = await startMonitored({ name: 'oak', mgmtEnabled: true })
  onTestFinished(() => oak.stop())
  const elm = await startMonitored({ name: 'elm', mgmtEnabled: true, peers: [oak.node.url] })
  onTestFinished(() => elm.stop())
  for (const name of ['oak', 'elm']) {
    await vi.waitFor(
      async () => {
        const { body } = await oak.json(`/mgmt/v1/nodes/${name}`)
        expect(body.node).toMatchObject({ name, measures_work: true })
      },
      { timeout: 60_000, interval: 50 },
    )
  }
})
