import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { createNode, type Node, type SettingsInput } from '../../../src/node/app/index.ts'
import { endLeftovers, mpreg } from '../../support/run-mpreg.ts'

/** A node with the standard built-in functions. */
let node: Node
/** A node that answers each discovery query by echoing the query. */
let asked: Node
/** A node that does not support discovery queries. */
let bare: Node

const QUERIES = [
  'catalog_query',
  'summary_query',
  'resolver_resync',
  'discovery_access_audit',
  'catalog_watch',
  'summary_watch',
]

beforeAll(async () => {
  node = await startNode({
    monitoringEnabled: true,
    discoverySummaryExportEnabled: true,
    discoverySummaryExportIntervalSeconds: 0.2,
    discoveryResolverMode: true,
  })
  node.register('svc.market.quote', () => 1)
  asked = await startNode()
  bare = await startNode()
  for (const name of QUERIES) {
    bare.unregister(name)
    asked.unregister(name)
    const topic = name.endsWith('_watch') ? { topic: `${name.replace('_watch', '')}.changes` } : {}
    const params = { request: { type: 'dict | None', default: null } }
    asked.register(name, (request: unknown) => ({ ...topic, asked: request }), { params })
  }
})

afterAll(async () => {
  endLeftovers()
  await Promise.all([node, asked, bare].map((each) => each.stop()))
})

async function startNode(settings: SettingsInput = {}): Promise<Node> {
  const started = await createNode({
    port: 0,
    clusterId: 'oak',
    monitoringEnabled: false,
    logLevel: 'ERROR',
    ...settings,
  })
  await started.start()
  return started
}

/** Runs the command and returns the query that the node received. */
async function question(...words: string[]): Promise<unknown> {
  const { code, stderr, stdout } = await mpreg(['discovery', ...words, '--url', asked.url])
  expect({ code, stderr }).toEqual({ code: 0, stderr: '' })
  return (JSON.parse(stdout) as { asked: unknown }).asked
}

describe('mpreg discovery', () => {
  it('cluster-map shows the known nodes, with filters and pagination', async () => {
    const { code, stdout } = await mpreg(
      ['discovery', 'cluster-map', '--capability', 'rpc', '--limit', '5'],
      { MPREG_URL: node.url },
    )
    expect(code).toBe(0)
    expect(JSON.parse(stdout)).toMatchObject({
      cluster_id: 'oak',
      nodes: [{ node_id: node.url, capabilities: expect.arrayContaining(['rpc']) }],
    })
    const none = await mpreg(['discovery', 'cluster-map', '--cluster-id', 'ash', '--url', node.url])
    expect(JSON.parse(none.stdout)).toMatchObject({ nodes: [] })
  })

  it('query requests the entries of one type and supports every filter', async () => {
    expect(await question('query')).toEqual({ entry_type: 'functions' })
    const filters = [
      '--capability',
      'rpc',
      '--capability',
      'queue',
      '--tag',
      'blue',
      '--version-constraint',
      '>=2',
      '--page-token',
      '5:5',
    ]
    expect(
      await question('query', '--entry-type', 'NODES', '--viewer-cluster-id', 'ash', ...filters),
    ).toEqual({
      entry_type: 'nodes',
      viewer_cluster_id: 'ash',
      capabilities: ['rpc', 'queue'],
      tags: ['blue'],
      version_constraint: '>=2',
      page_token: '5:5',
    })
    expect(
      (await mpreg(['discovery', 'query', '--entry-type', 'trees', '--url', asked.url])).code,
    ).toBe(2)
  })

  it('summary requests ingress URLs whenever an ingress option is given', async () => {
    expect(await question('summary')).toEqual(null)
    expect(
      await question(
        'summary',
        '--service-id',
        'add',
        '--ingress-limit',
        '2',
        '--ingress-tag',
        'edge',
      ),
    ).toEqual({
      service_id: 'add',
      include_ingress: true,
      ingress_limit: 2,
      ingress_tags: ['edge'],
    })
    expect(await question('summary', '--include-ingress')).toEqual({ include_ingress: true })
    expect(await question('summary', '--no-include-ingress', '--ingress-limit', '2')).toEqual(null)
  })

  it('access-audit and resync send the corresponding requests', async () => {
    expect(await question('access-audit', '--limit', '3')).toEqual({ limit: 3 })
    expect(await question('resync')).toEqual(null)
  })

  it('watch prints what is published on the topic that the node returns, and on its subtopics', async () => {
    const watching = mpreg(['discovery', 'watch', '--summary', '--count', '2', '--url', asked.url])
    const publishing = setInterval(() => {
      asked.publish('summary.changes', { round: 'top' })
      asked.publish('summary.changes.eu', { round: 'below' })
      asked.publish('catalog.changes', { round: 'other' })
    }, 50)
    const { code, stdout } = await watching.finally(() => clearInterval(publishing))
    expect(code).toBe(0)
    const lines = stdout
      .trimEnd()
      .split('\n')
      .map((line) => JSON.parse(line) as { topic: string; timestamp: number; payload: unknown })
    expect(lines).toHaveLength(2)
    for (const line of lines)
      expect(line).toMatchObject({
        topic: expect.stringMatching(/^summary\.changes/),
        timestamp: expect.any(Number),
      })
  })

  it('watch ends after the given duration', async () => {
    expect(
      await mpreg(['discovery', 'watch', '--duration', '0.2', '--url', asked.url]),
    ).toMatchObject({ code: 0, stderr: '' })
  })

  it("fails on a node without the feature, and shows the node's error and the command to try next", async () => {
    for (const [command, fun] of [
      ['summary', 'summary_query'],
      ['query', 'catalog_query'],
      ['watch', 'catalog_watch'],
    ] as const) {
      const { code, stderr, stdout } = await mpreg(['discovery', command, '--url', bare.url])
      expect({ code, stdout }).toEqual({ code: 1, stdout: '' })
      expect(stderr).toMatch(
        new RegExp(
          `^Error 1001: Command not found: ${fun}\\n[^]*\\n\\$ mpreg discovery status\\n$`,
        ),
      )
    }
  })

  it('summary, resync and cache-stats report the state of the node', async () => {
    const ask = async (...words: string[]) => {
      const { code, stderr, stdout } = await mpreg(['discovery', ...words])
      expect({ code, stderr }).toEqual({ code: 0, stderr: '' })
      return JSON.parse(stdout)
    }
    expect(
      await ask('summary', '--namespace', 'svc', '--ingress-limit', '1', '--url', node.url),
    ).toMatchObject({
      items: [
        {
          namespace: 'svc.market',
          service_id: 'svc.market.quote',
          source_cluster: 'oak',
          health_band: 'healthy',
        },
      ],
      ingress: { oak: [node.url] },
    })
    expect(await ask('resync', '--url', node.url)).toMatchObject({
      resynced: true,
      stats: { last_seed_counts: { nodes: 1 } },
    })
    expect(await ask('cache-stats', '--url', node.monitoringUrl ?? '')).toMatchObject({
      resolver_cache: { enabled: true, query_cache: { catalog_entries: 0 } },
      summary_cache: { enabled: false, entry_counts: { summaries: 0 } },
    })
  })

  it('watch follows the changes of a node', async () => {
    const watching = mpreg([
      'discovery',
      'watch',
      '--namespace',
      'press',
      '--count',
      '1',
      '--url',
      node.url,
    ])
    let round = 0
    const changing = setInterval(() => node.register(`press.item${round++}`, () => null), 100)
    const { code, stdout } = await watching.finally(() => clearInterval(changing))
    expect(code).toBe(0)
    expect(JSON.parse(stdout)).toMatchObject({
      topic: 'mpreg.discovery.delta.press',
      // Changes that happen close together arrive in one message.
      payload: {
        counts: { functions_added: expect.toSatisfy((added) => added >= 1) },
        source_node: node.url,
      },
    })
  })

  it('status, lag and reports show what was exported, and when', async () => {
    const env = { MPREG_MONITORING_URL: node.monitoringUrl ?? '' }
    const [status, lag, exportLag, health, none] = await Promise.all([
      mpreg(['discovery', 'status'], env),
      mpreg(['discovery', 'lag'], env),
      mpreg(['report', 'export-lag', '--format', 'json'], env),
      mpreg(['report', 'namespace-health', '--format', 'json', '--namespace', 'svc.market'], env),
      mpreg(['report', 'export-lag'], env),
    ])
    expect(JSON.parse(status.stdout)).toMatchObject({
      summary: {
        summary_export: {
          enabled: true,
          export_scope: 'global',
          last_export_at: expect.any(Number),
        },
      },
      cache: { resolver_cache: { enabled: true } },
    })
    const told = {
      generated_at: expect.any(Number),
      resolver_enabled: true,
      summary_export_enabled: true,
      last_delta_at: expect.any(Number),
      delta_lag_seconds: expect.any(Number),
      last_seed_at: expect.any(Number),
      last_summary_export_at: expect.any(Number),
      summary_export_lag_seconds: expect.any(Number),
    }
    expect(JSON.parse(lag.stdout)).toMatchObject({ lag: told })
    expect({ ...exportLag, stdout: JSON.parse(exportLag.stdout) }).toEqual({
      code: 0,
      stderr: '',
      stdout: told,
    })
    expect(JSON.parse(health.stdout)).toMatchObject({
      namespaces: [
        { namespace: 'svc.market', last_export_count: 1, exports_total: expect.any(Number) },
      ],
    })
    expect(none.stdout).toMatch(/Summary Export Lag \(s\) +│ \d/)
  })

  it('requires the URL of a node', async () => {
    expect(await mpreg(['discovery', 'summary'])).toMatchObject({
      code: 2,
      stderr: expect.stringContaining('Error: Provide --url or set MPREG_URL'),
    })
  })
})
