/** Runs `useRuns` in Chromium, in Strict Mode. */
import { createServer } from 'node:http'
import type { Socket } from 'node:net'
import { getRequestListener } from '@hono/node-server'
import { rolldown } from 'rolldown'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { type AttachOptions, createHandler } from '../../../src/index.ts'
import { authenticate, tokenOf } from '../../cluster/users/users-world.ts'
import { createQuietNode, listen, OWN_GLOBALS } from '../../node/web/web-world.ts'
import { skipBrowser, startChromium } from '../../support/chromium.ts'
import type { Props } from './runs-page.ts'

const HTML = '<div id="root"></div><script src="/app.js"></script>'
const canFollow: AttachOptions['canFollow'] = (user, { id }) => id.startsWith(user.id)
const tags = { tenant: 'acme' }

describe.skipIf(skipBrowser)('the list of runs in a browser', () => {
  let browser: Awaited<ReturnType<typeof startChromium>>
  let script: string
  beforeAll(async () => {
    const bundle = await rolldown({
      input: `${import.meta.dirname}/runs-page.ts`,
      transform: { define: { 'process.env.NODE_ENV': '"development"' } },
    })
    script = (await bundle.generate({ format: 'iife' })).output[0].code
    browser = await startChromium()
  })
  afterAll(() => browser.close())

  async function open(transport: Props['transport']) {
    const node = await createQuietNode()
    node.workflow('talk', (run) => run.waitFor('end'))
    const routes = getRequestListener(createHandler(node, { authenticate, canFollow }), OWN_GLOBALS)
    const server = createServer((request, response) => {
      if (request.url?.startsWith('/mpreg/')) return routes(request, response)
      if (request.url === '/app.js') return response.end(script)
      return response.writeHead(200, { 'content-type': 'text/html; charset=utf-8' }).end(HTML)
    })
    const network = { isUp: true, sockets: [] as Socket[] }
    server.on('connection', (socket) =>
      network.isUp ? network.sockets.push(socket) : socket.destroy(),
    )
    if (transport === 'websocket') node.attach(server, { authenticate, canFollow })
    await node.start()
    const host = await listen(server)
    const page = await browser.newPage()
    const complaints: string[] = []
    page.on('pageerror', (error) => complaints.push(error.message))
    onTestFinished(async () => {
      await page.close()
      expect(complaints).toEqual([])
    })
    await page.goto(`http://${host}/`)
    return { network, node, page }
  }

  it.for([
    ['full', 'websocket'],
    ['full', 'http'],
    ['lite', 'websocket'],
    ['lite', 'http'],
  ] as const)('follows runs, an outage and a new login (%s, %s)', async ([kind, transport]) => {
    const { network, node, page } = await open(transport)
    const start = (id: string) => node.workflows.start('talk', null, { id, tags })
    const shows = (expected: object) =>
      expect
        .poll(async () => JSON.parse((await page.textContent('pre')) ?? ''))
        .toMatchObject(expected)
    function render(id: string, options: Props['options'], list = ['workflow.talk']) {
      const props: Props = { kind, transport, options, authToken: tokenOf({ id, list }) }
      return page.evaluate(`show(${JSON.stringify(props)})`)
    }
    await render('ada', { tags, open: true })
    await shows({ rows: [], error: null })
    await node.workflows.start('talk', null, { id: 'ada-untagged' })
    const [ofAda, ofBob] = [await start('ada-1'), await start('bob-1')]
    await shows({ rows: ['ada-1 suspended'] })
    await ofAda.signal('end', 'done')
    await shows({ rows: [] })

    network.isUp = false
    for (const socket of network.sockets) socket.destroy()
    await shows({ state: 'disconnected', rows: [] })
    await node.workflows.startOrSignal('talk', null, {
      id: 'ada-1',
      tags,
      signal: 'more',
      value: 1,
    })
    network.isUp = true
    await shows({ rows: ['ada-1 suspended'], error: null })

    await render('bob', {})
    await shows({ rows: ['bob-1 suspended'] })
    await ofBob.signal('end', 'done')
    await shows({ rows: ['bob-1 completed'] })
    await render('bob', {}, [])
    await shows({ rows: null, error: expect.stringContaining('under "list"') })
  })
})
