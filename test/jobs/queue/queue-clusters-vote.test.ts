/**
 * Tests messages for the queues of several clusters in virtual time, with three clusters that vote
 * and links that break.
 */
import { describe, expect, it, onTestFinished } from 'vitest'
import type { NodeQueues } from '../../../src/node/app/index.ts'
import { createFederation } from '../../cluster/fabric/clusters.ts'
import { addQueue } from '../../support/add-queue.ts'

const CLUSTERS = ['lyon', 'oslo', 'rome']

/** Lyon has two nodes. Its queue is on the second one, to which no other cluster is linked. */
async function setUp() {
  const federation = await createFederation({
    nodes: { lyon: 2, oslo: 1, rome: 1 },
    bridges: [
      ['oslo', 'lyon'],
      ['oslo', 'rome'],
    ],
    settings: { enableDefaultQueue: true },
  })
  const { fabric } = federation
  onTestFinished(() => fabric.close())
  const queues = (index: number) => fabric.node(index).queues as NodeQueues
  expect(await fabric.until(() => federation.routed() && fabric.converged(), 60_000)).toBe(true)
  for (const index of [1, 2, 3]) await addQueue(fabric.node(index), 'prices', { max_size: 10 })
  expect(
    await fabric.until(
      () => [0, 1, 2, 3].every((index) => queues(index).discover('prices').length === 3),
      30_000,
    ),
  ).toBe(true)
  const waiting = () =>
    [1, 2, 3].map((index) => queues(index).get('prices')?.statistics().current_queue_size)
  return { ...federation, queues, waiting }
}

describe('a message for three clusters', () => {
  it('is delivered once to each cluster that agrees, whichever node has the queue', async () => {
    const { fabric, queues, waiting } = await setUp()
    const result = await fabric.settle(
      queues(2).sendToClusters('prices', { eur: 1 }, { clusters: CLUSTERS, quorum: 1 }),
    )
    expect(result).toMatchObject({
      success: true,
      delivered_clusters: CLUSTERS,
      clusters: CLUSTERS.map(() => ({ vote: 'yes', delivered: true })),
    })
    expect(waiting()).toEqual([1, 1, 1])
    const [message] = (await queues(1).get('prices')?.receive({ subscriberId: 'w' })) ?? []
    expect(message).toMatchObject({
      message_id: result.dispatch_id,
      payload: { text: '{"eur":1}' },
    })
  })

  it('can be sent from any node, even one without the queue', async () => {
    const { fabric, queues, waiting } = await setUp()
    expect(
      await fabric.settle(queues(0).sendToClusters('prices', 1, { clusters: CLUSTERS, quorum: 1 })),
    ).toMatchObject({ success: true })
    expect(await fabric.settle(queues(0).sendToClusters('prices', 2))).toMatchObject({
      success: true,
      delivered_clusters: CLUSTERS,
    })
    expect(waiting()).toEqual([2, 2, 2])
  })

  it('is delivered nowhere if two clusters disagree, one because it is full and one because its application votes no', async () => {
    const { fabric, queues, waiting } = await setUp()
    for (let n = 0; n < 10; n++) await queues(1).sendAnywhere('prices', n, { topic: 'old' })
    const end = queues(3).decideVotes(({ cluster, topic }) =>
      cluster === 'oslo' && topic === 'prices' ? 'the market is closed' : undefined,
    )
    const send = () =>
      fabric.settle(queues(2).sendToClusters('prices', 1, { clusters: CLUSTERS, quorum: 0.67 }))
    const result = await send()
    expect(result).toMatchObject({
      error_code: 'consensus_failed',
      error_message:
        'clusters with 33 % of the weight agreed, and 67 % are needed; no from lyon (Queue at maximum capacity), rome (the market is closed)',
    })
    expect(waiting()).toEqual([10, 0, 0])
    const explanation = fabric.node(2).explain.of('dispatch', result.dispatch_id)
    expect(explanation).toMatchObject({ verdict: 'consensus_failed', reason: result.error_message })
    expect(
      explanation.candidates.map(({ id, reasons }) => [id, reasons.map(({ text }) => text).join()]),
    ).toEqual([
      ['oslo', 'agreed'],
      ['lyon', 'did not agree: Queue at maximum capacity'],
      ['rome', 'did not agree: the market is closed'],
    ])
    expect(fabric.node(2).explain.queue('prices').next).toContain(
      `mpreg explain dispatch ${result.dispatch_id}`,
    )
    end()
    expect(await send()).toMatchObject({ success: true, delivered_clusters: ['oslo', 'rome'] })
  })

  it('proceeds without a cluster that is cut off if the others suffice, and otherwise names that cluster', async () => {
    const { fabric, queues, sever, waiting } = await setUp()
    sever('oslo', 'rome')
    const send = (quorum: number) =>
      fabric.settle(
        queues(2).sendToClusters('prices', 1, { clusters: CLUSTERS, quorum, timeoutSeconds: 20 }),
      )
    expect(await send(0.67)).toMatchObject({ success: true, delivered_clusters: ['lyon', 'oslo'] })
    const failed = await send(1)
    expect(failed).toMatchObject({ error_code: 'consensus_timeout', delivered_clusters: [] })
    expect(failed.error_message).toMatch(
      /^not decided in 20 s: clusters with 67 % .* no answer from rome/,
    )
    expect(waiting()).toEqual([1, 1, 0])
  })
})
