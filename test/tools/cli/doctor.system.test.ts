/**
 * Checks that `mpreg doctor` agrees with the dashboard of the node that it queries: it reports the
 * same problems under the same names, with commands that work as printed.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe, expect, it } from 'vitest'
import { endLeftovers, mpreg } from '../../support/run-mpreg.ts'
import { type FakeMonitoring, startFakeMonitoring } from './fake-monitoring.ts'
import { healthyFacts } from './sample-facts.ts'

const directory = mkdtempSync(join(tmpdir(), 'mpreg-doctor-'))
const tokenFile = join(directory, 'token')
writeFileSync(tokenFile, 'secret\n')
const services: FakeMonitoring[] = []

afterAll(async () => {
  endLeftovers()
  await Promise.all(services.map((service) => service.close()))
  rmSync(directory, { recursive: true, force: true })
})

const HEALTH = { status: 'healthy', nodes_pending: 0 }

/** Starts two nodes. The doctor queries the first one, which reports the given problems. */
async function startFabric(
  known: object,
  token?: string,
  uptimeSeconds = 3_600,
): Promise<FakeMonitoring> {
  const [first, second] = await Promise.all([
    startFakeMonitoring({}, token),
    startFakeMonitoring({}, token),
  ])
  services.push(first, second)
  const a = { node_id: 'ws://a:1', monitoring_url: first.url }
  const b = { node_id: 'ws://b:1', monitoring_url: second.url }
  const tell = (service: FakeMonitoring, diagnosis: object) =>
    service.answers.set('/diagnosis', { body: { status: 'ok', diagnosis } })
  tell(first, { ...healthyFacts(a, [b]), uptime_seconds: uptimeSeconds })
  tell(second, healthyFacts(b, [a]))
  first.answers.set('/mgmt/v1/problems', { body: { health: HEALTH, problems: [], ...known } })
  first.answers.set('/mgmt/v1/nodes', {
    body: { columns: { node_id: ['ws://a:1', 'ws://b:1'], name: ['eu-web-1', 'eu-web-2'] } },
  })
  return first
}

const problem = (code: string, severity: string, node: string) => ({
  id: `${code}-1-t2v5x1`,
  code,
  severity,
  summary: `Node ${node} has ${code}.`,
  remedy: `Mend ${node}.`,
  command: `mpreg explain peer ${node}`,
  subjects: [{ kind: 'node', id: node, text: node }],
  since: 1_800_000_000,
  last_at: 1_800_000_000,
  until: null,
  nodes: [node],
  nodes_count: 1,
  evidence: [`${node}: seen`],
  consequences: [],
  acknowledged: null,
})

describe('mpreg doctor on a fabric with tokens', () => {
  it('reaches a verdict with the token of one node, using what the other nodes report to that node', async () => {
    const { url } = await startFabric({}, 'secret')
    expect(await mpreg(['doctor', '--url', url, '--token-file', tokenFile])).toEqual({
      code: 0,
      stdout: 'healthy\n',
      stderr:
        'Nodes examined: 1. 1 more are known only from their reports to it, because they require the token. Pass --share-token to send it.\n',
    })
    for (const name of ['MPREG_TOKEN', 'MPREG_MONITORING_TOKEN']) {
      expect(await mpreg(['doctor', '--url', url], { [name]: 'secret' })).toMatchObject({ code: 0 })
    }
    expect(
      (await mpreg(['doctor', '--url', url, '--token-file', tokenFile, '--share-token'])).stderr,
    ).toBe('Nodes examined: 2.\n')
  })

  it('asks for the token if it is missing or rejected, and does not report that as a fault', async () => {
    const { url } = await startFabric({}, 'secret')
    const without = await mpreg(['doctor', '--url', url])
    expect(without).toMatchObject({ code: 2, stdout: '' })
    expect(without.stderr).toContain(`Error: ${url} answers only with its monitoring token.`)
    expect(without.stderr).toContain('--token-file')
    const wrong = await mpreg(['doctor', '--url', url, '--token', 'wrong'])
    expect(wrong).toMatchObject({ code: 2, stdout: '' })
    expect(wrong.stderr).toContain(`Error: ${url} refuses this token`)
    // This also holds if an unreachable node is named too: given the token, the running node could
    // explain why the other is down.
    const beside = await mpreg(['doctor', '--url', 'http://127.0.0.1:1', '--url', url])
    expect(beside).toMatchObject({ code: 2, stdout: '' })
    expect(beside.stderr).toContain(`Error: ${url} answers only with its monitoring token.`)
  })
})

describe('mpreg doctor on a node that does not answer', () => {
  const silent = async (): Promise<string> => {
    const service = await startFakeMonitoring({ '/diagnosis': () => {} })
    services.push(service)
    return service.url
  }
  const ask = async (url: string, registry: string) =>
    mpreg(['doctor', '--timeout', '3', '--url', url], { MPREG_REGISTRY: registry })

  it('suggests a registered node to query instead', async () => {
    const registry = join(directory, 'registry.json')
    const cluster = {
      ...{ cluster_id: 'eu', cluster_name: 'EU', region: 'eu', server_url: 'ws://127.0.0.1:7000' },
      ...{ bridge_url: 'ws://127.0.0.1:7000', resilience: false, registered_at: 1_800_000_000 },
      ...{ tags: {}, resources: [] },
    }
    writeFileSync(registry, JSON.stringify({ version: 1, clusters: { eu: cluster } }))
    const { code, stderr, stdout } = await ask(await silent(), registry)
    expect(code).toBe(1)
    expect(stdout).toMatch(/^critical: Node http:\S+ accepts connections but does not answer/)
    expect(stdout).toContain('  $ mpreg doctor --url ws://127.0.0.1:7000\n')
    expect(stderr).toContain('No node has answered')
  })

  it('suggests no command that would query the same node if it knows no other node', async () => {
    const { stderr, stdout } = await ask(await silent(), join(directory, 'none.json'))
    expect(stdout).not.toContain('$ mpreg')
    expect(stderr).toContain('Name another node of the fabric with --url')
  })

  it('queries the other nodes that were given', async () => {
    const { url } = await startFabric({})
    const { code, stderr, stdout } = await mpreg([
      ...['doctor', '--url', 'ws://127.0.0.1:1', '--url', url],
    ])
    expect({ code, stdout }).toEqual({ code: 0, stdout: 'healthy\n' })
    expect(stderr).toContain('The node at ws://127.0.0.1:1 cannot be asked')
  })
})

describe('mpreg doctor compared with the dashboard', () => {
  it('lists the same problems in the same order, with node names', async () => {
    const problems = [
      problem('peer_vanished', 'critical', 'ws://b:1'),
      problem('clock_skewed', 'warning', 'ws://a:1'),
    ]
    const { url } = await startFabric({ problems })
    const { code, stdout } = await mpreg(['doctor', '--url', url])
    expect(code).toBe(1)
    expect(stdout.match(/^(critical|warning): .*$/gm)).toEqual([
      'critical: Node eu-web-2 has peer_vanished.',
      'warning: Node eu-web-1 has clock_skewed.',
    ])
    expect(stdout).toContain(
      'peer_vanished at ws://b:1\n  - eu-web-2: seen\n  what to do: Mend eu-web-2.',
    )
  })

  it('prints commands that work as printed', async () => {
    const problems = [problem('peer_vanished', 'critical', 'ws://b:1')]
    const { url } = await startFabric({ problems }, 'secret')
    const withOptions = await mpreg(['doctor', '--url', url, '--token-file', tokenFile])
    expect(withOptions.stdout).toContain(
      `  $ mpreg explain peer ws://b:1 --url ${url} --token-file ${tokenFile}\n`,
    )
    const byEnvironment = await mpreg(['doctor'], {
      MPREG_MONITORING_URL: url,
      MPREG_MONITORING_TOKEN: 'secret',
    })
    expect(byEnvironment.stdout).toContain('  $ mpreg explain peer ws://b:1\n')
  })

  it("prints the command that opens a problem's bad trace", async () => {
    const traces = { bad: '4bf92f35'.repeat(4), good: '91c0aa17'.repeat(4) }
    const problems = [{ ...problem('function_failing', 'critical', 'ws://b:1'), traces }]
    const { url } = await startFabric({ problems })
    const { stdout } = await mpreg(['doctor', '--url', url])
    expect(stdout).toContain(
      `  $ mpreg trace show ${traces.bad} --beside ${traces.good} --url ${url}\n`,
    )
  })

  it('does not say "healthy" before the node has heard from the other nodes', async () => {
    const health = { ...HEALTH, nodes_pending: 1 }
    const old = await startFabric({ health })
    // For a node that has been up for a while, the facts collected from all nodes are enough for
    // the verdict.
    expect((await mpreg(['doctor', '--url', old.url])).stdout).toBe('healthy\n')
    const young = await startFabric({ health }, undefined, 2)
    expect(await mpreg(['doctor', '--url', young.url])).toMatchObject({
      code: 0,
      stdout:
        'no faults found so far, but 1 node has not reported yet. Ask again in a few seconds\n',
    })
  })
})
