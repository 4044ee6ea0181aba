import { execFile, spawnSync } from 'node:child_process'
import {
  existsSync,
  globSync,
  mkdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import path from 'node:path'
import { promisify } from 'node:util'
import { rolldown } from 'rolldown'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { root } from '../../scripts/bootstrap.mjs'
import { startProvider } from '../integrations/ai/mock-provider.ts'
import { visit } from '../observe/dashboard/visitor.ts'
import { skipBrowser, startChromium } from '../support/chromium.ts'
import { PAGES, samplesOf } from '../support/guide-samples.ts'
import { connectAgent } from '../support/mcp-client.ts'
import { startProgram } from '../support/run-mpreg.ts'
import { isWholeRun } from '../support/sampled.ts'
import { commonJsProject } from './commonjs-types.ts'
import { describeFirstJob } from './first-job.ts'
import { type PackedProject, packCheckout } from './packed.ts'
import { describeRuntimes } from './runtimes/runtime-checks.ts'
import { describeCheckoutTools } from './tools/checkout-tools.ts'
import { Application } from './tools/programs.ts'

const run = promisify(execFile)
const { version } = JSON.parse(readFileSync(path.join(root, 'package.json'), 'utf8')) as {
  version: string
}

const program = `
import { createNode } from 'mpreg'
import { connect } from 'mpreg/client'
import { createTestFabric } from 'mpreg/testing'

interface Functions {
  add(a: number, b: number): number
}

const node = await createNode({ port: 0, logLevel: 'ERROR' })
node.register('add', (a: number, b: number) => a + b)
await node.start()
const client = await connect<Functions>(node.url)
const sum: number = await client.call('add', 40, 2)
await client.close()
await node.stop()
console.log(sum, typeof createTestFabric)
`

/** Simulates a Node.js that is too old. That is enough because our code checks only the version. */
const OLD_NODE = `--import=data:text/javascript,${encodeURIComponent(`
Object.defineProperty(process, 'version', { value: 'v20.20.2' })
Object.defineProperty(process, 'versions', { value: { ...process.versions, node: '20.20.2' } })
`)}`

/** Hides the peer dependencies, which Yarn does not install. */
const WITHOUT_PEERS = `--import=data:text/javascript,${encodeURIComponent(`
const isPeer = (name) => /^(@opentelemetry|@nestjs|ai$|react$)/.test(name)
process.getBuiltinModule('node:module').registerHooks({
  resolve: (name, context, next) => next(isPeer(name) ? 'not-installed' : name, context),
})
`)}`

const REFUSED = {
  code: 1,
  stdout: '',
  stderr: expect.stringMatching(
    /^mpreg: needs Node.js 26 or later, but this is v.*: install it from nodejs.org\n$/,
  ),
}

/** A real old Node.js, if this machine has one. */
const oldNode = (process.env.PATH ?? '')
  .split(path.delimiter)
  .map((folder) => path.join(folder, 'node'))
  .find(
    (file) =>
      existsSync(file) &&
      /^v(?:18|20)\./.test(spawnSync(file, ['--version'], { encoding: 'utf8' }).stdout),
  )

/**
 * A script that checks the exports shared by several entry points, an error that one entry point
 * throws and another one exports, and the dashboard that a node serves.
 */
const entries = `
import * as main from 'mpreg'
import * as client from 'mpreg/client'
import * as ledger from 'mpreg/ledger'
import * as postgres from 'mpreg/postgres'
import * as testing from 'mpreg/testing'
import * as transport from 'mpreg/transport'

const copies = new Map()
for (const entry of [main, client, ledger, { ...postgres, connect: main.connect }, testing, transport]) {
  for (const [name, value] of Object.entries(entry)) copies.set(name, (copies.get(name) ?? new Set()).add(value))
}
const several = [...copies].filter(([, values]) => values.size > 1).map(([name]) => name)
// The bundler gives what files share names of one or two letters.
const internal = [...copies.keys()].filter((name) => name.length <= 2)
const fabric = await testing.createTestFabric({ nodes: 1, seed: 1 })
const error = await fabric.call(0, 'unknown').catch((error) => error)
// A thread has the file open, and finds its code in the package.
const held = await ledger.openLedger('packed.sqlite', ledger.createChain())
await held.append('oak', [])
await held.close()
console.log([...several, ...internal], error instanceof main.RpcError, error instanceof client.MpregError, held.chain.height)
await fabric.close()

const node = await main.createNode({ port: 0, logLevel: 'ERROR' })
await node.start()
const page = await (await fetch(node.monitoringUrl + '/ui/')).text()
const [script] = /\\/ui\\/assets\\/[\\w-]+\\.js/.exec(page) ?? []
console.log((await fetch(node.monitoringUrl + script)).headers.get('content-type'))
await node.stop()
`

/** A script that serves the dashboard under a path of its own web server. */
const dashboard = `
import { createServer } from 'node:http'
import { createNode } from 'mpreg'

const node = await createNode({ port: 0, monitoringPort: 0, monitoringToken: 'of-admins', logLevel: 'ERROR' })
const server = createServer()
node.attach(server, { dashboard: '/ops/admin' })
await node.start()
server.listen(0, '127.0.0.1', () => console.log('http://127.0.0.1:' + server.address().port))
`

/** A script that asks twice. The model refuses the first question for good. */
const chat = `
import { once } from 'node:events'
import { createServer } from 'node:http'
import { createOpenAI } from '@ai-sdk/openai'
import { Chat } from '@ai-sdk/react'
import { connect, createNode } from 'mpreg'
import { serveChat } from 'mpreg/ai'
import { openChat } from 'mpreg/ai/client'

let stored
const node = await createNode({ port: 0, monitoringEnabled: false, logLevel: 'CRITICAL' })
const model = createOpenAI({ baseURL: process.argv[2], apiKey: 'mock' }).chat('gpt-5')
serveChat(node, { store: { load: () => stored, save: (_, chat) => (stored = chat) }, answer: { model } })
const server = createServer()
node.attach(server, { authenticate: () => ({ id: 'ada', call: ['chat.*'], jobs: ['workflow.chat'] }) })
await node.start()
await once(server.listen(0, '127.0.0.1'), 'listening')
const client = await connect({ url: 'ws://127.0.0.1:' + server.address().port + '/mpreg', authToken: 'ada' })
const page = new Chat(await openChat(client, 'first'))
await page.sendMessage({ text: 'Hello?' })
const { status } = page
await page.regenerate()
console.log(status, page.lastMessage.parts.at(-1).text)
await client.close()
await node.stop()
server.close()
`

/** A script that prints what a running node with default settings has loaded. */
const loading = `
import { registerHooks } from 'node:module'

const files = new Set()
registerHooks({ load: (url, context, next) => (url.startsWith('file:') && files.add(url), next(url, context)) })
const { createNode } = await import('mpreg')
const node = await createNode({ port: 0, logLevel: 'ERROR' })
await node.start()
console.log(JSON.stringify({ files: [...files], builtIn: process.moduleLoadList }))
await node.stop()
`

describe('the packed package', () => {
  let project: PackedProject
  beforeAll(() => {
    project = packCheckout()
    writeFileSync(path.join(project.folder, 'program.ts'), program)
  })
  afterAll(() => project?.remove())

  const node = (args: readonly string[], env = {}) =>
    run(process.execPath, args, { cwd: project.folder, env: { ...process.env, ...env } })
  const command = path.join('node_modules', 'mpreg', 'bin', 'mpreg')

  it('has a command', async () => {
    expect((await node([command, '--version'])).stdout).toBe(`mpreg, version ${version}\n`)
  })

  it('sets up a Node.js project whose test passes, and whose runs survive a restart', async () => {
    const app = new Application(project.folder, 'init', {})
    const mpreg = (...args: string[]) => app.run([path.join(project.folder, command), ...args])
    await mpreg('init')
    const tested = await app.run(['--test', '--test-reporter=tap', 'workflows/report.test.mjs'])
    expect(tested.stdout).toMatch(/^# pass 1$/m)
    await expect(app.run(['workflows/worker.mjs'])).rejects.toThrow('Set DATABASE_URL')
    const worker = () => app.start(['workflows/worker.mjs', '--dev'], /development is on/)
    {
      await using _killed = await worker()
      await mpreg('workflow', 'start', 'report', '{"pages":3}', '--id', 'first')
    }
    await using _restarted = await worker()
    await expect
      .poll(async () => (await mpreg('workflow', 'show', 'report', 'first')).stdout, {
        timeout: 60_000,
      })
      .toContain('The report has 600 words.')
    app.write({ '.env': 'DATABASE_URL=postgres://127.0.0.1:1/app' })
    await using _app = await app.start(
      ['workflows/worker.mjs'],
      /waits for its database.*127.0.0.1:1\/app/,
    )
    app.write({
      '.env': `\ufeffEMPTY= \nDATABASE_URL=postgres://127.0.0.1:1/\${UNSET:-live}`,
    })
    await using _live = await app.start(
      ['workflows/worker.mjs'],
      /waits for its database.*127.0.0.1:1\/live/,
    )
  })

  it('serves its manual to a coding agent, with the SDK that it contains', async () => {
    const agent = await connectAgent(
      [],
      { NODE_OPTIONS: WITHOUT_PEERS },
      path.join(project.folder, command),
    )
    try {
      const { text } = await agent.call('search_manual', { query: 'dead letters' })
      expect(text).toContain('(docs/build/queues.md)')
      expect((await agent.call('problems')).advice).toContain('No node could be asked')
    } finally {
      await agent.client.close()
    }
    // The project can reach the development dependencies, which a real installation cannot.
    const dist = path.join(project.folder, 'node_modules', 'mpreg', 'dist')
    const importers = globSync('**/*.cjs', { cwd: dist }).filter((name) =>
      /(?:require|import)\("(?:@modelcontextprotocol|zod|ajv)/.test(
        readFileSync(path.join(dist, name), 'utf8'),
      ),
    )
    expect(importers).toEqual([])
  })

  it.skipIf(skipBrowser)('serves the files that its dashboard loads on demand', async () => {
    const file = path.join(project.folder, 'dashboard.js')
    writeFileSync(file, dashboard)
    const server = startProgram(file)
    onTestFinished(() => void server.process.kill())
    const [origin] = await server.printed(/http:\S+/)
    const browser = await startChromium()
    onTestFinished(() => browser.close())
    const { complaints, page } = await visit(browser, `${origin}/ops/admin/ui/`)
    await page.getByLabel('Token').fill('of-admins')
    await page.getByRole('button', { name: 'Open' }).click()
    await page.getByRole('link', { name: 'Functions' }).first().click()
    await page.getByRole('heading', { level: 1, name: 'Functions' }).waitFor()
    expect(complaints).toEqual([])
  })

  it('starts a server from its code cache, and replaces a cache that is damaged', async () => {
    const cache = path.join(project.folder, 'compile-cache')
    const app = new Application(project.folder, 'server', {})
    async function start() {
      const args = [path.join(project.folder, command), 'server', 'start']
      await using _ = await app.start(args, /MPREG_URL=/, { NODE_COMPILE_CACHE: cache }, 'SIGTERM')
    }
    const files = () => globSync(path.join(cache, '*', 'mpreg-*'))
    const written = () => files().map((file) => statSync(file).mtimeMs)
    await start()
    const first = written()
    expect(first.length).toBeGreaterThan(0)
    await start()
    expect(written()).toEqual(first)
    for (const file of files()) writeFileSync(file, readFileSync(file).subarray(0, 100))
    await start()
    expect(files().filter((file) => statSync(file).size === 100)).toEqual([])
  })

  it('runs applications that import it, with one copy of each class across entry points, and includes the dashboard', async () => {
    writeFileSync(path.join(project.folder, 'entries.mjs'), entries)
    expect((await node(['entries.mjs'])).stdout).toBe(
      '[] true true 1\ntext/javascript; charset=utf-8\n',
    )
  })

  it('answers a chat with the AI SDK of the application, and has a transport without Node.js', async () => {
    const { url } = (await startProvider())('chat', [
      { status: 401 },
      { blocks: [{ text: 'Hi.' }] },
    ])
    writeFileSync(path.join(project.folder, 'chat.mjs'), chat)
    expect((await node(['chat.mjs', url])).stdout).toBe('error Hi.\n')
    const input = path.join(project.folder, 'node_modules/mpreg/dist/ai-client.js')
    await using bundle = await rolldown({ input, platform: 'browser' })
    const [{ code, imports }] = (await bundle.generate({ minify: true })).output
    expect(imports).toEqual([])
    expect(code.length).toBeLessThan(10_000)
  })

  it('starts a node from few files, and does not load what it does not use', async () => {
    writeFileSync(path.join(project.folder, 'loading.mjs'), loading)
    const { builtIn, files } = JSON.parse((await node(['loading.mjs'])).stdout)
    expect(files.length).toBeLessThan(100)
    expect([...files, ...builtIn].filter((name) => /fastify|undici|parse_args/.test(name))).toEqual(
      [],
    )
  })

  describeFirstJob(() => project.folder)
  describeCheckoutTools(() => project.folder)
  if (isWholeRun) describeRuntimes(() => project.folder)

  it('gives browsers the same workflow engine as Node.js', () => {
    const dist = path.join(project.folder, 'node_modules', 'mpreg', 'dist')
    for (const pattern of ['{client,lite,parts/*}.js', 'parts/*.cjs']) {
      const files = globSync(pattern, { cwd: dist })
      const code = files.map((file) => readFileSync(path.join(dist, file), 'utf8')).join()
      expect(code.includes('has lost a race, so it leaves its signal'), pattern).toBe(true)
    }
  })

  it('includes the help text of each setting for editors', () => {
    const types = readFileSync(
      path.join(project.folder, 'node_modules/mpreg/dist/core/settings/schema.d.ts'),
      'utf8',
    )
    expect(types).toMatch(/\/\*\* Enable queues on this node\..* \*\/\n +enableDefaultQueue: /)
  })

  it('is not needed by applications in the checkout, which import the sources', async () => {
    // Links to the same sources at the path that the compile cache already knows.
    rmSync(path.join(project.checkout, 'src'), { recursive: true })
    symlinkSync(path.join(root, 'src'), path.join(project.checkout, 'src'), 'junction')
    writeFileSync(path.join(project.checkout, 'program.ts'), program)
    expect((await run(process.execPath, ['program.ts'], { cwd: project.checkout })).stdout).toBe(
      '42 function\n',
    )
    expect(readFileSync(path.join(project.checkout, 'dist', 'index.js'), 'utf8')).toContain(
      'src/index.ts',
    )
  })

  it.for([
    ['nodenext', 'nodenext'],
    ['esnext', 'bundler'],
  ])(
    'has types for applications with module %s and moduleResolution %s',
    async ([module, moduleResolution]) => {
      const tsc = path.join(root, 'node_modules', 'typescript', 'bin', 'tsc')
      const types = ['--types', 'node', '--typeRoots', path.join(root, 'node_modules', '@types')]
      const options = [
        '--ignoreConfig',
        '--noEmit',
        '--strict',
        '--target',
        'es2024',
        '--skipLibCheck',
        '--module',
        module,
        '--moduleResolution',
        moduleResolution,
      ]
      const { stdout } = await node([tsc, ...options, ...types, 'program.ts'] as string[]).catch(
        (error: { stdout: string }) => error,
      )
      expect(stdout).toBe('')
    },
  )

  it('has types for a contract without strict, which is how Next.js sets up a project', async () => {
    writeFileSync(
      path.join(project.folder, 'loose.mts'),
      `import { createNode, defineContract } from 'mpreg'
      import { z } from ${JSON.stringify(path.join(root, 'node_modules', 'zod', 'index.js'))}
      const functions = { start: { params: [z.object({ pages: z.number() })] } } as const
      const node = await createNode({}, { contract: defineContract({ functions }) })
      node.register('start', (_call, { pages }) => pages.toFixed(0), { withCall: true })
      // @ts-expect-error
      await node.call('start', { pages: 'one' })`,
    )
    const tsc = path.join(root, 'node_modules', 'typescript', 'bin', 'tsc')
    const options = ['--ignoreConfig', '--noEmit', '--skipLibCheck', '--strict', 'false']
    const { stdout } = await node([tsc, ...options, '--module', 'nodenext', 'loose.mts'])
    expect(stdout).toBe('')
  })

  it.for(['commonjs', 'node16', 'nodenext'])(
    'has types for a CommonJS project with module %s',
    async (module) => {
      const folder = path.join(project.folder, `commonjs-${module}`)
      mkdirSync(folder)
      for (const [name, text] of Object.entries(commonJsProject(module)))
        writeFileSync(path.join(folder, name), text)
      const tsc = path.join(root, 'node_modules', 'typescript', 'bin', 'tsc')
      const { stdout } = await node([tsc, '--project', folder]).catch(
        (error: { stdout: string }) => error,
      )
      expect(stdout).toBe('')
    },
  )

  it('has types for the samples of all guides', async () => {
    for (const page of PAGES) {
      const folder = path.join(project.folder, 'pages', page)
      mkdirSync(folder, { recursive: true })
      for (const { file, saved = file, source } of samplesOf(page))
        writeFileSync(path.join(folder, saved), source)
    }
    const config = {
      extends: path.join(root, 'tsconfig.json'),
      compilerOptions: { typeRoots: [path.join(root, 'node_modules', '@types')] },
      include: ['pages'],
    }
    writeFileSync(path.join(project.folder, 'tsconfig.json'), JSON.stringify(config))
    const tsc = path.join(root, 'node_modules', 'typescript', 'bin', 'tsc')
    const { stdout } = await node([tsc, '--project', '.']).catch(
      (error: { stdout: string }) => error,
    )
    expect(stdout).toBe('')
  })

  it('declares no script that npm would warn about, and leaves the checkout unchanged', () => {
    const manifestIn = (folder: string) => readFileSync(path.join(folder, 'package.json'), 'utf8')
    const { scripts } = JSON.parse(manifestIn(path.join(project.folder, 'node_modules', 'mpreg')))
    expect(Object.keys(scripts).filter((name) => /^prepare$|install$/.test(name))).toEqual([])
    expect(manifestIn(project.checkout)).toBe(manifestIn(root))
  })

  it('exits with a one-sentence error on a Node.js that is too old', async () => {
    const old = { NODE_OPTIONS: OLD_NODE }
    await expect(node([command, 'server', 'start'], old)).rejects.toMatchObject(REFUSED)
    await expect(node(['program.ts'], old)).rejects.toMatchObject(REFUSED)
  })

  it.skipIf(oldNode === undefined)(
    'does the same on a real old Node.js, without first failing on a missing feature',
    async () => {
      writeFileSync(
        path.join(project.folder, 'imports.mjs'),
        "import 'mpreg'\nimport 'mpreg/client'\nimport 'mpreg/testing'\n",
      )
      const imported = run(oldNode as string, ['imports.mjs'], {
        cwd: project.folder,
        env: { ...process.env, NODE_OPTIONS: '' },
      })
      await expect(imported).rejects.toMatchObject(REFUSED)
    },
  )
})
