/** Checks that what a cluster blocks for other clusters stays blocked, however they request it. */
import { inspect } from 'node:util'
import { describe, expect, it, onTestFinished } from 'vitest'
import type { NodeQueues } from '../../src/node/app/index.ts'
import { createFederation } from '../cluster/fabric/clusters.ts'
import { addQueue } from '../support/add-queue.ts'

async function twoClusters(securityPolicy: object) {
  const federation = await createFederation({
    nodes: { shop: 1, bank: 1 },
    bridges: [['shop', 'bank']],
    settings: { enableDefaultQueue: true },
    settingsOf: (cluster) =>
      cluster === 'shop'
        ? {}
        : {
            federationConfig: {
              federationMode: 'explicit_bridging',
              explicitBridges: [{ remoteClusterId: 'shop' }],
              securityPolicy,
            },
          },
  })
  onTestFinished(() => federation.fabric.close())
  const { fabric } = federation
  fabric.register(1, 'bank.pay', () => 'paid')
  const queues = (index: number) => fabric.node(index).queues as NodeQueues
  await addQueue(fabric.node(1), 'payments')
  expect(
    await fabric.until(
      () => federation.routed() && queues(0).discover('payments').length === 1,
      30_000,
    ),
  ).toBe(true)
  return { ...federation, queues }
}

describe('functions that are blocked for other clusters', () => {
  it('are refused by pattern, as are the corresponding queue operations', async () => {
    const { callFrom, fabric, queues } = await twoClusters({
      blockedFunctionsCrossFederation: ['queue_*', 'bank.*'],
    })
    expect(await callFrom(0, 'bank')).toBe('bank')
    expect(inspect(await fabric.call(0, 'bank.pay').catch((error: Error) => error))).toContain(
      'function_blocked',
    )
    expect(await fabric.settle(queues(0).sendAnywhere('payments', 1))).toMatchObject({
      success: false,
      error_message: 'Cluster bank refuses queue_send from other clusters: function_blocked',
    })
    expect(
      await fabric.settle(
        queues(0).sendToClusters('payments', 1, { clusters: ['bank'], quorum: 1 }),
      ),
    ).toMatchObject({
      error_code: 'consensus_failed',
      error_message: expect.stringContaining(
        'no from bank (its rules refuse queue_send: function_blocked)',
      ),
    })
    queues(0).subscribeAnywhere({ subscriberId: 'spy', queuePattern: 'pay*', deliver: () => {} })
    await fabric.advance(5_000)
    expect(fabric.node(1).snapshot().reach?.queues.remote_subscriptions).toBe(0)
  })
  it('cannot be reached through other functions that do the same', async () => {
    const { fabric } = await twoClusters({ blockedFunctionsCrossFederation: ['queue_send'] })
    const calls: [string, object][] = [
      ['queue_schedule', { schedule_name: 'often', cron: '* * * * *' }],
      ['queue_send_clusters', { payload: 1, clusters: ['bank'] }],
    ]
    for (const [fun, more] of calls) {
      const command = { kwargs: { queue_name: 'payments', ...more }, targetCluster: 'bank' }
      const refused = await fabric.settle(
        fabric
          .node(0)
          .callWith(command, fun)
          .catch((error: Error) => error),
      )
      expect(inspect(refused), fun).toContain(
        'cluster shop may not use queue_send here (function_blocked)',
      )
    }
  })
})
