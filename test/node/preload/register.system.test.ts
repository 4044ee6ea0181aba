import { once } from 'node:events'
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer as createHttpServer } from 'node:http'
import { type AddressInfo, connect, createServer, type Server } from 'node:net'
import path from 'node:path'
import { Client } from 'pg'
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { connect as connectClient } from '../../../src/client-node.ts'
import { DEVELOPMENT_URL_FILE } from '../../../src/core/files/index.ts'
import { createNode } from '../../../src/index.ts'
import { mintCertificate } from '../../core/transport/mint-certificate.ts'
import { endLeftovers, type Running, startCommand } from '../../support/run-mpreg.ts'
import { type PackedProject, packCheckout } from '../../tooling/packed.ts'
import { installCached } from '../../tooling/tools/installed-tools.ts'
import { createPostgresServer, isPostgresNeeded } from '../storage/postgres-server.ts'

const IMPORT = ['--import', 'mpreg/register']
const PATIENCE = { timeout: 90_000, interval: 250 }
const WATCHING =
  /^mpreg: watching app \(pid \d+\)\. The dashboard is at http:\/\/127\.0\.0\.1:\d+\/ui\/\n$/
const SERVE = `
const server = require('node:http').createServer((request, response) => handle(request, response))
server.listen(0, '127.0.0.1', () => console.log('port ' + server.address().port))
process.on('SIGTERM', () => server.close())
`
const SERVER = `${SERVE}
function handle(request, response) {
  response.statusCode = request.url === '/broken' ? 500 : 200
  response.setHeader('connection', 'close').end('hello')
}`
const CLUSTER = `
const cluster = require('node:cluster')
if (cluster.isPrimary) {
  cluster.fork()
  cluster.fork()
  process.on('SIGTERM', () => cluster.disconnect())
} else { ${SERVER} }`
const LAUNCHERS = { nodemon: '3.1.15', tsx: '4.23.18' }

let project: PackedProject
let folders = 0
beforeAll(() => {
  project = packCheckout()
}, 300_000)
afterAll(() => project?.remove())
afterEach(endLeftovers)
vi.setConfig({ testTimeout: 180_000 })

/** An application in a folder of its own, whose notes no other test can see. */
class App {
  readonly folder = path.join(project.folder, `app-${++folders}`)
  readonly #env = { TMPDIR: `${this.folder}-temporary`, NODE_OPTIONS: '' }

  constructor(code: string, files: Record<string, string> = {}) {
    for (const folder of [this.folder, this.#env.TMPDIR]) mkdirSync(folder)
    for (const [name, text] of Object.entries({ 'app.cjs': code, ...files }))
      writeFileSync(path.join(this.folder, name), text)
  }

  /** The file in which a watched process leaves its address. */
  noteOf(pid: number | undefined): string {
    return path.join(this.#env.TMPDIR, `mpreg-watched-${process.geteuid?.()}`, String(pid))
  }

  start(env: Record<string, string> = {}, flags = IMPORT): Running {
    return this.run(process.execPath, [...flags, 'app.cjs'], env)
  }

  run(command: string, args: string[], env: Record<string, string> = {}, cwd = this.folder) {
    return startCommand(command, args, { cwd, env: { ...this.#env, ...env } })
  }

  mpreg(args: string, env: Record<string, string> = {}, cwd = this.folder): Running {
    const command = path.join(project.folder, 'node_modules', 'mpreg', 'bin', 'mpreg')
    return this.run(process.execPath, [command, ...args.split(' ')], env, cwd)
  }
}

async function originOf(running: Running): Promise<string> {
  return `http://127.0.0.1:${(await running.printed(/port (\d+)/))[1]}`
}

function dashboardsOf(running: Running, count = 1): Promise<string[]> {
  return vi.waitFor(() => {
    const urls = running.stderr.match(/http:\S+(?=\/ui\/)/g) ?? []
    expect(urls).toHaveLength(count)
    return urls
  }, PATIENCE)
}

async function endingOf(running: Running) {
  const { code, stdout } = await running.finished
  return { code, signal: running.process.signalCode, stdout: stdout.replace(/port \d+/, '') }
}

async function listening(server: Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close())
  return (server.address() as AddressInfo).port
}

async function freePort(): Promise<number> {
  const server = createServer()
  const port = await listening(server)
  await once(server.close(), 'close')
  return port
}

async function requestsAt(url: string): Promise<number> {
  const answer = await fetch(`${url}/mgmt/v1/work?kind=route`)
  const { work } = (await answer.json()) as { work: { count: number }[] }
  return work.reduce((sum, { count }) => sum + count, 0)
}

describe('a watched process', () => {
  it.each([
    ['--import', IMPORT, {}],
    ['--require', ['--require', 'mpreg/register'], {}],
    ['NODE_OPTIONS', [], { NODE_OPTIONS: IMPORT.join(' ') }],
    ['all three', ['-r', 'mpreg/register', ...IMPORT], { NODE_OPTIONS: IMPORT.join(' ') }],
  ])('is measured with %s, and ends when its server closes', async (_, flags, env) => {
    const app = new App(SERVER)
    const running = app.start({ ...env, MPREG_HOST: '0.0.0.0' }, flags)
    const [dashboard = ''] = await dashboardsOf(running)
    expect(await (await fetch(await originOf(running))).text()).toBe('hello')
    await vi.waitFor(async () => expect(await requestsAt(dashboard)).toBe(1), PATIENCE)
    running.process.kill('SIGTERM')
    expect(await endingOf(running)).toEqual({ code: 0, signal: null, stdout: '\n' })
    expect(running.stderr).toMatch(WATCHING)
    expect(readdirSync(app.folder)).toEqual(['app.cjs'])
  })

  it.each([
    ['an exit code', 'process.exitCode = 7'],
    ['process.exit', 'setTimeout(() => process.exit(9), 1500)'],
    ['an uncaught exception', "setTimeout(() => { throw new Error('no') })"],
    ['an unhandled rejection', "setTimeout(() => Promise.reject(new Error('no')))"],
    ['beforeExit', "process.on('beforeExit', () => console.log('last'))"],
    ['a promise that never settles', "import('data:text/javascript,await new Promise(() => {})')"],
    ...['SIGTERM', 'SIGINT', 'SIGHUP'].map((signal) => [
      signal,
      `setTimeout(() => process.kill(process.pid, '${signal}'), 1500); setInterval(() => {}, 99)`,
    ]),
  ])('ends as it would alone, by %s', async (_, code) => {
    const app = new App(code)
    const [alone, watched] = await Promise.all([app.start({}, []), app.start()].map(endingOf))
    expect(watched).toEqual(alone)
  })

  it('ends while commands follow it, and while a reader of its dashboard has stopped', async () => {
    const app = new App(SERVER)
    const running = app.start()
    const [dashboard = ''] = await dashboardsOf(running)
    await app.mpreg('logs --follow').printed(/node started/)
    const events = await fetch(`${dashboard}/mgmt/v1/events`)
    expect(events.status).toBe(200)
    // These answers are larger than the buffers of the connection.
    const frozen = connect(Number(new URL(dashboard).port), '127.0.0.1').on('error', () => {})
    onTestFinished(() => void frozen.destroy())
    frozen.write('GET /openapi.json HTTP/1.1\r\nHost: localhost\r\n\r\n'.repeat(300))
    await once(frozen, 'readable')
    await fetch(`${dashboard}/openapi.json`)
    running.process.kill('SIGTERM')
    expect((await running.finished).code).toBe(0)
  })

  it('ends while a webhook has not answered its alert, and prints alerts to stderr', async () => {
    const receiver = createHttpServer()
    const config = { webhook_url: `http://127.0.0.1:${await listening(receiver)}/`, timeout: 3600 }
    const channels = [
      { channel_id: 'hook', backend: 'webhook', config },
      { channel_id: 'screen', backend: 'console' },
    ]
    const routing_rules = [{ rule_id: 'all', target_channels: ['hook', 'screen'] }]
    const running = new App(SERVER).start({
      MPREG_ALERTING: JSON.stringify({ channels, routing_rules }),
    })
    const origin = await originOf(running)
    const traffic = setInterval(() => void fetch(`${origin}/broken`).catch(() => {}), 100)
    onTestFinished(() => clearInterval(traffic))
    const [request] = await once(receiver, 'request')
    expect(JSON.parse((await request.toArray()).join(''))).toHaveProperty('severity')
    await vi.waitFor(() => expect(running.stderr).toMatch(/\/ui\/\n./), PATIENCE)
    running.process.kill('SIGTERM')
    expect(await endingOf(running)).toEqual({ code: 0, signal: null, stdout: '\n' })
  })

  it('raises no warning for the loading of its modules', async () => {
    const loading = `for (const at = process.cpuUsage(); process.cpuUsage(at).user < 4e6; )
      for (let n = 0; n < 1e6; n++) Math.random();`
    const app = new App(`${loading}${SERVER}`)
    await originOf(app.start())
    await app.mpreg('logs --follow').printed(/timers ran \d{4,} ms late/)
    const { stderr, stdout } = await app.mpreg('doctor').finished
    expect(stderr).toContain('Nodes examined: 1')
    expect(stdout).not.toMatch(/(?:warning|critical): The event loop/)
  })
})

it('shows the logged stack of a failed request to its user, and to no other local process', async () => {
  const app = new App(`${SERVE}
    function handle(request, response) {
      console.log(new TypeError('no price').stack)
      response.writeHead(500).end()
    }`)
  const running = app.start()
  await fetch(await originOf(running))
  await running.printed(/TypeError: no price\n {4}at handle \(\S+app\.cjs:7:/)
  const [dashboard] = await dashboardsOf(running)
  const [id] = await app.mpreg('trace list --json').printed(/\b[\da-f]{32}\b/)
  expect((await app.mpreg(`trace show ${id}`).finished).stdout).toMatch(/app\.cjs:7\b/)
  const stranger = app.mpreg(`trace show ${id} --url ${dashboard}`, { TMPDIR: app.folder })
  expect((await stranger.finished).stdout).toMatch(/^(?!.*app\.cjs).*HTTP 500/s)
})

describe('a command without an address', () => {
  async function watched() {
    const app = new App(SERVER)
    const running = app.start()
    const [dashboard = ''] = await dashboardsOf(running)
    const note = () => JSON.parse(readFileSync(app.noteOf(running.process.pid), 'utf8'))
    await vi.waitFor(() => expect(note().listens).toBe(true), PATIENCE)
    return { app, dashboard, running, chosen: `This is app (pid ${running.process.pid})` }
  }

  it('says which process it asks, also if the database has no node', async () => {
    const { app, chosen } = await watched()
    const DATABASE_URL = `postgres://nobody@127.0.0.1:${await freePort()}/none`
    for (const env of [{ DATABASE_URL: '' }, { DATABASE_URL }]) {
      const { code, stderr } = await app.mpreg('work list', env).finished
      expect(stderr).toContain(chosen)
      expect(code).toBe(0)
    }
  })

  it('does not wait for a full database if a process is watched', async () => {
    const { app, chosen } = await watched()
    const fields = 'SFATAL\0C53300\0Mtoo many clients already\0\0'
    const refusal = `E\0\0\0${String.fromCharCode(fields.length + 4)}${fields}`
    let logins = 0
    const full = createServer((socket) => {
      logins++
      socket.on('error', () => {}).once('data', () => socket.end(refusal))
    })
    const DATABASE_URL = `postgres://shop@127.0.0.1:${await listening(full)}/shop?sslmode=disable`
    const { stderr } = await app.mpreg('work list', { DATABASE_URL }).finished
    expect(stderr).toContain('The nodes cannot be found through DATABASE_URL')
    expect(stderr).toContain(chosen)
    expect(logins).toBe(1)
  })

  it('prefers the development server to a watched process', async () => {
    const { app } = await watched()
    const node = await createNode({ port: 0, logLevel: 'CRITICAL', name: 'developed' })
    await node.start()
    onTestFinished(() => node.stop())
    mkdirSync(path.dirname(path.join(app.folder, DEVELOPMENT_URL_FILE)), { recursive: true })
    writeFileSync(path.join(app.folder, DEVELOPMENT_URL_FILE), `${process.pid} ${node.url}`)
    expect((await app.mpreg('node settings --json').finished).stdout).toContain('developed')
  })

  it.runIf(isPostgresNeeded)('prefers the nodes of DATABASE_URL to a watched process', async () => {
    const postgres = await createPostgresServer()
    onTestFinished(() => postgres.dispose())
    await postgres.start()
    const settings = { port: 0, name: 'replica', databaseUrl: postgres.url }
    const node = await createNode({ ...settings, host: '127.0.0.1', logLevel: 'CRITICAL' })
    await node.start()
    onTestFinished(() => node.stop())
    const { app } = await watched()
    const { stdout } = await app.mpreg('node settings --json', { DATABASE_URL: postgres.url })
      .finished
    expect(stdout).toContain('"replica"')
  })

  it('only names the process of another folder', async () => {
    const { app, dashboard } = await watched()
    const { code, stderr } = await app.mpreg('work list', {}, new App('').folder).finished
    expect(stderr).toContain(`--url ${dashboard}`)
    expect(code).toBe(2)
  })

  it('prefers a process that listens to a newer one that does not', async () => {
    const { app, chosen } = await watched()
    await dashboardsOf(app.run(process.execPath, [...IMPORT, '-e', 'setInterval(() => {}, 99)']))
    expect((await app.mpreg('work list').finished).stderr).toContain(chosen)
  })

  it("sends the user's token only to an address that the user names", async () => {
    const { app, running } = await watched()
    const tokens = new Set<string | undefined>()
    const recorder = createHttpServer((request, response) => {
      tokens.add(request.headers.authorization)
      response.writeHead(404, { connection: 'close' }).end()
    })
    const url = `http://127.0.0.1:${await listening(recorder)}`
    const file = app.noteOf(running.process.pid)
    const note = JSON.parse(readFileSync(file, 'utf8'))
    async function sent(token: string | undefined, command: string, own = 'mine') {
      tokens.clear()
      writeFileSync(file, JSON.stringify({ ...note, url, token }))
      await app.mpreg(command, { MPREG_MONITORING_TOKEN: own }).finished
      return [...tokens]
    }
    for (const command of ['doctor', 'logs', 'work list --token mine'])
      expect(await sent(undefined, command), command).toEqual([undefined])
    expect(await sent('noted', 'work list')).toEqual(['Bearer noted'])
    expect(await sent('noted', `work list --url ${url}`)).toEqual(['Bearer mine'])
    expect(await sent('noted', `work list --url ${url}`, '')).toEqual(['Bearer noted'])
  })

  it('ignores the note of an ended process whose pid is in use again', async () => {
    const { app, running } = await watched()
    running.process.kill('SIGKILL')
    await running.finished
    const note = JSON.parse(readFileSync(app.noteOf(running.process.pid), 'utf8'))
    writeFileSync(app.noteOf(process.pid), JSON.stringify({ ...note, pid: process.pid }))
    expect((await app.mpreg('work list').finished).stderr).toMatch(/^(?!.*pid).*Provide --url/s)
  })
})

describe('the settings', () => {
  it('open only the port of the dashboard by default', async () => {
    const app = new App(`
      const servers = process.report.getReport().libuv.filter(({ type, is_active }) => type === 'tcp' && is_active)
      console.log(servers.map(({ localEndpoint }) => localEndpoint.port).join())`)
    const running = app.start()
    const [dashboard = ''] = await dashboardsOf(running)
    expect((await running.finished).stdout.trim()).toBe(new URL(dashboard).port)
  })

  it('admit clients and peers on request, which do not hold the process', async () => {
    const peer = await createNode({ port: 0, logLevel: 'CRITICAL' })
    peer.register('greet', () => 'hello')
    await peer.start()
    onTestFinished(() => peer.stop())
    const port = await freePort()
    const running = new App(SERVER).start({ MPREG_PORT: String(port), MPREG_PEERS: peer.url })
    await originOf(running)
    const client = await connectClient({ url: `ws://127.0.0.1:${port}`, reconnect: false })
    onTestFinished(() => client.close())
    await vi.waitFor(async () => expect(await client.call('greet')).toBe('hello'), PATIENCE)
    running.process.kill('SIGTERM')
    expect((await running.finished).code).toBe(0)
  })

  it('say in one line why the node has not started, and let the application run', async () => {
    const taken = String(await listening(createServer()))
    const old = "Object.defineProperty(process, 'versions', { value: { node: '20.20.2' } })"
    const app = new App("console.log('ran'); process.exitCode = 4", { 'old.cjs': old })
    const cases = [
      [app.start({ MPREG_MONITORING_PORT: taken }), taken],
      [app.start({ MPREG_PORT: taken }, ['-r', 'mpreg/register']), taken],
      [app.start({ MPREG_LOG_LEVEL: 'LOUD', MPREG_PROFILING: 'no' }), 'MPREG_PROFILING'],
      [app.start({}, ['-r', './old.cjs', ...IMPORT]), 'needs Node.js 26 or later'],
    ] as const
    for (const [running, reason] of cases) {
      expect(await endingOf(running)).toEqual({ code: 4, signal: null, stdout: 'ran\n' })
      expect(running.stderr).toMatch(/^mpreg: the application runs without being watched: .+\n$/)
      expect(running.stderr).toContain(reason)
    }
  })

  it('never give the node a storage, and say so', async () => {
    const app = new App('')
    const url = `postgres://nobody@127.0.0.1:${await freePort()}/none`
    const env = { MPREG_DATABASE_URL: url, MPREG_DEVELOPMENT: 'true', MPREG_NAEM: 'shop' }
    const { code, stderr } = await app.start(env).finished
    expect(code).toBe(0)
    expect(stderr).toMatch(/^mpreg: watching .*MPREG_DATABASE_URL.*did you mean MPREG_NAME\?\n$/)
    expect(readdirSync(app.folder)).toEqual(['app.cjs'])
  })

  it.for([
    ['pg', /disabled patches would measure: pg\n$/],
    ['pq', /the unknown name "pq"/],
  ] as const)('says at its start that the patch %s is to be off', async ([name, remark]) => {
    const { stderr } = await new App('').start({ MPREG_DISABLED_PATCHES: name }).finished
    expect(stderr).toMatch(remark)
  })
})

describe('an inherited preload', () => {
  it('does nothing in threads, in short child processes and in npm', async () => {
    const app = new App(
      `const { isMainThread, Worker } = require('node:worker_threads')
      if (isMainThread) {
        const { status, stderr } = require('node:child_process').spawnSync(process.execPath, ['-e', ''])
        new Worker(__filename).on('exit', (code) => console.log(code, status, stderr.length))
      }`,
      { 'package.json': '{ "scripts": { "start": "node app.cjs" } }' },
    )
    const port = String(await freePort())
    const env = { NODE_OPTIONS: IMPORT.join(' '), MPREG_MONITORING_PORT: port }
    const quiet = ['--silent', '--no-update-notifier']
    const { stderr, stdout } = await app.run('npm', ['start', ...quiet], env).finished
    expect(stdout).toBe('0 0 0\n')
    expect(stderr).toMatch(WATCHING)
    expect(stderr).toContain(port)
  })

  it.each([
    ['nodemon', ['nodemon/bin/nodemon.js', '--no-update-notifier']],
    ['tsx watch', ['tsx/dist/cli.mjs', 'watch']],
    ['node --watch', ['--watch']],
  ])('leaves the ports to the program that %s starts', async (_, [first = '', ...rest]) => {
    const launchers = installCached('mpreg-test-launchers', LAUNCHERS)
    const launcher = first.startsWith('-') ? first : path.join(launchers, 'node_modules', first)
    const port = String(await freePort())
    const env = { NODE_OPTIONS: IMPORT.join(' '), MPREG_MONITORING_PORT: port }
    const running = new App(SERVER).run(process.execPath, [launcher, ...rest, 'app.cjs'], env)
    try {
      await originOf(running)
      await vi.waitFor(() => expect(running.stderr).toContain('watching app'), PATIENCE)
      expect(running.stderr.match(/watching \w+|\d+(?=\/ui)/g)).toEqual(['watching app', port])
    } finally {
      running.process.kill('SIGTERM')
      // The launcher must live until it has passed the signal on.
      await running.finished
    }
  })

  it('watches a child process that only connects, and lets it end', async () => {
    const port = await listening(createServer((socket) => socket.on('error', () => {}).resume()))
    const worker = `const socket = require('node:net').connect(${port}, '127.0.0.1')
      process.on('disconnect', () => socket.end())`
    const parent = `const child = require('node:child_process').fork('worker.cjs')
      process.on('SIGTERM', () => child.disconnect())
      child.on('exit', (code) => console.log('ended', code))`
    const app = new App(parent, { 'worker.cjs': worker })
    const running = app.start()
    await dashboardsOf(running, 2)
    expect((await app.mpreg('work list').finished).stderr).toContain('This is worker')
    running.process.kill('SIGTERM')
    expect(await endingOf(running)).toEqual({ code: 0, signal: null, stdout: 'ended 0\n' })
  })

  it('shows all workers of a cluster in one dashboard with MPREG_PEERS', async () => {
    const app = new App(CLUSTER)
    const port = await freePort()
    const running = app.start({
      MPREG_PORT: String(port),
      MPREG_PEERS: `ws://127.0.0.1:${port}`,
      MPREG_NODE_MONITORING_TOKEN: 'one-token-for-all-the-workers',
    })
    const [first] = await dashboardsOf(running, 3)
    const origin = await originOf(running)
    for (let sent = 0; sent < 6; sent++) await fetch(origin)
    const env = { MPREG_MONITORING_TOKEN: 'one-token-for-all-the-workers' }
    await vi.waitFor(async () => {
      const { stdout } = await app.mpreg(`work list --kind route --json --url ${first}`, env)
        .finished
      const { work } = JSON.parse(stdout) as { work: { count: number }[] }
      expect(work.map(({ count }) => count)).toEqual([6])
    }, PATIENCE)
    const { stderr, stdout } = await app.mpreg(`doctor --url ${first}`, env).finished
    expect(stdout).not.toContain('name_shared')
    expect(stderr).toContain('Nodes examined: 3')
    running.process.kill('SIGTERM')
    expect((await running.finished).code).toBe(0)
  })

  it('gives each worker of a cluster a dashboard, and lets all of them end', async () => {
    const app = new App(CLUSTER)
    const running = app.start({ MPREG_MONITORING_PORT: String(await freePort()) })
    const dashboards = await dashboardsOf(running, 3)
    const origin = await originOf(running)
    for (let sent = 0; sent < 6; sent++) await fetch(origin)
    await vi.waitFor(async () => {
      const counts = await Promise.all(dashboards.map(requestsAt))
      expect(counts.reduce((sum, count) => sum + count)).toBe(6)
    }, PATIENCE)
    expect((await app.mpreg('doctor').finished).stderr.match(/--url http/g)).toHaveLength(2)
    running.process.kill('SIGTERM')
    expect((await running.finished).code).toBe(0)
  })
})

it.each(['--import', '--require'])(
  "with %s, makes way for the application's own node, which gets the ports",
  async (flag) => {
    const app = new App(`
      const { createNode, settingsFromEnvironment } = require('mpreg')
      createNode({ ...settingsFromEnvironment(), logLevel: 'CRITICAL' }).then(async (node) => {
        await node.start()
        process.on('SIGTERM', () => node.stop())
        ${SERVER}
      })`)
    const [MPREG_PORT, port] = [String(await freePort()), String(await freePort())]
    const running = app.start({ MPREG_PORT, MPREG_MONITORING_PORT: port }, [flag, 'mpreg/register'])
    await fetch(await originOf(running))
    const own = `http://127.0.0.1:${port}`
    await vi.waitFor(async () => expect(await requestsAt(own)).toBe(1), PATIENCE)
    expect(running.stderr).toContain('the application starts its own node')
    running.process.kill('SIGTERM')
    expect((await running.finished).code).toBe(0)
  },
)

describe('the login of an inspection', () => {
  /** Starts a server that asks for a password, and then answers no query. */
  async function startDatabase(...address: [path: string] | [port: number, host: string]) {
    const logins: string[] = []
    const asksPassword = Buffer.from('520000000800000003', 'hex')
    const admits = Buffer.from('5200000008000000004b0000000c0000004d000000015a0000000549', 'hex')
    const server = createServer((socket) => {
      socket.on('error', () => {})
      socket.once('data', (startup) => {
        logins.push(String(startup))
        socket.once('data', () => socket.write(admits)).write(asksPassword)
      })
    })
    await once(server.listen(...(address as [string])), 'listening')
    onTestFinished(() => void server.close())
    return { logins, port: (server.address() as AddressInfo).port }
  }

  /** Returns after a command has asked about a query that has waited long enough. */
  async function askAbout(config: string): Promise<Running> {
    const app = new App(`const net = require('node:net')
      const client = new (require('pg').Client)({ user: 'shop', password: 'secret', ${config} })
      client.connect().then(() => client.query('SELECT 1'))`)
    const running = app.start({ MPREG_LOG_LEVEL: 'WARNING' })
    await dashboardsOf(running)
    await vi.waitFor(async () => {
      expect((await app.mpreg('work open').finished).stdout).toMatch(/\b(?:[3-9]|\d\d)(?:\.\d+)? s/)
    }, PATIENCE)
    return running
  }

  it.each(['127.0.0.1', 'localhost', 'a folder'])(
    'is not sent to %s if a custom stream leads elsewhere',
    async (name) => {
      const { port } = await startDatabase(0, '127.0.0.2')
      const host = name === 'a folder' ? project.folder : name
      const nominal = await (host === name
        ? startDatabase(port, '127.0.0.1')
        : startDatabase(`${host}/.s.PGSQL.${port}`))
      await askAbout(`host: '${host}', port: ${port}, stream: () => Object.assign(new net.Socket(), {
        connect() { return net.Socket.prototype.connect.call(this, ${port}, '127.0.0.2') } })`)
      expect(nominal.logins).toEqual([])
    },
  )

  it.each(['127.0.0.1', 'a folder'])('has the options of the client at %s', async (name) => {
    const host = name === 'a folder' ? project.folder : name
    const { logins, port = 5432 } = await (host === name
      ? startDatabase(0, host)
      : startDatabase(`${host}/.s.PGSQL.5432`))
    const running = await askAbout(`host: '${host}', port: ${port}, options: 'endpoint=shop'`)
    expect(logins).toHaveLength(2)
    expect(logins[1]).toMatch(/mpreg lock inspection.*endpoint=shop/)
    await vi.waitFor(() => expect(running.stderr).toContain('cannot be read'), PATIENCE)
    expect(running.stderr).not.toContain('one more connection')
  })
})

describe.runIf(isPostgresNeeded)('a query that waits for a lock', () => {
  const code = `${SERVE}
    const pool = new (require('pg').Pool)({ connectionString: process.env.DATABASE_URL })
    async function handle(request, response) {
      await pool.query('SELECT * FROM stock')
      response.end()
    }`

  async function blocked(env: Record<string, string>, role = '') {
    const rules = ['hostssl all shop 127.0.0.1/32 scram-sha-256', 'host all shop all reject']
    const certificate = mintCertificate({ name: 'localhost', dnsNames: ['localhost'] })
    const postgres = await createPostgresServer({ rules, certificate })
    onTestFinished(() => postgres.dispose())
    await postgres.start()
    const holder = new Client({ connectionString: postgres.url, application_name: 'stock-import' })
    await holder.on('error', () => {}).connect()
    await holder.query(`CREATE USER shop PASSWORD 'secret' ${role};
      CREATE TABLE stock (id int); GRANT SELECT ON stock TO shop`)
    await holder.query('BEGIN; LOCK TABLE stock')
    const app = new App(code, { 'ca.pem': certificate.certPem })
    const tls = 'sslmode=verify-full&sslrootcert=ca.pem'
    const DATABASE_URL = `${postgres.url.replace('mpreg@127.0.0.1', 'shop:secret@localhost')}?${tls}`
    const running = app.start({ ...env, DATABASE_URL })
    fetch(await originOf(running)).catch(() => {})
    const openWork = async () => (await app.mpreg('work open', { DATABASE_URL }).finished).stdout
    return { holder, openWork, running }
  }

  it('leads to its holder, through a connection that leaves nothing behind', async () => {
    const { holder, openWork } = await blocked({})
    await vi.waitFor(async () => expect(await openWork()).toMatch(/table stock/), PATIENCE)
    expect(await openWork()).toMatch(/stock-import \(pid \d+\)/)
    await holder.query('COMMIT')
    const left = `SELECT nspname FROM pg_namespace WHERE nspname = 'mpreg'
      UNION SELECT application_name FROM pg_stat_activity WHERE application_name LIKE 'mpreg%'`
    await vi.waitFor(async () => expect((await holder.query(left)).rows).toEqual([]), PATIENCE)
  })

  it('is not inspected with inspect_locks off', async () => {
    const { openWork } = await blocked({ MPREG_INSPECT_LOCKS: 'false' })
    await vi.waitFor(
      async () => expect(await openWork()).toMatch(/\b(?:[3-9]|\d\d)(?:\.\d+)? s/),
      PATIENCE,
    )
    expect(await openWork()).not.toContain('stock-import')
  })

  it('is still listed if the server refuses the inspection, and the log says why', async () => {
    const { openWork, running } = await blocked(
      { MPREG_LOG_LEVEL: 'WARNING' },
      'CONNECTION LIMIT 1',
    )
    await vi.waitFor(async () => {
      expect(await openWork()).toContain('an answer from localhost')
      expect(running.stderr).toMatch(
        /the locks of \S+ cannot be read: .*too many connections.*one more connection/,
      )
    }, PATIENCE)
  })
})
