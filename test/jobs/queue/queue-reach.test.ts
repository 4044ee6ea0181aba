/** Tests, in virtual time, which queue a name refers to and whether its node is reachable. */
import { describe, expect, it, onTestFinished } from 'vitest'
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
    settings: { enableDefaultQueue: true, queuePreset: 'standard' },
    ...more,
  })
  const { fabric } = federation
  onTestFinished(() => fabric.close())
  const queues = (index: number) => fabric.node(index).queues as NodeQueues
  const heard = (index: number, count: number) =>
    fabric.until(() => queues(index).discover().length === count, 30_000)
  expect(await fabric.until(() => federation.routed() && fabric.converged(), 60_000, 100)).toBe(
    true,
  )
  return { ...federation, queues, heard }
}

describe('a queue on a node that has no direct link to this one', () => {
  it('receives messages even if they run out of hops on the way', async () => {
    const { fabric, heard, queues } = await setUp({ east: 30 }, [], {
      settings: { enableDefaultQueue: true, fabricRoutingMaxHops: 1 },
    })
    const sender = 20
    const far = Array.from({ length: sender }, (_, index) => index).find(
      (index) => fabric.node(sender).explainPeer(fabric.url(index)).link === undefined,
    ) as number
    await addQueue(fabric.node(far), 'jobs')
    await heard(sender, 1)
    expect(await fabric.call(sender, 'queue_send', 'jobs', 1)).toMatchObject({ success: true })
    expect(queues(far).get('jobs')?.statistics().current_queue_size).toBe(1)
  })
})

describe('a queue whose node has failed', () => {
  it('is not chosen, and callers are told why', async () => {
    const { fabric, heard, queues } = await setUp({ east: 3 })
    await addQueue(fabric.node(1), 'jobs')
    await heard(0, 1)
    fabric.crash(1, { silent: true })
    const explained = () => fabric.node(0).explain.queue('jobs')
    expect(explained().candidates).toMatchObject([{ id: fabric.url(1), chosen: true }])
    expect(await fabric.until(() => explained().verdict !== 'remote', 60_000)).toBe(true)
    expect(explained()).toMatchObject({
      verdict: 'unreachable',
      candidates: [
        {
          id: fabric.url(1),
          chosen: false,
          qualifies: false,
          reasons: [{ code: 'node_failed', text: 'its node has failed' }],
        },
      ],
    })
    expect(await fabric.call(0, 'queue_list')).toMatchObject([
      { queue_name: 'jobs', health: 'unavailable', problem: 'its node has failed' },
    ])
    await expect(fabric.call(0, 'queue_info', 'jobs')).rejects.toMatchObject({
      details: expect.stringContaining(
        `QueueUnreachableError: queue jobs is on ${fabric.url(1)}, which cannot be asked: its node has failed`,
      ),
    })
    // No second queue of that name is created.
    expect(await fabric.call(0, 'queue_send', 'jobs', 1)).toMatchObject({
      success: false,
      error_message: expect.stringContaining('its node has failed'),
    })
    expect(queues(0).list()).toEqual([])
  })

  it('is passed over for another queue of the same name', async () => {
    const { fabric, heard, queues } = await setUp({ east: 3 })
    for (const index of [1, 2]) await addQueue(fabric.node(index), 'jobs')
    await heard(0, 2)
    fabric.crash(1, { silent: true })
    expect(
      await fabric.until(
        () => fabric.node(0).explain.queue('jobs').candidates[0]?.id === fabric.url(2),
        60_000,
      ),
    ).toBe(true)
    expect(await fabric.call(0, 'queue_send', 'jobs', 1)).toMatchObject({ success: true })
    expect(queues(2).get('jobs')?.statistics().current_queue_size).toBe(1)
  })

  it('is reported as unreachable even before the failure is known', async () => {
    const { fabric, heard, sever } = await setUp({ east: 1, middle: 1, west: 1 }, [
      ['east', 'middle'],
      ['middle', 'west'],
    ])
    await addQueue(fabric.node(2), 'jobs')
    await heard(0, 1)
    sever('middle', 'west')
    await expect(fabric.call(0, 'queue_info', 'jobs')).rejects.toMatchObject({
      details: expect.stringContaining(
        `queue jobs is on ${fabric.url(2)}, which cannot be asked: there is no route to it`,
      ),
    })
  })
})

describe('creating, deleting and redriving queues', () => {
  it('stays within the local cluster unless another is named, and reports which node did it', async () => {
    const { fabric, heard, queues } = await setUp({ east: 2, west: 1 }, [['east', 'west']])
    await addQueue(fabric.node(1), 'orders')
    await addQueue(fabric.node(2), 'orders')
    await addQueue(fabric.node(2), 'bills')
    await heard(0, 3)
    expect(await fabric.call(0, 'queue_create', 'orders')).toMatchObject({
      created: false,
      node_id: fabric.url(1),
      error_message: `${fabric.url(1)} has a queue of that name`,
    })
    expect(await fabric.call(0, 'queue_delete', 'orders')).toEqual({
      deleted: true,
      node_id: fabric.url(1),
      cluster_id: 'east',
    })
    await heard(0, 2)
    for (const fun of [
      'queue_delete',
      'queue_redrive',
      'queue_pause',
      'queue_resume',
      'queue_purge',
    ]) {
      await expect(fabric.call(0, fun, 'orders')).rejects.toMatchObject({
        details: expect.stringContaining(
          'Queue orders does not exist in cluster east, but in cluster west: to use that queue, set target_cluster',
        ),
      })
    }
    expect(queues(2).get('orders')).toBeDefined()
    const where = { node_id: fabric.url(2), cluster_id: 'west' }
    expect(await fabric.call(0, 'queue_redrive', 'orders', null, 'west')).toEqual({
      redriven: 0,
      ...where,
    })
    expect(await fabric.call(0, 'queue_delete', 'orders', 'west')).toEqual({
      deleted: true,
      ...where,
    })
    expect(await fabric.call(0, 'queue_create', 'fresh', null, 'west')).toEqual({
      created: true,
      ...where,
      error_message: null,
    })
    expect(queues(2).get('fresh')).toBeDefined()
    await expect(fabric.call(0, 'queue_create', 'fresh', null, 'mars')).rejects.toMatchObject({
      details: expect.stringContaining('NoQueueNodeError: this node knows no node of cluster mars'),
    })
  })

  it('does not move to another cluster just because no local node can do it', async () => {
    const { fabric, queues } = await setUp({ east: 2, west: 1 }, [['east', 'west']], {
      settings: {},
      settingsOf: (cluster) => ({ enableDefaultQueue: cluster === 'west' }),
    })
    await expect(fabric.call(0, 'queue_create', 'orders')).rejects.toMatchObject({
      message: expect.stringContaining(
        'NoQueueNodeError: this node knows no node of cluster east that has queues enabled',
      ),
      details: { error_type: 'NoQueueNodeError' },
    })
    expect(queues(2).list()).toEqual([])
  })
})
