/** Tests a problem that only one of three nodes sees and that is acknowledged on another node. */
import { afterAll, beforeAll, expect, it } from 'vitest'
import { freePorts } from '../../../src/tools/testing/free-ports.ts'
import { type MonitoredNode, startMonitored } from '../../support/monitored-node.ts'
import { unreachable } from './unreachable.ts'

/** Nodes evaluate their facts every five seconds, and query each other just as often. */
const PATIENCE = { timeout: 60_000, interval: 250 }

let nodes: readonly [MonitoredNode, MonitoredNode, MonitoredNode]

beforeAll(async () => {
  const [port] = await freePorts(1)
  const first = await startMonitored({ name: 'till', clusterId: 'oak' })
  const peers = [first.node.url]
  const nobody = `ws://127.0.0.1:${port}`
  nodes = [
    first,
    await startMonitored({ name: 'front', clusterId: 'oak', peers: [...peers, nobody] }),
    await startMonitored({ name: 'lab', clusterId: 'oak', peers }),
  ]
})
afterAll(async () => {
  for (const { stop } of nodes) await stop()
})

it('every node shows who has acknowledged a problem, and when that is undone', async () => {
  const [till, front, lab] = nodes
  await expect
    .poll(() => unreachable(front), PATIENCE)
    .toMatchObject({ severity: 'warning', acknowledged: null })
  const { id = '' } = (await unreachable(front)) ?? {}
  const acknowledge = `/mgmt/v1/problems/${id}/acknowledge`
  const body = JSON.stringify({ note: 'known since Monday' })
  expect((await front.json(acknowledge, { method: 'POST', body })).status).toBe(200)
  for (const node of [till, lab]) {
    await expect
      .poll(() => unreachable(node), PATIENCE)
      .toMatchObject({
        acknowledged: { by: 'the machine of front', note: 'known since Monday' },
      })
  }

  // The acknowledgement is undone on a node that does not see the problem itself.
  expect((await lab.json(acknowledge, { method: 'DELETE' })).status).toBe(200)
  for (const node of nodes) {
    await expect.poll(() => unreachable(node), PATIENCE).toMatchObject({ acknowledged: null })
  }
})
