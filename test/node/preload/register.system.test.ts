import { once } from 'node:events'
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { createServer as createHttpServer } from 'node:http'
import { type AddressInfo, connect, createServer, type Server } from 'node:net'
import path from 'node:path'
import { Client } from 'pg'
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { connect as connectClient } from '../../../src/client-node.ts'
import { createNode } from '../../../src/index.ts'
import { mintCertificate } from '../../core/transport/mint-certificate.ts'
import { endLeftovers, type Running, startCommand } from '../../support/run-mpreg.ts'
import { type PackedProject, packCheckout } from '../../tooling/packed.ts'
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

  start(env: Record<string, string> = {}, flags = IMPORT): Running {
    return this.run(process.execPath, [...flags, 'app.cjs'], env)
  }

  run(command: string, args: string[], env: Record<string, string> = {}): Running {
    return startCommand(command, args, { cwd: this.folder, env: { ...this.#env, ...env } })
  }

  mpreg(args: string, env: Record<string, string> = {}): Running {
    const command = path.join(project.folder, 'node_modules', 'mpreg', 'bin', 'mpreg')
    return this.run(process.execPath, [command, ...args.split(' ')], env)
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
      [app.start({}, ['-r', './old.cjs', ...IMPORT]), 'needs Node.js 22.18'],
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

  it('gives each worker of a cluster a dashboard, and lets all of them end', async () => {
    const app = new App(`
      const cluster = require('node:cluster')
      if (cluster.isPrimary) {
        cluster.fork()
        cluster.fork()
        process.on('SIGTERM', () => cluster.disconnect())
      } else { ${SERVER} }`)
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
      expect(running.stderr).toMatch(/the locks of \S+ cannot be read: .*too many connections/)
    }, PATIENCE)
  })
})
