/** Applications may keep their own values under names that MPREG uses too. */
import { expect, it, onTestFinished } from 'vitest'
import { connect, createNode } from '../../../src/index.ts'

const own = { events: 'bus', log: 'logger', tags: 'labels', event: 'concert' }

async function start() {
  const node = await createNode({
    host: '127.0.0.1',
    port: 0,
    monitoringEnabled: false,
    logLevel: 'CRITICAL',
  })
  onTestFinished(() => node.stop())
  await node.start()
  const client = await connect(node.url)
  onTestFinished(() => client.close())
  return { node, client, scope: node.scope('shop') }
}

it.each(['node', 'client', 'scope'] as const)(
  'lets an application assign the events of a %s, whose workflows still send and get events',
  async (kind) => {
    const host = (await start())[kind]
    Object.assign(host, own)
    expect({ ...host }).toMatchObject(own)
    const { promise: received, resolve } = Promise.withResolvers()
    await host.workflow('thank', (_, data) => resolve(data), { on: 'paid' }).ready
    await host.workflow('pay', (run) => run.sendEvent('tell', 'paid', { cents: 5 })).ready
    await host.workflows.start('pay', null)
    expect(await received).toEqual({ cents: 5 })
  },
)

it('lets a handler assign the tags and the event of its message', async () => {
  const { node } = await start()
  function assign(target: object) {
    const { event, tags } = Object.assign(target, own)
    return [event, tags]
  }
  await node.declareQueue('mails', { maxRetries: 0 })
  node.consume('mails', assign)
  expect(await (await node.submit('mails', null)).result()).toEqual(['concert', 'labels'])
})
