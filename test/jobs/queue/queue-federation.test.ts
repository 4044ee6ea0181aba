/** Tests queues across nodes and clusters, in virtual time. */
import { describe, expect, it, onTestFinished } from 'vitest'
import { RawJson } from '../../../src/core/wire/index.ts'
import type { ReceivedQueueMessage } from '../../../src/jobs/wire/index.ts'
import type { NodeQueues } from '../../../src/node/app/index.ts'
import { type ClusterPlan, createFederation } from '../../cluster/fabric/clusters.ts'
import { addQueue } from '../../support/add-queue.ts'

async function setUp(
  nodes: ClusterPlan['nodes'],
  bridges: ClusterPlan['bridges'] = [],
  more: Partial<ClusterPlan> = {},
) {
  const federation = await createFederation({
    nodes,
    bridges,
    settings: { enableDefaultQueue: true },
    ...more,
  })
  const { fabric } = federation
  onTestFinished(() => fabric.close())
  const queues = (index: number) => fabric.node(index).queues as NodeQueues
  const federated = (index: number) => {
    const snapshot = fabric.node(index).snapshot().reach?.queues
    if (snapshot === undefined) throw new Error(`node ${index} is not started`)
    return snapshot
  }
  const waiting = (index: number, name: string) =>
    queues(index).get(name)?.statistics().current_queue_size
  /** Waits until the node knows of the given number of remote queues. */
  const heard = (index: number, count: number) =>
    fabric.until(() => federated(index).known_remote_queues === count, 30_000)
  expect(await fabric.until(() => federation.routed() && fabric.converged(), 60_000)).toBe(true)
  return { ...federation, queues, federated, waiting, heard }
}

describe('a message for a remote queue', () => {
  it('is enqueued once and unchanged in the cluster of the queue, through a transit cluster', async () => {
    const { fabric, federated, heard, queues, waiting } = await setUp(
      { east: 1, middle: 1, west: 2 },
      [
        ['east', 'middle'],
        ['middle', 'west'],
      ],
    )
    await addQueue(fabric.node(3), 'invoices')
    await heard(0, 1)
    const result = await fabric.settle(
      queues(0).sendAnywhere('invoices', new RawJson('{"no":42.0}'), { topic: 'invoice.new' }),
    )
    expect(result).toMatchObject({ success: true, delivered_to: ['west'], error_message: null })
    expect(waiting(3, 'invoices')).toBe(1)
    const [message] = (await queues(3).get('invoices')?.receive({ subscriberId: 'w' })) ?? []
    expect(message).toMatchObject({
      message_id: result.message_id,
      topic: 'invoice.new',
      payload: { text: '{"no":42.0}' },
      options: { max_retries: 3, required_acknowledgments: 1 },
    })
    expect(federated(1).passed_on).toBeGreaterThanOrEqual(2)
    expect(federated(0)).toMatchObject({
      total_federated_messages: 1,
      successful_deliveries: 1,
      acknowledgments_received: 1,
      sends_pending: 0,
    })
    // No node created a queue just because a message passed through it.
    expect([0, 1, 2].map((index) => queues(index).list().length)).toEqual([0, 0, 0])
  })

  it('reaches another node of the same cluster', async () => {
    const { fabric, heard, queues, waiting } = await setUp({ east: 3 })
    await addQueue(fabric.node(2), 'jobs')
    await heard(1, 1)
    expect(await fabric.settle(queues(1).sendAnywhere('jobs', 1))).toMatchObject({
      success: true,
      delivered_to: ['east'],
    })
    expect(waiting(2, 'jobs')).toBe(1)
  })

  it('counts as a failure if the queue itself refuses it', async () => {
    const { fabric, federated, heard, queues } = await setUp({ east: 1, west: 1 }, [
      ['east', 'west'],
    ])
    await addQueue(fabric.node(1), 'small', { max_size: 1 })
    await heard(0, 1)
    await fabric.settle(queues(0).sendAnywhere('small', 1))
    const refused = await fabric.settle(queues(0).sendAnywhere('small', 2))
    expect(refused).toMatchObject({
      success: false,
      error_message: 'Queue at maximum capacity',
      failed_deliveries: ['west'],
    })
    expect(federated(0)).toMatchObject({ successful_deliveries: 1, failed_deliveries: 1 })
  })

  it('fails with a reason if it cannot be delivered', async () => {
    const { fabric, queues } = await setUp({ east: 1, west: 1 }, [['east', 'west']])
    expect(await fabric.settle(queues(0).sendAnywhere('nowhere', 1))).toMatchObject({
      success: false,
      error_message:
        'Queue nowhere not found in fabric catalog; create it with declareQueue() or mpreg queue declare',
    })
    expect(
      await fabric.settle(queues(0).sendAnywhere('q', 1, { targetCluster: 'mars' })),
    ).toMatchObject({
      error_message: 'Target cluster mars is not known here',
    })
    expect(
      await fabric.settle(queues(0).sendAnywhere('q', 1, { targetCluster: 'west' })),
    ).toMatchObject({
      success: false,
      error_message: 'Queue q does not exist in cluster west',
    })
    expect(queues(1).list()).toEqual([])
  })

  it('is resent if the acknowledgement is lost, but not enqueued twice', async () => {
    const { fabric, federated, heard, queues, waiting } = await setUp({ east: 1, west: 1 }, [
      ['east', 'west'],
    ])
    await addQueue(fabric.node(1), 'jobs')
    await heard(0, 1)
    fabric.cut(1, 0)
    const sending = queues(0).sendAnywhere('jobs', 'once')
    await fabric.until(() => waiting(1, 'jobs') === 1, 1_000)
    expect(federated(0).sends_pending).toBe(1)
    fabric.heal()
    fabric.flap(0, 1)
    expect(await fabric.settle(sending)).toMatchObject({ success: true, delivered_to: ['west'] })
    expect(federated(0).sends_repeated).toBeGreaterThanOrEqual(1)
    expect(federated(1)).toMatchObject({ requests_enqueued: 1 })
    expect(federated(1).requests_duplicate).toBeGreaterThanOrEqual(1)
    expect(waiting(1, 'jobs')).toBe(1)
  })

  it('goes to another node with the queue if the first one dies during the send', async () => {
    const { fabric, federated, heard, queues, waiting } = await setUp({ east: 1, west: 2 }, [
      ['east', 'west'],
    ])
    for (const index of [1, 2]) await addQueue(fabric.node(index), 'jobs')
    await heard(0, 2)
    fabric.cut(1, 0)
    const sending = queues(0).sendAnywhere('jobs', 'must live')
    await fabric.until(() => waiting(1, 'jobs') === 1, 1_000)
    fabric.crash(1)
    fabric.heal()
    // Node 1 is restarted because it has the only bridge. It comes back without its queue.
    await fabric.restart(1)
    expect(await fabric.settle(sending)).toMatchObject({ success: true })
    expect(federated(0).sends_repeated).toBeGreaterThanOrEqual(1)
    expect(waiting(2, 'jobs')).toBe(1)
  })

  it('is abandoned after its retries', async () => {
    const { fabric, heard, queues } = await setUp({ east: 1, west: 1 }, [['east', 'west']])
    await addQueue(fabric.node(1), 'jobs')
    await heard(0, 1)
    fabric.partition([0], [1])
    const result = await fabric.settle(
      queues(0).sendAnywhere('jobs', 1, { options: { max_retries: 1 } }),
      300_000,
    )
    expect(result).toMatchObject({ success: false, failed_deliveries: ['west'] })
  })
})

describe('a node whose preset creates queues automatically', () => {
  it('creates one for its own message if no other node has the queue, but never for messages from other nodes', async () => {
    const { fabric, queues } = await setUp({ east: 1, west: 1 }, [['east', 'west']], {
      settings: { enableDefaultQueue: true, queuePreset: 'standard' },
    })
    expect(await fabric.call(0, 'queue_send', 'fresh', 1)).toMatchObject({ success: true })
    expect(queues(0).get('fresh')?.statistics().current_queue_size).toBe(1)
    const refused = await fabric.settle(
      queues(0).sendAnywhere('strange', 1, { targetCluster: 'west' }),
    )
    expect(refused).toMatchObject({
      success: false,
      error_message: 'Queue strange does not exist in cluster west',
    })
    expect(queues(1).list()).toEqual([])
  })
})

describe('an announced queue', () => {
  it('is still known everywhere after five minutes, and disappears as soon as it is deleted', async () => {
    const { fabric, heard, queues } = await setUp({ east: 1, west: 2 }, [['east', 'west']])
    await addQueue(fabric.node(2), 'lasting', { queue_type: 'priority', max_size: 7 })
    await heard(0, 1)
    await fabric.advance(5 * 60_000)
    expect(queues(0).discover('last*')).toMatchObject([
      {
        queue_name: 'lasting',
        cluster_id: 'west',
        node_id: fabric.url(2),
        health: 'healthy',
        current_subscribers: 0,
        metadata: {
          queue_type: 'priority',
          max_size: '7',
          max_retries: '3',
          default_visibility_timeout_seconds: '60',
        },
      },
    ])
    await fabric.settle(fabric.node(2).anywhere.queues.remove('lasting'))
    expect(await fabric.until(() => queues(0).discover().length === 0, 2_000)).toBe(true)
  })

  it('reports its health', async () => {
    const { fabric, heard, queues } = await setUp({ east: 2 })
    await addQueue(fabric.node(1), 'filling', { max_size: 10 })
    await heard(0, 1)
    for (let i = 0; i < 8; i++) await queues(1).sendAnywhere('filling', i, { topic: 't' })
    queues(1).get('filling')?.subscribe({ subscriberId: 's', topicPattern: 'other' })
    const filling = () => queues(0).discover('filling')[0]
    expect(
      await fabric.until(
        () => filling()?.health === 'degraded' && filling()?.current_subscribers === 1,
        60_000,
      ),
    ).toBe(true)
  })
})

describe('a subscription to queues on any node', () => {
  it('is sent to each node once, and delivers each message once until it ends', async () => {
    const { fabric, federated, heard, queues } = await setUp({ east: 1, west: 1 }, [
      ['east', 'west'],
    ])
    for (const name of ['ev1', 'ev2', 'other']) await addQueue(fabric.node(1), name)
    await heard(0, 3)
    const got: ReceivedQueueMessage[] = []
    const end = queues(0).subscribeAnywhere({
      subscriberId: 's',
      queuePattern: 'ev*',
      deliver: (message) => void got.push(message),
    })
    await fabric.advance(1_000)
    expect(federated(1).remote_subscriptions).toBe(1)
    expect(queues(1).totals().active_subscriptions).toBe(2)
    await queues(1).sendAnywhere('ev1', new RawJson('1.0'), {
      topic: 'order.new',
      options: {
        priority: 3,
        headers: { from: 'shop' },
      },
    })
    await queues(1).sendAnywhere('other', 2, { topic: 'order.new' })
    await fabric.advance(1_000)
    expect(got).toMatchObject([
      {
        topic: 'order.new',
        payload: { text: '1.0' },
        attempt: 1,
        options: { priority: 3, headers: { from: 'shop' } },
      },
    ])
    expect(queues(1).info('ev1')?.statistics).toMatchObject({
      messages_acknowledged: 1,
      current_in_flight_count: 0,
    })

    // The subscription also covers a queue that is created later.
    await addQueue(fabric.node(1), 'ev3')
    await queues(1).sendAnywhere('ev3', 3, { topic: 'late' })
    await fabric.advance(1_000)
    expect(got).toHaveLength(2)

    end()
    await fabric.advance(1_000)
    expect(federated(1).remote_subscriptions).toBe(0)
    await queues(1).sendAnywhere('ev1', 4, { topic: 'order.new' })
    await fabric.advance(1_000)
    expect(got).toHaveLength(2)
    expect(queues(1).get('ev1')?.statistics().current_queue_size).toBe(1)
  })

  it('redelivers a message on which its subscriber failed', async () => {
    const { fabric, heard, queues } = await setUp({ east: 1, west: 1 }, [['east', 'west']])
    await addQueue(fabric.node(1), 'ev')
    await heard(0, 1)
    const attempts: number[] = []
    queues(0).subscribeAnywhere({
      subscriberId: 's',
      queuePattern: 'ev',
      async deliver({ attempt }) {
        attempts.push(attempt)
        if (attempt < 3) throw new Error('not yet')
      },
    })
    await fabric.advance(1_000)
    await queues(1).sendAnywhere('ev', 1, { topic: 't' })
    await fabric.advance(5_000)
    expect(attempts).toEqual([1, 2, 3])
    expect(queues(1).info('ev')?.statistics).toMatchObject({
      messages_acknowledged: 1,
      messages_requeued: 2,
    })
  })

  it('ends with its node, and messages then wait for other subscribers', async () => {
    const { fabric, federated, heard, queues, waiting } = await setUp({ east: 1, west: 1 }, [
      ['east', 'west'],
    ])
    await addQueue(fabric.node(1), 'ev')
    await heard(0, 1)
    queues(0).subscribeAnywhere({ subscriberId: 's', queuePattern: 'ev', deliver: () => {} })
    await fabric.advance(1_000)
    expect(federated(1).remote_subscriptions).toBe(1)
    await fabric.stop(0)
    await fabric.until(() => federated(1).remote_subscriptions === 0, 10_000)
    await queues(1).sendAnywhere('ev', 1, { topic: 't' })
    await fabric.advance(1_000)
    expect(waiting(1, 'ev')).toBe(1)
  })

  it('loses no message if its node dies while handling one', async () => {
    const { fabric, heard, queues, waiting } = await setUp({ east: 1, west: 1 }, [['east', 'west']])
    await addQueue(fabric.node(1), 'ev')
    await heard(0, 1)
    queues(0).subscribeAnywhere({
      subscriberId: 's',
      queuePattern: 'ev',
      deliver: () => new Promise(() => {}),
    })
    await fabric.advance(1_000)
    await queues(1).sendAnywhere('ev', 1, { topic: 't' })
    await fabric.advance(1_000)
    expect(queues(1).get('ev')?.statistics().current_in_flight_count).toBe(1)
    fabric.crash(0, { silent: true })
    expect(await fabric.until(() => waiting(1, 'ev') === 1, 180_000)).toBe(true)
  })

  it('is sent again to a node that restarts without it', async () => {
    const { fabric, federated, heard, queues } = await setUp({ east: 1, west: 1 }, [
      ['east', 'west'],
    ])
    await addQueue(fabric.node(1), 'ev')
    await heard(0, 1)
    const got: string[] = []
    queues(0).subscribeAnywhere({
      subscriberId: 's',
      queuePattern: 'ev',
      deliver: ({ topic }) => void got.push(topic),
    })
    await fabric.advance(1_000)
    await fabric.restart(1)
    await addQueue(fabric.node(1), 'ev')
    expect(await fabric.until(() => federated(1).remote_subscriptions === 1, 60_000)).toBe(true)
    await queues(1).sendAnywhere('ev', 1, { topic: 'again' })
    await fabric.advance(1_000)
    expect(got).toEqual(['again'])
  })
})

describe('the queue functions of a node', () => {
  it('work on queues of other nodes and clusters', async () => {
    const { fabric, heard } = await setUp({ east: 2, west: 1 }, [['east', 'west']])
    await addQueue(fabric.node(1), 'near')
    await addQueue(fabric.node(2), 'far')
    await heard(0, 2)
    for (const name of ['near', 'far']) {
      expect(await fabric.call(0, 'queue_send', name, { n: 1 })).toMatchObject({ success: true })
      const [{ message_id } = { message_id: '' }] = (await fabric.call(
        0,
        'queue_receive',
        name,
        5,
      )) as { message_id: string }[]
      expect(await fabric.call(0, 'queue_nack', name, message_id, 'client', null, false)).toEqual({
        rejected: true,
      })
      expect(await fabric.call(0, 'queue_dead_letters', name)).toMatchObject([
        { message: { message_id }, reason: 'Rejected by consumer' },
      ])
      expect(
        await fabric.call(0, 'queue_redrive', name, null, name === 'far' ? 'west' : null),
      ).toMatchObject({ redriven: 1 })
      await fabric.call(0, 'queue_receive', name)
      expect(await fabric.call(0, 'queue_ack', name, message_id)).toEqual({ acknowledged: true })
      expect(await fabric.call(0, 'queue_info', name)).toMatchObject({
        name,
        statistics: { messages_acknowledged: 1, messages_redriven: 1 },
      })
    }
    expect(await fabric.call(0, 'queue_list')).toMatchObject([
      { queue_name: 'near', cluster_id: 'east', node_id: fabric.url(1) },
      { queue_name: 'far', cluster_id: 'west', node_id: fabric.url(2) },
    ])
  })

  it('enqueue publications from other nodes', async () => {
    const { fabric, waiting } = await setUp({ east: 2 })
    await addQueue(fabric.node(1), 'audit')
    await fabric.settle(fabric.node(1).anywhere.queues.routeTopic('user.#', 'audit'))
    await fabric.until(
      () => fabric.node(0).explainTopic('user.created').reason === 'remote_only',
      10_000,
    )
    fabric.node(0).publish('user.created', 1)
    await fabric.advance(1_000)
    expect(waiting(1, 'audit')).toBe(1)
  })
})
