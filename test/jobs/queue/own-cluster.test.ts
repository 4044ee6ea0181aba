/** The work of a cluster's queue stays in that cluster. In virtual time. */
import { expect, it, onTestFinished } from 'vitest'
import { createTestFabric } from '../../../src/testing.ts'
import { sampleOf } from '../../support/sampled.ts'

const [ABROAD, WEB, WORKER] = [0, 1, 2]

async function setUp(isStored: boolean, hasQueues: boolean) {
  const fabric = await createTestFabric({
    nodes: 3,
    seed: 1,
    disks: isStored,
    settings: (index) => ({
      clusterId: index === ABROAD ? 'west' : 'east',
      federationConfig: { federationMode: 'permissive_bridging' },
      peers: [ABROAD, WEB].slice(0, index).map((at) => `ws://n${at}:7000`),
      ...(index === WEB && hasQueues && { enableDefaultQueue: true }),
      ...(isStored && { persistenceConfig: { mode: 'memory' } }),
    }),
  })
  onTestFinished(() => fabric.close())
  await fabric.advance(10_000)
  // The foreign queue is the older one, which would make it the owner within one cluster.
  for (const name of ['mails', 'only-abroad'])
    await fabric.settle(fabric.node(ABROAD).declareQueue(name))
  await fabric.advance(2_000)
  await fabric.settle(fabric.node(WORKER).declareQueue('mails'))
  await fabric.advance(2_000)
  const waiting = (index: number, name = 'mails') =>
    fabric.node(index).queues?.get(name)?.statistics().current_queue_size
  return { fabric, waiting }
}

const CASES = [false, true].flatMap((isStored) =>
  [false, true].flatMap((hasQueues) =>
    (['stop', 'crash'] as const).map((end) => ({ end, hasQueues, isStored })),
  ),
)

it.each(sampleOf(CASES))('while its node is down: %o', async ({ end, hasQueues, isStored }) => {
  const { fabric, waiting } = await setUp(isStored, hasQueues)
  const web = () => fabric.node(WEB)
  await fabric.settle(web().send('mails', 'first'))
  expect([waiting(WORKER), waiting(ABROAD)]).toEqual([1, 0])
  await fabric[end](WORKER)
  await fabric.advance(30_000)
  if (isStored) await fabric.restart(WEB)
  await fabric.advance(10_000)
  const sent = [web().send('mails', 1), web().send('mails', 2), web().submit('mails', 3)]
  const outcomes = await fabric.settle(Promise.allSettled(sent))
  expect(outcomes.map(({ status }) => status)).toEqual(['rejected', 'rejected', 'rejected'])
  expect(waiting(ABROAD)).toBe(0)

  const kwargs = { queue_name: 'mails', payload: 'meant for the west', target_cluster: 'west' }
  await fabric.settle(web().callWith({ kwargs }, 'queue_send'))
  await expect(fabric.call(WEB, 'queue_receive', 'mails')).rejects.toThrow()
  await fabric.settle(web().send('only-abroad', 1))
  expect([waiting(ABROAD), waiting(ABROAD, 'only-abroad')]).toEqual([1, 1])
})

it.each([false, true])(
  'also for a node without a disk that starts meanwhile (queues: %s)',
  async (hasQueues) => {
    const LATE = 3
    const fabric = await createTestFabric({
      nodes: 4,
      seed: 1,
      start: false,
      settings: (index) => ({
        clusterId: index === ABROAD ? 'west' : 'east',
        federationConfig: { federationMode: 'permissive_bridging' },
        peers: [ABROAD, WEB].slice(0, index).map((at) => `ws://n${at}:7000`),
        ...(index === LATE && hasQueues && { enableDefaultQueue: true, queuePreset: 'reliable' }),
      }),
    })
    onTestFinished(() => fabric.close())
    for (const index of [ABROAD, WEB, WORKER]) await fabric.start(index)
    for (const name of ['mails', 'only-abroad'])
      await fabric.settle(fabric.node(ABROAD).declareQueue(name))
    await fabric.settle(fabric.node(WORKER).declareQueue('mails'))
    await fabric.advance(5_000)
    await fabric.stop(WORKER)
    await fabric.advance(30_000)
    await fabric.start(LATE)
    const late = fabric.node(LATE)
    for (const afterMs of [0, 10_000]) {
      await fabric.advance(afterMs)
      await fabric.settle(Promise.allSettled([late.send('mails', 1), late.submit('mails', 2)]))
    }
    await fabric.settle(late.send('only-abroad', 1))
    const abroad = ['mails', 'only-abroad'].map((name) => fabric.node(ABROAD).queues?.get(name))
    expect(abroad.map((queue) => queue?.statistics().current_queue_size)).toEqual([0, 1])
  },
)

const WITNESSES = [false, true].flatMap((hasHub) =>
  [false, true].map((restartsAbroad) => ({ hasHub, restartsAbroad })),
)

it.each(WITNESSES)(
  'also if no running node of the cluster has ever seen the queue: %o',
  async ({ hasHub, restartsAbroad }) => {
    const HUB = 3
    const fabric = await createTestFabric({
      nodes: hasHub ? 4 : 3,
      seed: 1,
      start: false,
      disks: true,
      settings: (index) => ({
        clusterId: ['west', 'east', 'east', 'core'][index] as string,
        federationConfig: { federationMode: 'permissive_bridging' },
        peers: hasHub || index === ABROAD ? [] : [`ws://n${ABROAD}:7000`],
        ...(hasHub && { fabricHubs: [`ws://n${HUB}:7000`] }),
        ...(index !== WEB && { persistenceConfig: { mode: 'memory' } }),
      }),
    })
    onTestFinished(() => fabric.close())
    const abroad = hasHub ? [HUB, ABROAD] : [ABROAD]
    for (const index of [...abroad, WORKER]) await fabric.start(index)
    for (const name of ['mails', 'only-abroad'])
      await fabric.settle(fabric.node(ABROAD).declareQueue(name))
    await fabric.settle(fabric.node(WORKER).declareQueue('mails'))
    await fabric.advance(10_000)
    await fabric.crash(WORKER)
    await fabric.advance(600_000)
    if (restartsAbroad) for (const index of abroad) await fabric.restart(index)
    await fabric.advance(10_000)

    await fabric.start(WEB)
    const web = fabric.node(WEB)
    const sent: Promise<unknown>[] = []
    for (const afterMs of [...Array(50).fill(1), 1_000, 10_000]) {
      sent.push(Promise.allSettled([web.send('mails', 1), web.submit('mails', 2)]))
      await fabric.advance(afterMs)
    }
    await fabric.settle(Promise.all(sent))
    await fabric.settle(web.send('only-abroad', 1))
    const queues = ['mails', 'only-abroad'].map((name) => fabric.node(ABROAD).queues?.get(name))
    expect(queues.map((queue) => queue?.statistics().current_queue_size)).toEqual([0, 1])
  },
)
