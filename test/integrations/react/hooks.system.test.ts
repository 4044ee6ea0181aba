/** Runs the hooks in Chromium, in Strict Mode, after hydrating what the server rendered. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo, Socket } from 'node:net'
import { getRequestListener } from '@hono/node-server'
import { renderToString } from 'react-dom/server'
import { rolldown } from 'rolldown'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { type AttachOptions, createHandler, createNode } from '../../../src/index.ts'
import { OWN_GLOBALS } from '../../node/web/web-world.ts'
import { skipBrowser, startChromium } from '../../support/chromium.ts'
import { app, type Shop } from './page.ts'

type Props = Omit<Parameters<typeof app>[0], 'url'>
const URL_PROP = { url: '/live' }
const BOTH = ['full', 'lite'] as const

describe.skipIf(skipBrowser)('the React hooks in a browser', () => {
  let browser: Awaited<ReturnType<typeof startChromium>>
  let script: string
  beforeAll(async () => {
    const bundle = await rolldown({
      input: `${import.meta.dirname}/browser-entry.ts`,
      transform: { define: { 'process.env.NODE_ENV': '"development"' } },
    })
    script = (await bundle.generate({ format: 'iife' })).output[0].code
    browser = await startChromium()
  })
  afterAll(() => browser.close())

  async function open(first: Props, { isReachable = true, users = {} as AttachOptions } = {}) {
    const node = await createNode<Shop>({
      port: 0,
      monitoringEnabled: false,
      logLevel: 'CRITICAL',
      enableDefaultQueue: true,
      ...(users.authenticate === undefined && { anonymousAccess: 'web' }),
    })
    const props = { ...URL_PROP, ...first }
    const html = `<div id="root">${renderToString(app(props))}</div><script>props = ${JSON.stringify(props)}</script><script src="/app.js"></script>`
    const handler = createHandler(node, {
      path: '/routes',
      authenticate: ({ cookies: { session: id } }) => (id ? { id, jobs: ['workflow.*'] } : null),
      canFollow: (_user, { id }) => id === 'shared',
    })
    const routes = getRequestListener(handler, OWN_GLOBALS)
    const server = createServer((request, response) => {
      if (request.url?.startsWith('/routes/')) return routes(request, response)
      if (request.url === '/app.js') return response.end(script)
      return response
        .writeHead(200, { 'content-type': 'text/html', 'set-cookie': 'session=ada' })
        .end(html)
    })
    const network = { isReachable, sockets: [] as Socket[] }
    node.attach(server, { ...users, path: '/live' })
    const emit = server.emit.bind(server) as (event: string, ...args: unknown[]) => boolean
    server.emit = (event: string, ...args: unknown[]) => {
      if (event !== 'upgrade') return emit(event, ...args)
      const socket = args[1] as Socket
      if (!network.isReachable) return socket.destroy().destroyed
      network.sockets.push(socket)
      return emit(event, ...args)
    }
    await node.start()
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const page = await browser.newPage()
    const complaints: string[] = []
    page.on('pageerror', (error) => complaints.push(error.message))
    onTestFinished(async () => {
      await page.close()
      await node.stop()
      server.close()
      expect(complaints).toEqual([])
    })
    await page.goto(`http://127.0.0.1:${(server.address() as AddressInfo).port}/`)
    return {
      node,
      network,
      page,
      shows: (expected: object) =>
        expect
          .poll(async () => JSON.parse((await page.textContent('pre')) ?? ''))
          .toMatchObject(expected),
      render: (next: Props) =>
        page.evaluate(`show(${JSON.stringify({ ...URL_PROP, hooks: first.hooks, ...next })})`),
    }
  }

  it.for(BOTH)(
    'deliver each message once over one socket, and start afresh for another topic (%s)',
    async (hooks) => {
      const { network, node, render, shows } = await open({ hooks, order: 'a' })
      await shows({ state: 'connected', isSubscribed: true })
      for (const no of [1, 2, 3, 4]) node.publish('orders.a', no)
      await shows({ heard: [1, 2, 3, 4], kept: [2, 3, 4] })
      node.publish('orders.b', 5)
      await render({ order: 'b' })
      await shows({ heard: [1, 2, 3, 4, 5], kept: [5] })
      await expect.poll(() => node.publish('orders.a', 0)).toBe(0)
      await render({ order: null })
      await shows({ kept: [], isSubscribed: false })
      expect(network.sockets).toHaveLength(1)
    },
  )

  it.for(BOTH)(
    'connect once the node can be reached, and catch up after a lost connection (%s)',
    async (hooks) => {
      const { network, node, shows } = await open({ hooks, order: 'a' }, { isReachable: false })
      await shows({ state: 'disconnected' })
      network.isReachable = true
      await shows({ state: 'connected', isSubscribed: true })
      node.publish('orders.a', 1)
      await shows({ heard: [1] })
      network.isReachable = false
      for (const socket of network.sockets) socket.destroy()
      await shows({ state: 'disconnected' })
      node.publish('orders.a', 2)
      network.isReachable = true
      await shows({ state: 'connected', heard: [1, 2] })
    },
  )

  it('report a gap only if a hidden component has missed more than the backlog keeps', async () => {
    const { node, render, shows } = await open({ order: 'a' })
    const published: number[] = []
    const publish = (count: number) => {
      for (let n = 0; n < count; n++) node.publish('orders.a', published.push(published.length + 1))
    }
    async function publishWhileHidden(count: number) {
      await render({ order: 'a', hidden: 'component' })
      await shows({ isSubscribed: false })
      publish(count)
      await render({ order: 'a' })
    }
    await shows({ isSubscribed: true })
    publish(1_500)
    await shows({ heard: published })
    await publishWhileHidden(1)
    await shows({ heard: published, gap: null })
    await publishWhileHidden(1_001)
    await shows({ gap: 'dropped' })
  })

  it.each(['component', 'provider'] as const)(
    'keep their state while an Activity hides the %s, and catch up without repeating',
    async (hidden) => {
      const props = { order: 'a', name: 'ann' }
      const { node, render, shows } = await open(props)
      await shows({ isSubscribed: true, members: ['ann'] })
      for (const no of [1, 2]) node.publish('orders.a', no)
      await shows({ latest: 2 })
      await render({ ...props, hidden })
      await expect.poll(() => node.presence('lobby')).toEqual([])
      node.publish('orders.a', 3)
      await render(props)
      await shows({ heard: [1, 2, 3], kept: [1, 2, 3], latest: 2, isSubscribed: true })
      await shows({ members: ['ann'], errors: [] })
    },
  )

  it('try again by themselves if the right to a topic cannot be checked, but not after a no', async () => {
    const asked: string[] = []
    let isDown = true
    const users: AttachOptions = {
      authenticate: () => ({ id: 'ann' }),
      canSubscribe(_user, name) {
        asked.push(name)
        if (name === 'orders.secret') return false
        if (isDown) throw new Error('the database is down')
        return true
      },
    }
    const { network, node, render, shows } = await open({ order: 'a', name: 'ann' }, { users })
    const unchecked = expect.stringContaining('cannot be checked right now')
    await shows({ state: 'connected', isSubscribed: false, errors: [unchecked, unchecked] })
    node.publish('orders.a', 1)
    isDown = false
    await shows({ isSubscribed: true, heard: [1], members: ['ann'], errors: [] })
    expect(network.sockets).toHaveLength(1)

    // A retry for the denied topic would come before the second retry for the lobby.
    await render({ order: 'secret' })
    await shows({ errors: [expect.stringContaining('may not')] })
    isDown = true
    asked.length = 0
    await render({ order: 'secret', name: 'ann' })
    await expect.poll(() => asked.length).toBeGreaterThanOrEqual(3)
    expect(new Set(asked)).toEqual(new Set(['lobby']))
  })

  it('join a topic once, follow a change of the data, and leave on unmount', async () => {
    const { network, node, page, render, shows } = await open({ name: 'ann' })
    await shows({ members: ['ann'] })
    await render({ name: 'bob' })
    await shows({ members: ['bob'] })
    await page.evaluate('unmount()')
    await expect.poll(() => node.presence('lobby')).toEqual([])
    await expect.poll(() => network.sockets.map(({ destroyed }) => destroyed)).toEqual([true])
  })

  it.for(BOTH)("follow a job's state, progress and result (%s)", async (hooks) => {
    const { node, render, shows } = await open({ hooks })
    await node.declareQueue('exports')
    const { id } = await node.submit('exports', 7)
    await render({ job: id })
    await shows({ job: { state: 'waiting' } })
    const finish = Promise.withResolvers<void>()
    node.consume('exports', async (message) => {
      message.reportProgress('half')
      await finish.promise
      return `${message.payload} rows`
    })
    await shows({ job: { state: 'running', progress: 'half' } })
    finish.resolve()
    await shows({ job: { state: 'completed', result: '7 rows' } })
  })

  it.for(BOTH)(
    "show a run's output once, after a retry and after being hidden (%s)",
    async (hooks) => {
      const { node, render, shows } = await open({ hooks })
      const seen = Promise.withResolvers<void>()
      node.workflow('review', async (run) => {
        await run.step('greet', ({ output }) => output.write('hello'))
        await run.step('reply', async ({ attempt, output }) => {
          await Promise.all([output.write(`try ${attempt}`), seen.promise])
          if (attempt === 1) throw new Error('broken')
        })
        return run.waitFor('verdict')
      })
      const run = await node.workflows.start('review', null)
      await render({ run: run.id })
      await shows({ output: ['hello', 'try 1', null] })
      seen.resolve()
      await shows({ output: ['hello', 'try 2', null] })
      await render({ run: run.id, hidden: 'component' })
      await run.signal('verdict', 'fine')
      await render({ run: run.id })
      await shows({ output: ['hello', 'try 2', 'completed'] })
    },
  )

  it.for(BOTH)('follow a run and its output over HTTP, without a WebSocket (%s)', async (hooks) => {
    const http = { url: '/routes', transport: 'http', hooks } as Props
    const { network, node, render, shows } = await open(http)
    node.workflow('review', async (run) => {
      await run.step('greet', ({ output }) => output.write('hello'))
      return run.waitFor('verdict')
    })
    const run = await node.workflows.start('review', null, { id: 'shared' })
    await render({ ...http, run: run.id })
    await shows({ state: 'connected', run: { state: 'suspended' }, output: ['hello', null] })
    await run.signal('verdict', 'fine')
    await shows({ run: { state: 'completed', result: 'fine' }, output: ['hello', 'completed'] })
    // The full hooks fail to watch the lobby, and the lite ones are given a subscription.
    if (hooks === 'lite') await render({ ...http, order: 'a' })
    await shows({ errors: [expect.stringContaining('need a WebSocket')] })
    expect(network.sockets).toEqual([])
  })

  it.for([
    { hooks: 'full' },
    { url: '/routes', transport: 'http', hooks: 'lite' },
    { url: '/routes', transport: 'http', hooks: 'lite', user: 'ada' },
  ] as Props[])(
    'follow an id before its run exists, and go on to each later run (%j)',
    async (props) => {
      const { node, render, shows } = await open(props)
      await node.workflow('review', async (run) => {
        const verdict = await run.waitFor('verdict')
        await run.step('say', ({ output }) => output.write(verdict))
        return verdict === 'unsure' ? run.waitFor('verdict', { step: 'again' }) : verdict
      }).ready
      const send = (value: string) =>
        node.workflows.startOrSignal('review', null, {
          id: 'shared',
          user: props.user,
          signal: 'verdict',
          value,
        })
      await render({ ...props, run: 'shared' })
      await shows({ run: { state: 'unknown' } })
      for (const result of ['fine', 'poor']) {
        await send(result)
        await shows({ run: { result }, output: [result, 'completed'], errors: [] })
      }
      await send('unsure')
      await shows({ run: { state: 'suspended' }, output: ['unsure', null] })
    },
  )

  it.for(BOTH)("follow a workflow's run while it waits and until it ends (%s)", async (hooks) => {
    const { node, render, shows } = await open({ hooks })
    node.workflow('review', (run) => run.waitFor('verdict'))
    const run = await node.workflows.start('review', null)
    await render({ run: run.id })
    await shows({ run: { state: 'suspended' } })
    await run.signal('verdict', 'fine')
    await shows({ run: { state: 'completed', result: 'fine' } })
  })
})
