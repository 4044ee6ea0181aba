/** Tagged work that has gone to a queue of another cluster. */
import { expect, it } from 'vitest'
import type { Node } from '../../../src/index.ts'
import { setUp } from '../workflows/sim-world.ts'

const tags = { customer: 'a' }
const SENDS: Record<string, (node: Node) => Promise<unknown>> = {
  message: (node) => node.send('mails', 0, { tags }),
  job: (node) => node.submit('mails', 0, { tags }),
  run: (node) => node.workflows.start('welcome', 0, { tags }),
}

it.each(Object.entries(SENDS))(
  'is incomplete until that cluster has erased the %s',
  async (_, send) => {
    const { fabric, pause } = await setUp((at) => {
      const [clusterId, remoteClusterId] = at === 0 ? ['us', 'eu'] : ['eu', 'us']
      const explicitBridges = [{ remoteClusterId }]
      const federationConfig = { federationMode: 'explicit_bridging', explicitBridges } as const
      return { clusterId, federationConfig, enableDefaultQueue: true }
    }, 3)
    const [us, sender, eraser] = [fabric.node(0), fabric.node(1), fabric.node(2)]
    await fabric.settle(us.declareQueue('mails'))
    await fabric.settle(us.workflow('welcome', (run) => run.waitFor('never')).ready)
    await fabric.settle(us.send('mails', 0, { tags: { customer: 'of us' } }))
    await fabric.settle(pause(5_000))
    await fabric.settle(send(sender as Node))

    for (const node of [sender, eraser]) {
      const erasing = fabric.settle(node.erase({ tags }))
      await expect(erasing).rejects.toMatchObject({ code: 'erasure_incomplete' })
      await expect(erasing).rejects.toThrow('in cluster us; erase it there')
      await fabric.settle(node.erase({ tags: { customer: 'of us' } }))
    }
    await fabric.settle(us.erase({ tags }))
    await fabric.settle(eraser.erase({ tags }))
    expect(await fabric.settle(us.erase({ tags: { customer: 'of us' } }))).toMatchObject({
      messages: 1,
    })
  },
)
