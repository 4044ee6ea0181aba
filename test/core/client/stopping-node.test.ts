/** A request that a stopping node has not begun is sent again, and runs exactly once. */
import { describe, expect, it, onTestFinished } from 'vitest'
import { type ClientOptions, connect, createNode, type Node } from '../../../src/index.ts'
import { connect as connectLite, type LiteOptions } from '../../../src/lite.ts'
import { createTestFabric } from '../../../src/testing.ts'
import { listen, pagesServer } from '../../node/web/web-world.ts'

interface Calling {
  call(fun: string): Promise<unknown>
  close(): Promise<void>
}

describe('in the simulator', () => {
  it.for([1, 2, 3, 4, 5, 6])(
    'calls around a restart run once, in order (seed %i)',
    async (seed) => {
      using fabric = await createTestFabric({
        nodes: 1,
        seed,
        settings: { drainSeconds: seed % 3 },
      })
      const ran: number[] = []
      fabric.register(0, 'note', (n: number) => {
        ran.push(n)
        return n
      })
      const client = await fabric.client(0)
      const ways = [
        (n: number) => client.call('note', n),
        async (n: number) => Number((await client.callRaw({}, 'note', n)).text),
        async (n: number) => Number((await client.callTraced({}, 'note', n)).result?.text),
        async (n: number) => (await client.request([{ name: 'a', fun: 'note', args: [n] }])).a,
        (n: number) => client.callWith({ id: `call-${n}` }, 'note', n),
      ]
      const calls: Promise<unknown>[] = []
      const callAndWait = async (times: number) => {
        for (let time = 0; time < times; time++) {
          const n = calls.length
          calls.push(Promise.resolve(ways[n % ways.length]?.(n)).catch(String))
          await fabric.advance(seed / 10)
        }
      }

      await callAndWait(10)
      const stopped = fabric.node(0).stop()
      await callAndWait(50)
      await fabric.settle(stopped)
      await fabric.stop(0)
      await fabric.restart(0)
      const results = await fabric.settle(Promise.all(calls))

      const numbers = calls.map((_, n) => n)
      expect({ results, ran }).toEqual({ results: numbers, ran: numbers })
    },
  )
})

describe('behind a web server', () => {
  /** Starts a node, and leaves it stopping while one call is running. */
  async function setUp(open: (url: string) => Promise<Calling>) {
    const server = pagesServer()
    const url = `ws://${await listen(server)}/mpreg`
    const [began, mayEnd] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    async function start(name: string): Promise<Node> {
      const settings = { port: 0, monitoringEnabled: false, drainSeconds: 300 }
      const node = await createNode({ ...settings, anonymousAccess: 'web', logLevel: 'CRITICAL' })
      onTestFinished(() => node.stop())
      node.register('name', () => name)
      node.register('slow', () => {
        began.resolve()
        return mayEnd.promise
      })
      await node.start()
      node.attach(server)
      return node
    }
    const old = await start('old')
    const [client, probe] = [await open(url), await connect({ url, reconnect: false })]
    onTestFinished(async () => {
      mayEnd.resolve()
      await Promise.all([client.close(), probe.close()])
    })
    const slow = client.call('slow').catch(() => {})
    await began.promise
    const stopped = old.stop()
    await expect.poll(() => probe.call('name').catch((error) => error.isStopping)).toBe(true)
    async function replace(): Promise<void> {
      await start('new')
      mayEnd.resolve()
      await Promise.all([slow, stopped])
    }
    return { client, replace }
  }

  it.for<[string, (options: LiteOptions) => Promise<Calling>]>([
    ['the client', (options) => connect(options)],
    ['the lite client', (options) => connectLite(options)],
  ])('%s sends a refused call to the next node', async ([, open]) => {
    const { client, replace } = await setUp((url) => open({ url, timeoutMs: 200_000 }))

    const name = client.call('name')
    await replace()

    expect(await name).toBe('new')
  })

  it.for<Partial<ClientOptions>>([{ failFast: true }, { reconnect: false }, { timeoutMs: 3_000 }])(
    'a client with %j reports the refusal',
    async (options) => {
      const { client } = await setUp((url) => connect({ url, ...options }))

      await expect(client.call('name')).rejects.toMatchObject({ isStopping: true })
    },
  )
})
