/** Tests `mpreg/fastify`, in which the Fastify instance owns the node. */
import { fastify } from 'fastify'
import { describe, expect, expectTypeOf, it, onTestFinished } from 'vitest'
import { fastifyMpreg } from '../../../src/fastify.ts'
import { createNode, type Node } from '../../../src/node/app/index.ts'
import { freePort } from '../storage/postgres-server.ts'
import { connected, createQuietNode, QUIET } from './web-world.ts'

function createApp() {
  const app = fastify()
  onTestFinished(() => app.close())
  return app
}

describe('the Fastify plugin', () => {
  it('decorates the instance with a node that serves on its port, and closes with it', async () => {
    const app = createApp()
    await app.register(fastifyMpreg, { settings: QUIET, gateway: { functions: ['add'] } })
    app.mpreg.register('add', (a: number, b: number) => a + b)
    app.register(async (child) => child.get('/sum', () => child.mpreg.call('add', 1, 2)))

    const injected = await app.inject({ method: 'POST', url: '/api/add', body: { a: 3, b: 4 } })
    const address = await app.listen({ port: 0, host: '127.0.0.1' })
    const page = await connected(`${address.replace('http', 'ws')}/mpreg`)

    expectTypeOf(app.mpreg).toEqualTypeOf<Node>()
    expect(app.hasPlugin('mpreg')).toBe(true)
    expect(injected.json()).toBe(7)
    expect(await (await fetch(`${address}/sum`)).json()).toBe(3)
    expect(await page.call('add', 5, 6)).toBe(11)
    await app.close()
    expect(app.mpreg.endpoints).toEqual([])
  })

  it('names the database that it has waited for, also inside a slow plugin', async () => {
    const databaseUrl = `postgres://a@127.0.0.1:${await freePort()}/a`
    const node = await createNode({ ...QUIET, databaseUrl })
    onTestFinished(() => node.stop())
    const app = fastify({ pluginTimeout: 16_000 }).register(async (parent) => {
      await new Promise((resolve) => setTimeout(resolve, 300))
      await parent.register(fastifyMpreg, { node })
    })
    await expect(app.ready()).rejects.toThrow(/pluginTimeout: 0.*ECONNREFUSED/)
  })

  it('says what to do if any other start outlasts the time that Fastify allows', async () => {
    const node = await createQuietNode()
    node.start = () => new Promise(() => {})
    // After a stall, Node.js runs all timers of one duration together, even before an earlier one.
    const app = fastify({ pluginTimeout: 517 }).register(fastifyMpreg, { node })
    await expect(app.ready()).rejects.toThrow('pluginTimeout: 0')
  })

  it('starts a node that the application supplies, unless it is already running', async () => {
    const [created, running] = [await createQuietNode(), await createQuietNode()]
    await running.start()

    await createApp().register(fastifyMpreg, { node: created })
    await createApp().register(fastifyMpreg, { node: running })

    expect([created.endpoints, running.endpoints]).toEqual([[created.url], [running.url]])
    await expect(
      createApp().register(fastifyMpreg, { node: created, settings: {} }),
    ).rejects.toThrow('not both')
  })
})
