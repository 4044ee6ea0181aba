/** Runs the packed package in the tools that the checkout has installed. */
import { cpSync, globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { root } from '../../../scripts/bootstrap.mjs'
import { createNode } from '../../../src/index.ts'
import {
  Application,
  guideFiles,
  IMPORTS,
  PRINTS_SHOP,
  REQUIRES,
  SHOP,
  SHOP_RESULT,
} from './programs.ts'

const installed = (file: string) => path.join(root, 'node_modules', file)

const VITE_MODULE = `
import { createNode, hotNode } from 'mpreg'

export const node = await hotNode('shop', () => createNode({ logLevel: 'ERROR' }))
await node.declareQueue('orders')
node.consume('orders', ({ payload }) => 'first ' + payload)
`
const VITE_SERVER = `
import { readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'vite'

const vite = await createServer({ server: { middlewareMode: true, ws: false }, logLevel: 'error' })
const load = async () => (await vite.ssrLoadModule('/shop.js')).node
const order = async (node) => (await node.submit('orders', 'fig')).result()
const before = await load()
console.log(await order(before))
const edited = readFileSync('shop.js', 'utf8').replace('first', 'second')
let after = before
// The file is written again, because the watcher may not have been ready.
while (after === before) {
  writeFileSync('shop.js', edited)
  await new Promise((resolve) => setTimeout(resolve, 300))
  after = await load()
}
console.log(await order(after), after.instanceId === before.instanceId)
await after.stop()
await vite.close()
`

/** The decorators are called as functions, so that the application needs no compiler. */
const NESTJS = `
async function main() {
  class Prices {
    price(item) {
      return item.length * 25
    }
  }
  nest.MpregFunction('price')(Prices.prototype, 'price', Object.getOwnPropertyDescriptor(Prices.prototype, 'price'))
  const node = await mpreg.createNode({ logLevel: 'ERROR' })
  class Shop {}
  common.Module({ imports: [nest.MpregModule.forRoot({ node })], providers: [Prices] })(Shop)
  const app = await core.NestFactory.createApplicationContext(Shop, { logger: ['error'] })
  console.log(await node.call('price', 'fig'))
  await app.close()
  console.log(node.state)
}
main()
`
const NESTJS_MODULES = Object.entries({
  common: '@nestjs/common',
  core: '@nestjs/core',
  mpreg: 'mpreg',
  nest: 'mpreg/nestjs',
})

const FASTIFY = `
import { connect } from 'node:http2'
import { text } from 'node:stream/consumers'
import { fastify } from 'fastify'
import { fastifyMpreg } from 'mpreg/fastify'

const app = fastify({ http2: true })
await app.register(fastifyMpreg, { settings: { logLevel: 'ERROR' } })
app.mpreg.register('price', (item) => item.length * 25)
app.get('/prices/:item', ({ params }) => app.mpreg.call('price', params.item))
const session = connect(await app.listen({ port: 0, host: '127.0.0.1' }))
console.log(await text(session.request({ ':path': '/prices/fig' })))
session.close()
await app.close()
`

const ON_DEMAND = `${IMPORTS}import { once } from 'node:events'
import { createServer } from 'node:http'

const collector = createServer((request, response) => request.resume().on('end', () => response.end()))
await once(collector.listen(0, '127.0.0.1'), 'listening')
const exported = once(collector, 'request')
const node = await mpreg.createNode({ logLevel: 'ERROR', otlpEndpoint: 'http://127.0.0.1:' + collector.address().port })
node.register('price', (item) => item.length * 25)
await node.start()
await node.call('price', 'fig')
const { openapi } = await (await fetch(node.monitoringUrl + '/openapi.json')).json()
console.log(openapi, (await exported)[0].url)
await node.stop()
collector.close()
`

/** Sends a large message from a node, which is allowed, and one from a client, which is not. */
const LIMITS = `${IMPORTS}
const near = await mpreg.createNode({ logLevel: 'ERROR', clientMessageBytesMax: 100_000 })
near.register('length', (text) => text.length)
await near.start()
const far = await mpreg.createNode({ logLevel: 'ERROR', peers: [near.url] })
await far.start()
while (!(await far.call('length', 'x').catch(() => false))) await new Promise((resolve) => setTimeout(resolve, 100))
console.log(await far.call('length', 'x'.repeat(1_000_000)))
const socket = new WebSocket(near.url)
socket.onopen = () => socket.send('x'.repeat(101_000))
const { code, reason } = await new Promise((resolve) => (socket.onclose = resolve))
console.log(code, reason)
await Promise.all([far.stop(), near.stop()])
`

/** @param project Returns the folder of a project that has the package installed. */
export function describeCheckoutTools(project: () => string): void {
  const application = (name: string, files: Record<string, string>) =>
    new Application(project(), name, files)

  describe('in tools', () => {
    it('is one copy for an application that uses both import and require', async () => {
      const mixed = `import * as mpreg from 'mpreg'
import { createRequire } from 'node:module'
const client = createRequire(import.meta.url)('mpreg/client')`
      const { stderr, stdout } = await application('mixed', {
        'main.mjs': mixed + PRINTS_SHOP,
      }).run(['main.mjs'])
      expect([JSON.parse(stdout), stderr]).toEqual([SHOP_RESULT, ''])
    })

    it('runs with storage and dashboard from a single bundled file', async () => {
      const folder = mkdtempSync(path.join(tmpdir(), 'mpreg-bundle-'))
      onTestFinished(() => rmSync(folder, { recursive: true }))
      const elsewhere = new Application(folder, 'bundle', {})
      const file = path.join(elsewhere.folder, 'shop.mjs')
      const options = ['--platform', 'node', '--no-codeSplitting', '--file', file]
      const source = application('bundle', { 'main.mjs': IMPORTS + PRINTS_SHOP })
      await source.run([installed('rolldown/bin/cli.mjs'), 'main.mjs', ...options])
      expect(JSON.parse((await elsewhere.run([file])).stdout)).toEqual(SHOP_RESULT)
    })

    it('runs functions in worker threads', async () => {
      const { stdout } = await application('threads', {
        'twice.mjs': 'export const twice = (number) => number * 2',
        'main.cjs': `${REQUIRES}
mpreg.createNode({ logLevel: 'ERROR' }).then(async (node) => {
  node.register('twice', { module: __dirname + '/twice.mjs', export: 'twice' })
  await node.start()
  console.log(await node.call('twice', 21))
  await node.stop()
})`,
      }).run(['main.cjs'])
      expect(stdout).toBe('42\n')
    })

    it('exports spans and describes its HTTP API, with libraries that it loads on demand', async () => {
      const { stdout } = await application('on-demand', { 'main.mjs': ON_DEMAND }).run(['main.mjs'])
      expect(stdout).toBe('3.1.0 /v1/traces\n')
    })

    it('passes a test in Vitest', async () => {
      const test = `${IMPORTS}import { expect, test } from 'vitest'\n${SHOP}
test('shop', async () => expect(await shop()).toStrictEqual(${JSON.stringify(SHOP_RESULT)}), 120_000)`
      const { stdout } = await application('vitest', { 'shop.test.js': test }).run([
        installed('vitest/vitest.mjs'),
        'run',
      ])
      expect(stdout).toMatch(/Tests +1 passed/)
    })

    it("runs the new consumer on the same node after an edit in Vite's server", async () => {
      const files = { 'shop.js': VITE_MODULE, 'server.mjs': VITE_SERVER }
      const { stdout } = await application('vite', files).run(['server.mjs'])
      expect(stdout).toBe('first fig\nsecond fig true\n')
    })

    it.for([
      ['mjs', ([name, from]: string[]) => `import * as ${name} from '${from}'\n`],
      ['cjs', ([name, from]: string[]) => `const ${name} = require('${from}')\n`],
    ] as const)('runs in NestJS from a file that ends in .%s', async ([extension, loading]) => {
      const file = `main.${extension}`
      const source = NESTJS_MODULES.map(loading).join('') + NESTJS
      const { stdout } = await application('nestjs', { [file]: source }).run([file])
      expect(stdout).toBe('75\nstopped\n')
    })

    it('runs in Fastify with HTTP/2', async () => {
      const { stdout } = await application('fastify', { 'main.mjs': FASTIFY }).run(['main.mjs'])
      expect(stdout).toBe('75\n')
    })

    it("submits one job and publishes from the guide's serverless function, which then ends", async () => {
      const node = await createNode({ logLevel: 'ERROR' })
      onTestFinished(() => node.stop())
      await node.start()
      await node.declareQueue('orders')
      const placed: unknown[] = []
      const handled: unknown[] = []
      node.subscribe('orders.placed', ({ payload }) => void placed.push(payload))
      const { stdout } = await application('serverless', {
        ...guideFiles('order.mjs'),
        'main.mjs': `import { handler } from './order.mjs'
for (const attempt of [1, 2]) console.log((await handler({ id: 'order-1', item: 'fig' })).job)`,
      }).run(['main.mjs'], { MPREG_URL: node.url })
      expect(stdout).toBe('order-1\norder-1\n')
      expect(placed).toEqual(['fig', 'fig'])
      node.consume('orders', ({ payload }) => void handled.push(payload))
      await (await node.submit('orders', 'last')).result()
      expect(handled).toEqual(['fig', 'last'])
    })

    it('works and keeps its limits with a version of ws that has other private members', async () => {
      const app = application('other-ws', { 'main.mjs': LIMITS })
      const copy = (name: string) => path.join(app.folder, 'node_modules', name)
      cpSync(path.join(project(), 'node_modules', 'mpreg'), copy('mpreg'), { recursive: true })
      cpSync(installed('ws'), copy('ws'), { recursive: true })
      for (const file of globSync(path.join(copy('ws'), 'lib', '*.js')))
        writeFileSync(
          file,
          readFileSync(file, 'utf8').replace(/\b_(receiver|maxPayload)\b/g, '$&2'),
        )
      expect((await app.run(['main.mjs'])).stdout).toBe(
        '1000000\n1009 Message too large: over 100000 bytes\n',
      )
    })
  })
}
