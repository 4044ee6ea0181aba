/**
 * Tests the tools that start fabrics, with the fewest nodes and shortest times that prove the
 * point. fabrics.long.test.ts uses the sizes given in the guide. The tests mostly wait, so they run
 * concurrently.
 */
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { createServer, type Server } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { createTestFabric } from '../../../src/testing.ts'
import { traceChurn } from '../../../src/tools/debug/fabric/churn-trace.ts'
import { discoveryChaos } from '../../../src/tools/debug/fabric/discovery-chaos.ts'
import { discoveryLoad } from '../../../src/tools/debug/fabric/discovery-load.ts'
import {
  topologySummary,
  traceSummary,
} from '../../../src/tools/debug/fabric/discovery-summaries.ts'
import { distributionOf } from '../../../src/tools/debug/fabric/distribution.ts'
import { fabricLab } from '../../../src/tools/debug/fabric/fabric-lab.ts'
import { goodbyeReentry } from '../../../src/tools/debug/fabric/goodbye-reentry.ts'
import { hierarchySweep } from '../../../src/tools/debug/fabric/hierarchy-probe.ts'
import { layout, shapes } from '../../../src/tools/debug/fabric/layout.ts'
import { multiHub } from '../../../src/tools/debug/fabric/multi-hub.ts'
import { leaks } from '../../../src/tools/debug/fabric/scenarios/leaks.ts'
import { spreadProbe } from '../../../src/tools/debug/fabric/spread-probe.ts'
import { topologyProbe } from '../../../src/tools/debug/fabric/topology-probe.ts'
import { writeReport } from '../../../src/tools/debug/report.ts'
import { endLeftovers, startMpreg } from '../../support/run-mpreg.ts'
import { quietly, useTool } from './tool-runs.ts'

let folder: string
beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'mpreg-fabrics-'))
})
afterAll(() => {
  endLeftovers()
  rmSync(folder, { recursive: true, force: true })
})

const QUICK = { sampleIntervalSeconds: 0.2, gossipInterval: 0.2 }

describe('nodes find one another', { concurrent: true }, () => {
  it('around three hubs', async () => {
    const { exitCode, lines, report } = await useTool(multiHub, { nodes: 6, ...QUICK })
    expect({ exitCode, lines }).toEqual({
      exitCode: 0,
      lines: [expect.stringMatching(/^CONVERGED in [\d.]+s$/)],
    })
    const { snapshots } = report as { snapshots: Record<string, number>[] }
    const names = Object.keys(snapshots.at(-1) ?? {})
    for (const part of ['min', 'avg', 'max'])
      expect(names.filter((name) => name.startsWith(`${part}_`))).toHaveLength(19)
    const file = join(folder, 'hubs.json')
    writeReport(file, report)
    const summary = await useTool(traceSummary, { report: file })
    expect(summary.lines).toContainEqual(
      expect.stringMatching(/^first_met_seconds= function_catalog=[\d.]+ /),
    )
  })

  it('and the ten that know the fewest peers are listed', async () => {
    using fabric = await createTestFabric({ nodes: 12, seed: 1 })
    const states = fabric.live.flatMap((index) => fabric.node(index).debugSnapshot() ?? [])
    expect(states).toHaveLength(12)
    const distribution = distributionOf(states)
    expect(distribution.lowest_nodes).toHaveLength(10)
    for (const [name, list] of Object.entries(distribution))
      expect(list.length, name).toBeLessThanOrEqual(10)
    for (const { missing_peers: missing } of distribution.missing_peers_for_lowest_nodes)
      expect(missing).toHaveLength(10)
  })

  it.each(shapes)('when joined one after another as %s', (shape) => {
    const { nodes, seeds } = layout(shape, 10)
    const reached = new Set([0])
    for (let index = 1; index < nodes; index++)
      if (seeds(index).some((seed) => reached.has(seed))) reached.add(index)
    expect(reached.size).toBe(nodes)
  })

  it('when arranged as a ring', async () => {
    const found = await useTool(topologyProbe, {
      topology: 'RING',
      nodes: 4,
      untilConverged: true,
      concurrencyFactor: 10,
      ...QUICK,
    })
    const row = { missing_function_catalog: [], discovered_function_catalog: 3 }
    expect(found).toMatchObject({
      exitCode: 0,
      report: { result: { converged: true, nodes: Array(4).fill(row) } },
    })
    const file = join(folder, 'ring.json')
    writeReport(file, found.report)
    const { lines } = await useTool(topologySummary, { report: file })
    expect(lines.slice(-2)).toEqual([
      expect.stringMatching(/^at_timeout= elapsed_seconds=/),
      expect.stringMatching(/^final= elapsed_seconds=/),
    ])
  })

  it('or there is no verdict if no node can start', async () => {
    await expect(useTool(topologyProbe, { nodes: 4, logLevel: 'LOUD' })).rejects.toThrow(
      /^no node can start: logLevel: /,
    )
  })

  it('and all five learn of a new function', async () => {
    const { exitCode, report } = await useTool(spreadProbe, {
      sizes: '5',
      extendedPropagationTimeoutSeconds: 200,
    })
    expect({ exitCode, report }).toMatchObject({
      exitCode: 0,
      report: { results: [{ size: 5, converged_to_100: true }] },
    })
    const [result] = (
      report as { results: { success_at_70_seconds: number; success_at_100_seconds: number }[] }
    ).results
    expect(result?.success_at_70_seconds).toBeLessThanOrEqual(result?.success_at_100_seconds ?? 0)
  })

  it('in three tiers, even after coordinators have failed', async () => {
    const patience = { propagationDurationSeconds: 120, postFaultDurationSeconds: 120 }
    const sweep = {
      ...patience,
      convergenceSeconds: ['0.5'],
      runsPerConvergence: 1,
      sampleIntervalSeconds: 0.2,
      outputDir: join(folder, 'sweep'),
    }
    const { exitCode, report } = await useTool(hierarchySweep, sweep)
    expect({ exitCode, report }).toMatchObject({
      exitCode: 0,
      report: { scenarios: [{ run_count: 1, propagation_pass_count: 1 }] },
    })
    const { output_dir: session } = report as { output_dir: string }
    expect(readdirSync(session).sort()).toEqual(['convergence_0.5s', 'sweep_report.json'])
    const probe = JSON.parse(readFileSync(join(session, 'convergence_0.5s/run_001.json'), 'utf8'))
    const failed = ['Regional-2-1', 'Local-2-1']
    expect(probe).toMatchObject({
      total_nodes: 24,
      bridge_count: 6,
      failed_coordinators: failed,
      surviving_component_sizes: [22],
    })
    expect(probe.propagation_peak).toBeGreaterThanOrEqual(0.45)
  })
})

describe('nodes that leave', { concurrent: true }, () => {
  const churn = {
    initialSize: 4,
    replacements: 1,
    repeat: 1,
    kill: false,
    return: false,
    timeoutSeconds: 60,
    sampleIntervalSeconds: 0.05,
  }

  it('disappear from the view of every node', async () => {
    const { exitCode, report } = await traceChurn(churn, quietly, (fabric, index) =>
      fabric.stop(index),
    )
    expect({ exitCode, report }).toMatchObject({
      exitCode: 0,
      report: { success: true, last_peer_count: 3, left_without_goodbye: [] },
    })
    expect(report.snapshots.at(-1)).toMatchObject({
      departed_in_peer_list: [],
      departed_in_directory: [],
    })
  })

  it('are reported if their goodbye is lost', async () => {
    const { exitCode, lines, report } = await traceChurn(
      { ...churn, timeoutSeconds: 0.1 },
      quietly,
      (fabric, index) => fabric.crash(index),
    )
    expect({ exitCode, report }).toMatchObject({
      exitCode: 1,
      report: { success: false, left_without_goodbye: report.departed_urls },
    })
    expect(lines[0]).toMatch(/^the goodbye of ws:\S+ did not reach ws:/)
  })

  it('are readmitted at once as a new process', async () => {
    const { exitCode, report } = await useTool(goodbyeReentry, {
      newInstance: true,
      observeSeconds: 60,
      graceSeconds: 60,
      settleSeconds: 60,
    })
    expect({ exitCode, report }).toMatchObject({
      exitCode: 0,
      report: { problems: [], readmitted: [{}, {}] },
    })
  })
})

describe('service discovery queries', { concurrent: true }, () => {
  it('are answered under load', async () => {
    const { exitCode, report } = await useTool(discoveryLoad, { duration: 0.3, featureNodes: 1 })
    const rows = [
      { command: 'catalog_query', errors: 0 },
      { command: 'summary_query', errors: 0 },
    ]
    expect({ exitCode, report }).toMatchObject({
      exitCode: 0,
      report: { error_rate: 0, commands: rows },
    })
  })

  it('are answered while nodes restart', async () => {
    const flags = {
      featureNodes: 2,
      duration: 2,
      restartInterval: 0.2,
      queryInterval: 0.1,
      restartResolver: true,
      maxOutageSeconds: 60,
    }
    const { exitCode, report } = await useTool(discoveryChaos, flags)
    expect({ exitCode, report }).toMatchObject({
      exitCode: 0,
      report: { restarts: expect.arrayContaining([expect.anything()]) },
    })
  })
})

// These tests do not run concurrently: the lab waits at most 60 s for a change, and on a busy
// machine the large fabrics above can starve this event loop.
describe('the fabric lab', () => {
  it.each(['memory', 'ports', 'replication'])('measures %s', async (scenario) => {
    const { exitCode, report } = await useTool(fabricLab, { scenario, nodes: 2 })
    expect({ exitCode, report }).toMatchObject({
      exitCode: 0,
      report: { config: { scenario, nodes: 2 } },
    })
  })
})

it('Ctrl-C stops the nodes of a tool, and releases their ports', {
  concurrent: true,
}, async () => {
  const locksIn = () =>
    readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter((name) =>
      name.endsWith('.lock'),
    )
  const words = [
    'debug',
    'discovery-chaos-harness',
    '--feature-nodes',
    '2',
    '--duration',
    '1000',
    '--restart-interval',
    '0.1',
  ]
  // The tool does not see the port locks of concurrent tests, so it takes its ports from the part
  // of the range that is reserved for another worker.
  const tool = startMpreg(words, { MPREG_PORT_LOCK_DIR: folder, VITEST_POOL_ID: '19' })
  // The tool must also release the ports of a node that is currently down and about to restart.
  await tool.printed(/^restarting /m)
  expect(locksIn()).not.toEqual([])
  tool.process.kill('SIGINT')
  expect(await tool.finished).toMatchObject({
    code: 2,
    // On a busy machine, the nodes may also log warnings.
    stderr: expect.stringMatching(/^Interrupted: there is no verdict\.$/m),
  })
  expect(locksIn()).toEqual([])
})

// This test runs alone because it inspects everything that this process has open.
it('reports the resources that nodes leave open when they stop', async () => {
  const servers: Server[] = []
  const prepare = () => void servers.push(createServer().listen(0, '127.0.0.1'))
  const { exitCode, lines } = await leaks({
    ...quietly,
    lab: { nodes: 1, prepare, signal: quietly.signal },
  })
  for (const server of servers) server.close()
  expect({ exitCode, lines }).toMatchObject({
    exitCode: 1,
    lines: expect.arrayContaining(['ports: 2 left open after 2 rounds']),
  })
})
