/** Runs `mpreg logs` against real nodes. */
import { existsSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, expect, it, onTestFinished, vi } from 'vitest'
import type { NodeTokens } from '../../../src/cluster/tokens/index.ts'
import { tokensSystem } from '../../../src/cluster/tokens/system.ts'
import type { FabricLog } from '../../../src/core/wire/index.ts'
import type { SettingsInput } from '../../../src/node/app/index.ts'
import { localClient } from '../../../src/tools/cli/logs/local-client.ts'
import { freePorts } from '../../../src/tools/testing/free-ports.ts'
import { connectAgent } from '../../support/mcp-client.ts'
import { type MonitoredNode, startMonitored } from '../../support/monitored-node.ts'
import { endLeftovers, mpreg, type Running, startMpreg } from '../../support/run-mpreg.ts'

const TOKEN = 'operators-only'.repeat(3)
const READERS = 'readers'.repeat(5)
const GUARDED = { monitoringToken: TOKEN, monitoringLocalAccess: false }
/** Each registration of a function writes one DEBUG line in this scope. */
const SCOPE = 'core.rpc_registry'
const WAIT = { timeout: 60_000, interval: 200 }
const running: MonitoredNode[] = []

afterEach(async () => {
  endLeftovers()
  await Promise.all(running.splice(0).map((one) => one.stop()))
})

async function start(name: string, settings: SettingsInput = {}): Promise<MonitoredNode> {
  const peers = running.slice(0, 1).map(({ node }) => node.url)
  const given: SettingsInput = { name, peers, logLevel: 'INFO', monitoringRequireToken: true }
  const one = await startMonitored({ ...given, ...settings }, undefined, { logSink: () => {} })
  running.push(one)
  return one
}

function post({ json }: MonitoredNode, path: string, token?: string, body: object = {}) {
  const headers: Record<string, string> = token ? { Authorization: `Bearer ${token}` } : {}
  return json(path, { method: 'POST', headers, body: JSON.stringify(body) })
}

/** Waits until a follower with this token gets these leases, or misses nodes for these reasons. */
function leases(relay: MonitoredNode, token: string | undefined, expected: object): Promise<void> {
  return vi.waitFor(async () => {
    const { body } = await post(relay, '/mgmt/v1/logs?scope=tasks&follower=test', token)
    const { missing, nodes } = body as FabricLog
    const found = [
      ...nodes.map(({ lease, name }) => [name, lease === 'forbidden' ? 'reads' : lease]),
      ...missing.map(({ name, reason }) => [name, reason]),
    ]
    expect(Object.fromEntries(found)).toEqual(expected)
  }, WAIT)
}

function scopeIs(isOn: boolean, one: MonitoredNode): Promise<void> {
  const path = `/mgmt/v1/logs?scope=${SCOPE}&node=${one.node.url}&limit=1`
  return vi.waitFor(async () => {
    expect((await post(one, path, TOKEN)).body.nodes).toMatchObject([{ scopes_on: isOn }])
  }, WAIT)
}

function told(command: Running, pattern: RegExp): Promise<void> {
  return vi.waitFor(() => expect(command.stderr).toMatch(pattern), WAIT)
}

it('follows nodes that join or restart without a token, and switches the scope off again', async () => {
  const [port = 0] = await freePorts(1)
  const oak = await start('oak', { port })
  const words = ['logs', '-f', '--scope', SCOPE, '--scope', 'fabric.router']
  const command = startMpreg(words, { MPREG_URL: oak.node.url })
  const shows = async (one: MonitoredNode, name: string) => {
    await scopeIs(true, one)
    one.node.register(name, () => 1)
    await command.printed(new RegExp(`DEBUG +${SCOPE}: registered ${name} `))
  }
  await shows(oak, 'first')
  const elm = await start('elm')
  await shows(elm, 'second')
  await oak.stop()
  await told(command, /The stream is interrupted/)
  const again = await start('oak', { port, peers: [elm.node.url] })
  await shows(again, 'third')
  await told(command, /oak has restarted/)
  await shows(elm, 'fourth')

  for (let n = 0; n < 1_200; n++) elm.node.register(`flood${n}`, () => 1)
  await told(command, /Lost \d+ lines of elm/)
  command.process.kill('SIGINT')
  const { code, stdout } = await command.finished
  expect(code).toBe(0)
  expect(stdout.match(/registered [a-z]+ /g)).toHaveLength(4)
  // The requests of the command itself stay out of its stream.
  expect(stdout).not.toMatch(/call node_report|node_report runs here/)
  await Promise.all([scopeIs(false, again), scopeIs(false, elm)])
})

it('filters the lines of all nodes, keeps them text, and names the nodes that it lacks', async () => {
  const federationConfig = { federationMode: 'permissive_bridging' } as const
  const oak = await start('oak', { ...GUARDED, federationConfig })
  const elm = await start('elm', { ...GUARDED, federationConfig })
  await start('far', { ...GUARDED, federationConfig, clusterId: 'other' })
  await leases(oak, TOKEN, { oak: 'renewed', elm: 'renewed', far: 'other_cluster' })
  // The audit log quotes the scopes in a line of the log.
  await post(elm, '/log', TOKEN, { debug_scopes: ['Needle\u001b[2J\u009b\nforged'] })
  const env = { MPREG_MONITORING_URL: oak.url, MPREG_MONITORING_TOKEN: TOKEN }
  const logs = (...words: string[]) => mpreg(['logs', ...words], env)

  await vi.waitFor(async () => {
    const { stderr, stdout } = await logs('--text', 'NEEDLE')
    expect(stdout).toMatch(/^[\d :.-]+ elm INFO [ -~]+forged\n$/)
    expect(stderr).toContain('The log of far is missing (another cluster')
  }, WAIT)
  const json = await logs('--node', 'oak', '--text', 'node started', '--json', '--for', '1s')
  expect(JSON.parse(json.stdout)).toMatchObject({ node: 'oak', level: 'INFO' })
  expect(await logs('--level', 'error', '--text', 'needle')).toMatchObject({ code: 0, stdout: '' })
  const failure = (text: string) => ({ code: 1, stderr: expect.stringContaining(text) })
  expect(await logs('-f', '--scope', 'fabric.ruoter')).toMatchObject(failure('"fabric.router"'))
  expect(await logs('--node', 'ash')).toMatchObject(failure('No node is called ash'))
  expect((await post(oak, '/mgmt/v1/logs', TOKEN, { after: { a: 1 } })).status).toBe(400)

  const agent = await connectAgent([], env)
  onTestFinished(() => agent.client.close())
  await vi.waitFor(async () => {
    const { data } = await agent.call('logs', { all_nodes: true, contains: 'needle' })
    expect(data.answer).toMatchObject({ lines: [{ node: 'elm' }], missing: [{ name: 'far' }] })
  }, WAIT)
})

it('grants through a relay only what each node grants itself', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'mpreg-logs-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const key = (name: string) => {
    writeFileSync(join(folder, name), name.repeat(20))
    return { tokenKeyFiles: join(folder, name) }
  }
  const same = { ...GUARDED, ...key('same'), monitoringReadToken: READERS }
  const oak = await start('oak', {
    ...same,
    monitoringLocalAccess: true,
    monitoringRequireToken: false,
  })
  await start('elm', same)
  await start('ash', { ...GUARDED, ...key('other'), monitoringToken: 'another' })
  await start('fir')
  const tokens = oak.node.system(tokensSystem) as NodeTokens
  const signed = await tokens.create({ name: 'ada', role: 'operator', days: 1, by: 'eve' })
  const others = { oak: 'renewed', ash: 'forbidden', fir: 'reads' }
  await leases(oak, TOKEN, { ...others, elm: 'renewed' })
  await leases(oak, signed.text, { ...others, elm: 'renewed' })
  await leases(oak, READERS, { ...others, elm: 'reads' })
  await leases(oak, undefined, { ...others, elm: 'forbidden' })
})

it('relays neither a name alone nor a token that could be guessed', async () => {
  const named = (ops: string): SettingsInput => ({
    ...GUARDED,
    monitoringToken: 'short',
    authTokens: { ops },
    peerAuthTokens: { nodes: 'of-the-nodes' },
    peerAuthToken: 'of-the-nodes',
    tokenRights: { ops: { role: 'operator' } },
  })
  const oak = await start('oak', named(TOKEN))
  await start('elm', named(TOKEN))
  await start('ash', named(READERS))
  await leases(oak, TOKEN, { oak: 'renewed', elm: 'renewed', ash: 'forbidden' })
  await leases(oak, 'short', { oak: 'renewed', elm: 'forbidden', ash: 'forbidden' })
})

it('has a private local token, which permits only the log of its own node', async () => {
  const oak = await start('oak', { monitoringToken: TOKEN })
  const elm = await start('elm', GUARDED)
  await leases(oak, undefined, { oak: 'reads', elm: 'forbidden' })
  expect((await post(elm, '/mgmt/v1/logs/local-token')).status).toBe(403)
  const { file } = (await post(oak, '/mgmt/v1/logs/local-token')).body
  expect(statSync(file).mode & 0o777).toBe(0o600)
  const { log_token: token } = JSON.parse(readFileSync(file, 'utf8'))
  expect((await localClient(oak.url.replace('127.0.0.1', 'localhost'), 60_000)).url).toBe(oak.url)
  await leases(oak, token, { oak: 'renewed' })
  expect((await post(elm, '/mgmt/v1/logs', token)).status).toBe(401)
  for (const path of ['/log', '/mgmt/v1/profiles', '/mgmt/v1/session'])
    expect((await post(oak, path, token, { token })).status, path).toBe(401)

  const other = createServer((_, response) => response.end(JSON.stringify({ file })))
  onTestFinished(() => void other.close())
  await new Promise<void>((resolve) => other.listen(0, '127.0.0.1', resolve))
  const url = `http://127.0.0.1:${(other.address() as AddressInfo).port}`
  await expect(localClient(url, 60_000)).rejects.toThrow('cannot be read')
  await oak.stop()
  expect(existsSync(file)).toBe(false)
})

it('reads a node that listens on all addresses and has no token, from its own host', async () => {
  const { url } = await start('oak', { monitoringHost: '0.0.0.0' })
  const { stderr, stdout } = await mpreg(['logs', '--url', url])
  expect(stdout).toContain('node started')
  expect(stderr).toContain('The local token shows only this node')
})
