import { execFileSync } from 'node:child_process'
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { createNode, type Node } from '../../../src/node/app/index.ts'
import { endLeftovers, mpreg, startMpreg } from '../../support/run-mpreg.ts'
import { startFakeMonitoring } from './fake-monitoring.ts'

const TOKEN = 'operator-token'
let node: Node
let at: readonly string[]

beforeAll(async () => {
  node = await createNode(
    { port: 0, logLevel: 'INFO', monitoringToken: TOKEN },
    { logSink: () => {} },
  )
  await node.start()
  at = ['--url', node.monitoringUrl ?? '']
})

afterAll(async () => {
  endLeftovers()
  await node.stop()
})

describe('mpreg monitor log', () => {
  it('shows and changes the log level and scopes of a running node, with the token', async () => {
    const json = ['--format', 'json', ...at]
    const shown = await mpreg(['monitor', 'log', ...json])
    expect(JSON.parse(shown.stdout)).toMatchObject({
      log: { level: 'INFO', debug_scopes: [], known_scopes: expect.any(Array) },
    })

    const refused = await mpreg(['monitor', 'log', '--level', 'debug', ...at])
    expect(refused).toMatchObject({ code: 1, stderr: expect.stringContaining('answered 401') })

    const words = [
      'monitor',
      'log',
      '--level',
      'warning',
      '--scope',
      'server',
      '--scope',
      'fabric.blokchain',
      ...json,
      '--token',
      TOKEN,
    ]
    const changed = await mpreg(words)
    expect({ code: changed.code, ...JSON.parse(changed.stdout) }).toMatchObject({
      code: 0,
      log: {
        level: 'WARNING',
        debug_scopes: ['server', 'fabric.blokchain'],
        warnings: ['no component logs under "fabric.blokchain", did you mean "fabric.blockchain"?'],
      },
    })
    await mpreg(['client', 'call', 'echo', '1', '--url', node.url])
    const lines = await mpreg([
      'monitor',
      'log-lines',
      '--scope',
      'server',
      '--level',
      'debug',
      ...at,
    ])
    expect(lines.stdout).toMatch(
      /^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d DEBUG {4}server: request started u=\S+ from=\S+ commands=echo$/m,
    )

    const ended = await mpreg(['monitor', 'log', '--no-scope', ...json], {
      MPREG_MONITORING_TOKEN: TOKEN,
    })
    expect(JSON.parse(ended.stdout)).toMatchObject({ log: { level: 'WARNING', debug_scopes: [] } })
    expect(await mpreg(['monitor', 'log', '--level', 'loud', ...at])).toMatchObject({ code: 2 })
  })

  it('changes the log settings for a limited time', async () => {
    const options = ['--format', 'json', '--token', TOKEN, ...at]
    const log = async (...words: readonly string[]) =>
      mpreg(['monitor', 'log', ...words, ...options])
    const { log: before } = JSON.parse((await log()).stdout)
    const { log: during } = JSON.parse((await log('--level', 'trace', '--for', '10m')).stdout)
    expect(during).toMatchObject({ level: 'TRACE', until: expect.any(Number) })
    expect(during.until - Date.now() / 1000).toBeGreaterThan(60)
    expect(before.until).toBeNull()
    expect(await log('--level', 'trace', '--for', '25h')).toMatchObject({ code: 1 })
    for (const wrong of [
      ['--for', '10m'],
      ['--level', 'debug', '--for', 'soon'],
    ])
      expect(await log(...wrong)).toMatchObject({ code: 2 })
    await log('--level', before.level)
  })

  it('prints a summary unless --all is given', async () => {
    const short = await mpreg(['monitor', 'log', ...at])
    expect(short).toMatchObject({ code: 0, stderr: '--all shows the rest.\n' })
    expect(short.stdout).toMatch(/│ log\.level +│ \w+ +│/)
    expect(short.stdout).not.toContain('known_scopes')
    const whole = await mpreg(['monitor', 'log', '--all', ...at])
    expect(whole.stdout).toMatch(/│ log\.known_scopes +│ cache +│\n│ +│ cache\.store +│/)
  })
})

describe('mpreg debug bundle on a running node', () => {
  it('contains the latest log lines and a CPU profile', async () => {
    const directory = mkdtempSync(join(tmpdir(), 'mpreg-bundle-'))
    onTestFinished(() => rmSync(directory, { recursive: true, force: true }))
    const archive = join(directory, 'bundle.tar.gz')
    const { code } = await mpreg([
      'debug',
      'bundle',
      ...at,
      '--token',
      TOKEN,
      '--profile',
      '1',
      '--out',
      archive,
    ])
    expect(code).toBe(0)
    execFileSync('tar', ['-xzf', archive, '-C', directory])
    const { nodes } = JSON.parse(readFileSync(join(directory, 'manifest.json'), 'utf8')) as {
      nodes: { files: { endpoint: string; file: string; status: number }[] }[]
    }
    const answer = (endpoint: string): unknown => {
      const found = nodes[0]?.files.find((row) => row.endpoint === endpoint)
      expect(found, endpoint).toMatchObject({ status: 200 })
      return JSON.parse(readFileSync(join(directory, found?.file ?? ''), 'utf8'))
    }
    const { lines } = answer('/log/lines?limit=1000') as { lines: { message: string }[] }
    expect(lines.some(({ message }) => message.startsWith('node started id='))).toBe(true)
    expect(answer('/debug/profile?seconds=1')).toMatchObject({
      nodes: expect.any(Array),
      samples: expect.any(Array),
    })
  })
})

describe('Ctrl-C', () => {
  it('aborts a command that is waiting for a reply, and leaves no partial archive behind', async () => {
    const directory = mkdtempSync(join(tmpdir(), 'mpreg-aborted-'))
    onTestFinished(() => rmSync(directory, { recursive: true, force: true }))
    const asked = Promise.withResolvers<void>()
    const service = await startFakeMonitoring({ '/endpoints': () => asked.resolve() })
    onTestFinished(() => service.close())
    const archive = join(directory, 'bundle.tar.gz')
    const command = startMpreg(['debug', 'bundle', '--out', archive, '--url', service.url])
    await asked.promise
    command.process.kill('SIGINT')
    const { code, stderr } = await command.finished
    expect(code).toBe(1)
    expect(stderr).toMatch(/^(Asking .*\n)?Aborted!\n$/)
    expect(readdirSync(directory)).toEqual([])
  })
})
