/**
 * Tests the tools that start fabrics, at the sizes given in the guide. The manifests of the debug
 * tools repeat some of these tests.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { churnTrace } from '../../../src/tools/debug/fabric/churn-trace.ts'
import { discoveryChaos } from '../../../src/tools/debug/fabric/discovery-chaos.ts'
import { discoveryLoad } from '../../../src/tools/debug/fabric/discovery-load.ts'
import { goodbyeReentry } from '../../../src/tools/debug/fabric/goodbye-reentry.ts'
import { hierarchySweep } from '../../../src/tools/debug/fabric/hierarchy-probe.ts'
import { shapes } from '../../../src/tools/debug/fabric/layout.ts'
import { multiHub } from '../../../src/tools/debug/fabric/multi-hub.ts'
import { topologyProbe } from '../../../src/tools/debug/fabric/topology-probe.ts'
import { raftSizeProbe } from '../../../src/tools/debug/raft/size-probe.ts'
import { useTool } from './tool-runs.ts'

let folder: string
beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'mpreg-fabrics-'))
})
afterAll(() => rmSync(folder, { recursive: true, force: true }))

describe('discovery', () => {
  it('twelve nodes around three hubs converge', async () => {
    expect(await useTool(multiHub, { nodes: 12 })).toMatchObject({ exitCode: 0 })
  })

  it('thirty nodes around three hubs converge', async () => {
    expect(await useTool(multiHub, { nodes: 30, sampleIntervalSeconds: 1 })).toMatchObject({
      exitCode: 0,
    })
  })

  it('twenty nodes in a star converge', async () => {
    expect(
      await useTool(topologyProbe, {
        nodes: 20,
        untilConverged: true,
        concurrencyFactor: 10,
        durationSeconds: 300,
        sampleIntervalSeconds: 1,
      }),
    ).toMatchObject({ exitCode: 0 })
  })

  it.each(shapes)('ten nodes arranged as %s know all others', async (topology) => {
    const { exitCode, report } = await useTool(topologyProbe, {
      topology,
      nodes: 10,
      untilConverged: true,
      concurrencyFactor: 10,
      durationSeconds: 300,
      sampleIntervalSeconds: 1,
    })
    const row = { missing_function_catalog: [], discovered_function_catalog: 9 }
    expect({ exitCode, report }).toMatchObject({
      exitCode: 0,
      report: { result: { converged: true, nodes: Array(10).fill(row) } },
    })
  })
})

describe('a Raft group', () => {
  it.each([9, 11])('of %d members elects one leader and replicates', async (clusterSize) => {
    expect(await useTool(raftSizeProbe, { clusterSize, replicationWaitSeconds: 60 })).toMatchObject(
      { exitCode: 0 },
    )
  })
})

describe('churn', () => {
  it('two of twelve nodes are replaced, again and again', async () => {
    const { exitCode, report } = await useTool(churnTrace, { repeat: 5 })
    expect({ exitCode, report }).toMatchObject({
      exitCode: 0,
      report: { last_peer_count: 11, left_without_goodbye: [] },
    })
  })

  it('two of twelve nodes are killed', async () => {
    expect(await useTool(churnTrace, { kill: true })).toMatchObject({
      exitCode: 0,
      report: {
        success: true,
        last_peer_count: 11,
        departed_urls: Array(2).fill(expect.any(String)),
      },
    })
  })

  it('a node that said goodbye comes back after its grace period', async () => {
    const { exitCode, report } = await useTool(goodbyeReentry, {})
    expect({ exitCode, report }).toMatchObject({ exitCode: 0, report: { problems: [] } })
    const { readmitted } = report as { readmitted: { readmitted_at_seconds: number }[] }
    for (const { readmitted_at_seconds: at } of readmitted) expect(at).toBeGreaterThanOrEqual(4.9)
  })
})

describe('a hierarchy', () => {
  it('is swept with two times to settle, twice each', async () => {
    const { exitCode, report } = await useTool(hierarchySweep, {
      convergenceSeconds: ['2', '1', '2'],
      runsPerConvergence: 2,
      outputDir: folder,
    })
    const scenario = {
      run_count: 2,
      propagation_pass_count: 2,
      runs: [{ exit_code: 0 }, { exit_code: 0 }],
    }
    expect({ exitCode, report }).toMatchObject({
      exitCode: 0,
      report: {
        scenarios: [
          { initial_convergence_seconds: 1, ...scenario },
          { initial_convergence_seconds: 2, ...scenario },
        ],
      },
    })
  })
})

describe('questions about services', () => {
  it('are answered while nodes restart for 20 s, but for those around a restart', async () => {
    const { exitCode, report } = await useTool(discoveryChaos, { restartResolver: true })
    const { errors, restarts } = report as {
      errors: { elapsed_seconds: number }[]
      restarts: { stopped_at_seconds: number; back_at_seconds: number }[]
    }
    expect(exitCode).toBe(0)
    expect(restarts.length).toBeGreaterThanOrEqual(3)
    const isAround = (at: number) =>
      restarts.some((one) => at >= one.stopped_at_seconds && at <= one.back_at_seconds + 5)
    expect(errors.filter(({ elapsed_seconds: at }) => !isAround(at))).toEqual([])
  })

  it('are answered under load', async () => {
    expect(await useTool(discoveryLoad, {})).toMatchObject({
      exitCode: 0,
      report: { error_rate: 0, commands: [{}, {}] },
    })
  })
})
