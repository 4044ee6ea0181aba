/**
 * Runs the packed package in the tools that the checkout does not install. The first run downloads
 * them.
 */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { beforeAll, expect, it, onTestFinished } from 'vitest'
import { connect } from '../../../src/client-node.ts'
import { freePorts } from '../../../src/tools/testing/free-ports.ts'
import { commonJsProject } from '../commonjs-types.ts'
import { installPackage, installTools } from './installed-tools.ts'
import { Application, IMPORTS, PRINTS_SHOP, REQUIRES, SHOP, SHOP_RESULT } from './programs.ts'

let project: string
beforeAll(() => {
  project = installTools()
  installPackage(project)
}, 600_000)

const tool = (file: string) => path.join(project, 'node_modules', file)

function temporaryFolder(): string {
  const folder = mkdtempSync(path.join(tmpdir(), 'mpreg-tools-'))
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }))
  return folder
}

it.for(['commonjs', 'module'])('runs in tsx in a project of the type %s', async (type) => {
  const files = { 'package.json': JSON.stringify({ type }), 'main.ts': IMPORTS + PRINTS_SHOP }
  const app = new Application(project, 'tsx', files)
  const { stderr, stdout } = await app.run([tool('tsx/dist/cli.mjs'), 'main.ts'])
  expect([JSON.parse(stdout), stderr]).toEqual([SHOP_RESULT, ''])
})

it.for(['commonjs', 'node16', 'nodenext'])(
  'has types for TypeScript 5 in a CommonJS project with module %s',
  async (module) => {
    const app = new Application(project, `types-${module}`, commonJsProject(module))
    const { stdout } = await app.run([tool('typescript/bin/tsc'), '--project', '.'])
    expect(stdout).toBe('')
  },
)

it('passes tests in Jest with its default configuration, in real and in virtual time', async () => {
  const test = `${REQUIRES}${SHOP}
test('shop', async () => expect(await shop()).toStrictEqual(${JSON.stringify(SHOP_RESULT)}), 120_000)
test('fabric', async () => {
  const fabric = await require('mpreg/testing').createTestFabric({ nodes: 2, seed: 1 })
  await expect(fabric.call(0, 'unknown')).rejects.toBeInstanceOf(mpreg.RpcError)
  await fabric.close()
}, 120_000)`
  const app = new Application(project, 'jest', { 'shop.test.js': test })
  const { stderr } = await app.run([tool('jest/bin/jest.js')])
  expect(stderr).toMatch(/Tests: +2 passed/)
  expect(stderr).not.toMatch(/did not exit/)
})

it('runs from a single file that esbuild has bundled as the guide says', async () => {
  const elsewhere = new Application(temporaryFolder(), 'bundle', {})
  const file = path.join(elsewhere.folder, 'shop.mjs')
  const banner =
    "import { createRequire } from 'node:module'; const require = createRequire(import.meta.url)"
  const options = ['--bundle', '--platform=node', '--format=esm', `--banner:js=${banner}`]
  const source = new Application(project, 'esbuild', { 'main.mjs': IMPORTS + PRINTS_SHOP })
  // This is the esbuild that tsx depends on.
  await source.run(['main.mjs', ...options, `--outfile=${file}`], {}, tool('.bin/esbuild'))
  expect(JSON.parse((await elsewhere.run([file])).stdout)).toEqual(SHOP_RESULT)
})

it.for([
  ['fork', 1],
  ['cluster', 2],
] as const)('finishes a running call when PM2 stops it in %s mode', async ([mode, instances]) => {
  const [port] = await freePorts(1)
  const source = `${IMPORTS}import { createServer } from 'node:http'
import { once } from 'node:events'
const node = await mpreg.createNode({ logLevel: 'ERROR', drainSeconds: 30, anonymousAccess: 'web' })
node.register('pid', () => process.pid)
const interrupted = once(process, 'SIGINT')
node.register('slow', () => interrupted.then(() => new Promise((resolve) => setTimeout(resolve, 2000, 'done'))))
await node.start()
node.attach(createServer().listen(${port}, '127.0.0.1', () => process.send('ready')), { path: '/live' })
node.stopOnSignals()`
  const timeouts = { kill_timeout: 20_000, listen_timeout: 60_000, wait_ready: true }
  const apps = [{ name: 'shop', script: 'shop.mjs', exec_mode: mode, instances, ...timeouts }]
  const app = new Application(project, 'pm2', {
    'shop.mjs': source,
    'ecosystem.config.cjs': `module.exports = ${JSON.stringify({ apps })}`,
  })
  // PM2's own folder gives the test a daemon of its own, which asks no server for updates.
  const env = {
    PM2_HOME: temporaryFolder(),
    PM2_DISCRETE_MODE: 'true',
    PM2_DISABLE_VERSION_CHECK: 'true',
  }
  const pm2 = (...args: string[]) => app.run([tool('pm2/bin/pm2'), ...args], env)
  onTestFinished(async () => void (await pm2('kill')))
  await pm2('start', 'ecosystem.config.cjs')
  const url = `ws://127.0.0.1:${port}/live`
  const pids = new Set<unknown>()
  await expect
    .poll(async () => {
      await using client = await connect(url)
      return pids.add(await client.call('pid')).size
    })
    .toBe(instances)
  await using client = await connect({ url, reconnect: false })
  const slow = client.call('slow')
  await client.call('pid')
  expect((await Promise.all([slow, pm2('stop', 'shop')]))[0]).toBe('done')
  expect(readFileSync(path.join(env.PM2_HOME, 'pm2.log'), 'utf8')).not.toContain('SIGKILL')
})
