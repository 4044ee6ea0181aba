import { describe, expect, it } from 'vitest'
import { raftLoadProbe } from '../../../src/tools/debug/raft/load-probe.ts'
import { type GroupSnapshot, raftSizeProbe } from '../../../src/tools/debug/raft/size-probe.ts'
import { useTool } from './tool-runs.ts'

// The tests run concurrently because they mostly wait for an election.
describe('the probe of a Raft group', { concurrent: true }, () => {
  it('sees five members elect one leader, and all commands reach them', async () => {
    const { exitCode, lines, report } = await useTool(raftSizeProbe, {
      clusterSize: 5,
      replicationWaitSeconds: 1,
    })
    expect({ exitCode, lines }).toEqual({
      exitCode: 0,
      lines: [
        expect.stringMatching(
          /^raft_probe_result startup=true election=true leader=ws:\S+ commands=20\/20 replication_consistent=true$/,
        ),
      ],
    })
    const { snapshots } = report as { readonly snapshots: readonly GroupSnapshot[] }
    const terms = snapshots.map(({ states }) =>
      states.filter(({ state }) => state === 'leader').map(({ term }) => term),
    )
    for (const led of terms) expect(new Set(led).size).toBe(led.length)
    expect(snapshots.at(-1)?.leader_count).toBe(1)
  })

  it('sees a group of three take commands from three programs at once', async () => {
    const { exitCode, report } = await useTool(raftLoadProbe, {
      clusterSizes: '3',
      successThreshold: 1.1,
      // After a stall, all members campaign at once, and the next election only begins ten seconds
      // later.
      simulateXdist: true,
      postLoadReplicationWaitSeconds: 1,
    })
    const { config, results } = report as {
      readonly config: object
      readonly results: readonly {
        readonly success_rate: number
        readonly total_commands: number
        readonly batch_stats: readonly { readonly total_commands: number }[]
      }[]
    }
    expect(exitCode, JSON.stringify(results)).toBe(0)
    expect(config).toMatchObject({ success_threshold: 1 })
    const [result] = results
    expect(result?.success_rate).toBeGreaterThanOrEqual(0.7)
    expect(result?.batch_stats).toHaveLength(3)
    expect(result?.batch_stats.reduce((sum, { total_commands: total }) => sum + total, 0)).toBe(
      result?.total_commands,
    )
  })
})
