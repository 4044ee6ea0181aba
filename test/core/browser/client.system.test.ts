/**
 * Tests the client as browsers get it: bundled, and run in a real Chromium against a node in this
 * process.
 */
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { Browser, Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import type * as Mpreg from '../../../src/client.ts'
import type * as Lite from '../../../src/lite.ts'
import { createNode, type Node, type SettingsInput } from '../../../src/node/app/index.ts'
import { browserBundle } from '../../support/browser-bundle.ts'
import { skipBrowser, startChromium } from '../../support/chromium.ts'

/** The global variables under which the test page exposes the clients. */
declare global {
  var mpreg: typeof Mpreg
  var lite: typeof Lite
}

describe('the browser bundle', () => {
  it.each(['{ connect }', '*'])(
    'has no Node.js dependencies and no validators: %s',
    async (names) => {
      const { bytes, code, files, gzipBytes, imports } = await browserBundle(
        `export ${names} from 'mpreg/client'`,
      )
      expect(imports).toEqual([])
      expect(code.match(/node:\w+|require\(/g)).toBeNull()
      expect(files).toContain('src/node/client/client.ts')
      expect(files.filter((file) => !file.startsWith('src/'))).toEqual([])
      console.info(`browser client (${names}): ${bytes} bytes minified, ${gzipBytes} compressed`)
    },
  )
})

describe.skipIf(skipBrowser)('in a browser', () => {
  let browser: Browser
  let site: Server
  let page: Page
  let node: Node

  async function startNode(settings: SettingsInput = {}): Promise<Node> {
    const started = await createNode({
      monitoringEnabled: false,
      logLevel: 'CRITICAL',
      ...settings,
    })
    started.register('add', (a: number, b: number) => a + b, { params: { a: 'float', b: 'float' } })
    await started.start()
    return started
  }

  beforeAll(async () => {
    const scripts: Record<string, string> = {
      '/client.js': (await browserBundle("export * from 'mpreg/client'")).code,
      '/lite.js': (await browserBundle("export * from 'mpreg/lite'")).code,
    }
    site = createServer((request, response) => {
      const script = scripts[request.url ?? '']
      response.setHeader('content-type', script ? 'text/javascript' : 'text/html')
      response.end(
        script ??
          '<script type="module">import * as mpreg from "/client.js"; import * as lite from "/lite.js"; Object.assign(window, { lite, mpreg })</script>',
      )
    })
    await new Promise<void>((resolve) => site.listen(0, '127.0.0.1', resolve))
    browser = await startChromium()
    page = await browser.newPage()
    await page.goto(`http://127.0.0.1:${(site.address() as AddressInfo).port}/`)
    await page.waitForFunction(() => globalThis.mpreg !== undefined)
    node = await startNode()
  })

  afterAll(async () => {
    await browser?.close()
    await node?.stop()
    site?.close()
  })

  it('works on a workflow', async () => {
    const result = await page.evaluate(async (url) => {
      const client = await globalThis.mpreg.connect(url)
      client.workflow('double', (run, value: number) => run.step('double', () => 2 * value))
      const doubled = await (await client.workflows.start('double', 21)).result()
      await client.close()
      return doubled
    }, node.url)
    expect(result).toBe(42)
  })

  it('follows a run with the lite client', async () => {
    const outcome = await page.evaluate(async (url) => {
      const worker = await globalThis.mpreg.connect(url)
      const seen = Promise.withResolvers<void>()
      worker.workflow('draft', (run) =>
        run.step(
          'write',
          async ({ attempt, output }) => {
            await Promise.all([output.write(`try ${attempt}`), seen.promise])
            if (attempt === 1) throw new Error('broken')
            return 'done'
          },
          { retryDelayMs: 0 },
        ),
      )
      const { id } = await worker.workflows.start('draft', null)
      const client = await globalThis.lite.connectWithJobs(url)
      const run = client.workflows.get('draft', id)
      const events: unknown[] = []
      for await (const event of run.output()) {
        events.push(event.type === 'chunk' ? event.value : event.type)
        seen.resolve()
      }
      const [result, { state }] = [await run.result(), await run.status()]
      await Promise.all([client.close(), worker.close()])
      return { events, result, state }
    }, node.url)
    expect(outcome).toEqual({
      events: ['try 1', 'rewind', 'try 2', 'end'],
      result: 'done',
      state: 'completed',
    })
  })

  it('has the same results without the batches and the other shortcuts of servers', async () => {
    const outcome = await page.evaluate(async (url) => {
      const client = await globalThis.mpreg.connect(url)
      const numbers = Array.from({ length: 50 }, (_, index) => index)
      const [events, messages] = [[] as unknown[], [] as unknown[]]
      await client.subscribe('burst', ({ payload }) => void events.push(payload))
      await Promise.all(numbers.map((number) => client.publish('burst', number)))
      await client.declareQueue('plain')
      await Promise.all(numbers.map((number) => client.send('plain', number)))
      client.consume('plain', ({ payload }) => void messages.push(payload), { concurrency: 10 })
      await client.declareQueue('squares')
      client.consume<number>('squares', ({ payload }) => payload ** 2, { concurrency: 10 })
      const jobs = await Promise.all(numbers.map((number) => client.submit('squares', number)))
      const squares = await Promise.all(jobs.map((job) => job.result()))
      client.workflow('count', async (run) => {
        for (const number of numbers)
          await run.step(`${number}`, ({ output }) => output.write(number))
        await run.sleep('rest', 200)
        return [run.patched('change'), await run.waitFor('end')]
      })
      const run = await client.workflows.startOrSignal('count', null, {
        id: 'a',
        signal: 'end',
        value: 7,
      })
      const chunks: unknown[] = []
      for await (const event of run.output()) if (event.type === 'chunk') chunks.push(event.value)
      const result = await run.result()
      while (messages.length < numbers.length) await new Promise((next) => setTimeout(next, 10))
      await client.close()
      return { numbers, events, messages, squares, chunks, result }
    }, node.url)
    const { numbers } = outcome
    expect(outcome).toEqual({
      numbers,
      events: numbers,
      messages: numbers,
      squares: numbers.map((number) => number ** 2),
      chunks: numbers,
      result: [true, 7],
    })
  })

  it('calls functions, runs dependency graphs, and gets typed errors', async () => {
    const outcome = await page.evaluate(async (url) => {
      const { CommandNotFoundError, connect } = globalThis.mpreg
      const client = await connect(url)
      const sum = await client.call('add', 1, 2)
      const graph = await client.request([
        { name: 'three', fun: 'add', args: [1, 2] },
        { name: 'ten', fun: 'add', args: ['three', 7] },
      ])
      const error = await client.call('ad').catch((e: unknown) => e)
      const similar = error instanceof CommandNotFoundError && error.explanation
      const late = await client
        .callWith({ signal: AbortSignal.abort(new Error('no')) }, 'add', 1, 2)
        .catch((e: Error) => e.message)
      await client.close()
      return { sum, graph, similar, late, state: client.state }
    }, node.url)
    expect(outcome).toMatchObject({
      sum: 3,
      graph: { ten: 10 },
      similar: { similar: ['add'] },
      late: 'no',
      state: 'closed',
    })
  })

  it('subscribes and publishes', async () => {
    const payloads = await page.evaluate(async (url) => {
      const client = await globalThis.mpreg.connect(url)
      await client.publish('page.events', 'before')
      const received: unknown[] = []
      const all = new Promise<void>((resolve) => {
        const receive = (message: Mpreg.Message) => {
          if (received.push(message.payload) === 2) resolve()
        }
        client
          .subscribe('page.*', receive, { backlogSeconds: 60 })
          .then(() => client.publish('page.events', { n: 1 }))
      })
      await all
      await client.close()
      return received
    }, node.url)
    expect(payloads).toEqual(['before', { n: 1 }])
  })

  it('reconnects and restores its subscriptions when the node restarts', async () => {
    await page.evaluate(async (url) => {
      const states: string[] = []
      const received: unknown[] = []
      const client = await globalThis.mpreg.connect({ url, onState: (state) => states.push(state) })
      await client.subscribe('again', (message) => received.push(message.payload))
      Object.assign(globalThis, { returning: { client, states, received } })
    }, node.url)
    const { port } = new URL(node.url)
    await node.stop()
    await page.waitForFunction(
      () => (globalThis as unknown as Returning).returning.client.state === 'disconnected',
    )
    // A call that is made while the node is down waits for the reconnect.
    await page.evaluate(() => {
      const { returning } = globalThis as unknown as Returning
      returning.sum = returning.client.call('add', 20, 22)
    })
    node = await startNode({ port: Number(port) })
    const outcome = await page.evaluate(async () => {
      const { client, states, received, sum } = (globalThis as unknown as Returning).returning
      const answer = await sum
      await client.publish('again', 'hello')
      while (received.length === 0) await new Promise((resolve) => setTimeout(resolve, 5))
      const { reconnects } = client.stats()
      await client.close()
      return { answer, states, received, reconnects }
    })
    expect(outcome).toEqual({
      answer: 42,
      states: ['connected', 'disconnected', 'connected', 'closed'],
      received: ['hello'],
      reconnects: 1,
    })
  })

  it.for(['connect', 'connectCluster'] as const)(
    'a client of %s reconnects when the browser is online again, without waiting for a timer',
    async (open) => {
      const tab = await browser.newPage()
      onTestFinished(() => tab.close())
      // Once the page's clock is paused, only an event can make the client dial.
      await tab.clock.install()
      await tab.goto(page.url())
      await tab.waitForFunction(() => globalThis.mpreg !== undefined)
      const first = await startNode({ port: 0 })
      onTestFinished(() => first.stop())
      await tab.evaluate(
        async ([name, url]) => {
          const { connect, connectCluster } = globalThis.mpreg
          const client = await (name === 'connect'
            ? connect(url)
            : connectCluster({ seeds: [url] }))
          await client.subscribe('back', () => Object.assign(globalThis, { isBack: true }))
        },
        [open, first.url] as const,
      )
      await tab.clock.pauseAt(await tab.evaluate(() => Date.now() + 5_000))
      await tab.context().setOffline(true)
      await first.stop()
      const second = await startNode({ port: Number(new URL(first.url).port) })
      onTestFinished(() => second.stop())

      await tab.context().setOffline(false)

      const isBack = () => {
        second.publish('back', null)
        return tab.evaluate(() => 'isBack' in globalThis)
      }
      await expect.poll(isBack, { timeout: 30_000 }).toBe(true)
    },
  )

  it('sends its token, and is refused without one', async () => {
    const guarded = await startNode({ authTokens: { page: 'a token with spaces & more' } })
    try {
      const outcome = await page.evaluate(async (url) => {
        const { connect } = globalThis.mpreg
        const client = await connect({ url, authToken: 'a token with spaces & more' })
        const sum = await client.call('add', 1, 1)
        await client.close()
        const refused = await connect(url).catch((error: Error) => error.message)
        return { sum, refused }
      }, guarded.url)
      expect(outcome).toEqual({
        sum: 2,
        refused: expect.stringContaining('WebSocket connection failed'),
      })
    } finally {
      await guarded.stop()
    }
  })

  it('explains what a browser cannot do', async () => {
    const messages = await page.evaluate(async () => {
      const message = (error: Error) => error.message
      const { connect } = globalThis.mpreg
      return [
        await connect('tcp://127.0.0.1:1').catch(message),
        await connect({ url: 'ws://127.0.0.1:1', apiKey: 'k' }).catch(message),
      ]
    })
    expect(messages).toEqual([
      'A browser cannot dial tcp: tcp://127.0.0.1:1',
      'A browser cannot send an API key: use a token',
    ])
  })
})

interface Returning {
  readonly returning: {
    client: Mpreg.Client
    states: string[]
    received: unknown[]
    sum?: Promise<unknown>
  }
}
