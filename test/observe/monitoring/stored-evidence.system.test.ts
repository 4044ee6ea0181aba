/** The command line reads the traces and lines of real processes that have died. */
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { afterEach, expect, it, onTestFinished, vi } from 'vitest'
import type { MpregError } from '../../../src/client.ts'
import { connect } from '../../../src/client-node.ts'
import type { SettingsInput } from '../../../src/index.ts'
import { createPostgresServer, isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { endLeftovers, mpreg, startCommand } from '../../support/run-mpreg.ts'

const TOKEN = 'operators-only'.repeat(3)
const OTHER_TOKEN = 'valid-at-one-replica'.repeat(2)
const CUSTOMER = 'ada-lovelace'
const PATIENT = { timeout: 30_000, interval: 200 }

afterEach(endLeftovers)

const PROGRAM = join(import.meta.dirname, 'evidence-program.ts')

async function startNode(settings: SettingsInput, { crashes = false, isPreloaded = false } = {}) {
  const all: SettingsInput = {
    ...{ host: '127.0.0.1', port: 0, monitoringPort: 0 },
    ...{ monitoringToken: TOKEN, monitoringRequireToken: true, monitoringLocalAccess: false },
    ...settings,
  }
  const words = isPreloaded ? ['--import', pathToFileURL(PROGRAM).href, '--eval', ''] : [PROGRAM]
  const running = startCommand(process.execPath, words, {
    env: { SETTINGS: JSON.stringify(all), CRASHES: crashes ? '1' : '' },
  })
  const [, url = '', monitoringUrl = ''] = await running.printed(/ready (\S+) (\S+)\n/)
  return {
    running,
    async call(name: string) {
      await using client = await connect({ url })
      return await client.call(name, CUSTOMER).then(
        () => '',
        (error: MpregError) => error.traceId as string,
      )
    },
    /** Returns what a page of the dashboard gets after signing in. */
    async askInSession(path: string) {
      const body = JSON.stringify({ token: TOKEN })
      const { headers } = await fetch(`${monitoringUrl}/mgmt/v1/session`, { method: 'POST', body })
      const cookie = headers.get('set-cookie')?.split(';')[0] ?? ''
      return (await fetch(`${monitoringUrl}/mgmt/v1${path}`, { headers: { cookie } })).text()
    },
    ask: (words: readonly string[], token = TOKEN) =>
      mpreg([...words, '--url', monitoringUrl], { MPREG_MONITORING_TOKEN: token }),
  }
}

type Started = Awaited<ReturnType<typeof startNode>>

async function expectCrashLine(reader: Started, name: string): Promise<void> {
  const { stderr, stdout } = await reader.ask(['logs', '--node', name, '--level', 'critical'])
  expect(stderr).not.toContain('may be missing')
  expect(stdout.match(/SyntaxError: the end of/g)).toHaveLength(1)
  expect(stdout).toContain(name)
  expect(stdout).toContain('evidence-program.ts')
  expect(stdout).not.toContain(CUSTOMER)
}

it('has the failure and the error that ended the process after a restart on SQLite', async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'mpreg-evidence-'))
  onTestFinished(() => rmSync(dataDir, { recursive: true, force: true }))
  const settings = { name: 'shop', persistenceConfig: { mode: 'sqlite', dataDir } } as const
  // The threads of the storage must not run the preloaded program again.
  const first = await startNode(settings, { isPreloaded: true })
  const id = await first.call('charge')
  await first.call('crash')
  expect((await first.running.finished).code).toBe(1)
  const second = await startNode(settings)
  await expectCrashLine(second, 'shop')
  expect((await second.ask(['trace', 'show', id])).stdout).toMatch(/charge failed .* on shop/)
}, 120_000)

it('has the error of a process that has crashed before its monitoring was loaded', async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'mpreg-evidence-'))
  onTestFinished(() => rmSync(dataDir, { recursive: true, force: true }))
  const settings = { name: 'shop', persistenceConfig: { mode: 'sqlite', dataDir } } as const
  // A node with storage loads its monitoring late only after a clean stop.
  const { running } = await startNode(settings)
  running.process.kill('SIGTERM')
  await running.finished
  const crashing = await startNode(settings, { crashes: true })
  expect((await crashing.running.finished).code).toBe(1)
  await expectCrashLine(await startNode(settings), 'shop')
}, 300_000)

it.runIf(isPostgresNeeded)(
  'lets a replica read what a killed one and a crashed one have left in PostgreSQL',
  async () => {
    const server = await createPostgresServer()
    onTestFinished(() => server.dispose())
    await server.start()
    const databaseUrl = server.url
    const stored = () =>
      execFileSync(join(server.programs, 'psql'), [
        ...[databaseUrl, '-Atc'],
        "SELECT value FROM mpreg.pair WHERE namespace LIKE '%evidence.%'",
      ]).toString()
    const [reader, killed, crashed] = await Promise.all([
      startNode({ databaseUrl, service: 'shop', name: 'reader', monitoringReadToken: OTHER_TOKEN }),
      startNode({ databaseUrl, service: 'shop', name: 'killed' }),
      startNode({ databaseUrl, service: 'shop', name: 'crashed' }, { isPreloaded: true }),
    ])
    const id = await killed.call('charge')
    await vi.waitFor(() => expect(stored()).toContain(id), PATIENT)
    const listed = async () => {
      const { stderr, stdout } = await reader.ask(['trace', 'list', '--node', 'killed'])
      expect(stdout.match(/charge/g)).toHaveLength(1)
      return stderr
    }
    await listed()
    killed.running.process.kill('SIGKILL')
    await crashed.call('crash')
    expect((await crashed.running.finished).code).toBe(1)
    await expectCrashLine(reader, 'crashed')

    expect(await listed()).toMatch(/The traces of killed after .* may be missing/)
    const { stdout } = await reader.ask(['trace', 'show', id])
    expect(stdout).toMatch(/charge failed .* on killed/)
    expect(stdout).toContain('evidence-program.ts')
    expect(await reader.askInSession(`/timelines/${id}?whole=true`)).toContain(
      'evidence-program.ts',
    )
    const logs = ['logs', '--node', 'killed']
    expect((await reader.ask(logs)).stdout).toContain('killed')
    for (const secret of [CUSTOMER, TOKEN]) expect(stored()).not.toContain(secret)

    // The dead node did not know this token.
    expect((await reader.ask(logs, OTHER_TOKEN)).stdout).toBe('')
    const shown = await reader.ask(['trace', 'show', id], OTHER_TOKEN)
    expect(shown.stdout).toContain('RangeError')
    expect(shown.stdout).not.toContain('evidence-program.ts')
  },
  180_000,
)
