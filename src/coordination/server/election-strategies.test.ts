import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../../core/base/index.ts'
import { NoMajorityError } from '../../core/wire/index.ts'
import { createProgramGroup } from './default-group/program-group.ts'
import { type Outcome, programMachine } from './default-group/program-machine.ts'
import {
  clusterFitness,
  metricElection,
  namespaceLeaders,
  quorumElection,
  raftElection,
} from './election-strategies.ts'
import { Group } from './raft/group.ts'
import { mixedTiming, RAFT_TIMES } from './raft/mixed-timing.ts'

const BEST = { cacheHitRate: 1, activeConnections: 5000 }

describe('the fitness of a cluster', () => {
  it('is computed from its metrics', () => {
    expect(clusterFitness({})).toBe(60)
    const some = {
      cpuUsage: 0.2,
      memoryUsage: 0.3,
      cacheHitRate: 0.9,
      activeConnections: 500,
      networkLatencyMs: 100,
    }
    expect(clusterFitness(some)).toBeCloseTo(77.5)
    expect(clusterFitness(BEST)).toBe(100)
  })
})

describe('the preferred leader', () => {
  it('is the fittest cluster, with ties going to the first known (metric election) or the last by name (quorum election)', async () => {
    const byMetrics = metricElection('a')
    for (const cluster of ['c', 'b']) byMetrics.updateMetrics(cluster, BEST)
    expect(await byMetrics.electLeader('shop')).toBe('c')
    const byQuorum = quorumElection('a')
    byQuorum.updateMetrics('b', BEST)
    expect(await byQuorum.electLeader('shop')).toBe('a')
    byQuorum.updateMetrics('c', BEST)
    expect(await byQuorum.electLeader('shop')).toBe('c')
  })

  it('is kept for each namespace until it steps down', async () => {
    const election = metricElection('a')
    const leaders = namespaceLeaders(election)
    expect(await leaders.leaderOf('shop')).toBe('a')
    expect(election.isLeader('shop')).toBe(true)
    leaders.updateMetrics('b', BEST)
    expect(await leaders.leaderOf('shop')).toBe('a')
    expect(await leaders.electAgain('shop')).toBe('b')
    expect([...leaders.all()]).toEqual([['shop', 'b']])
    election.stepDown('shop')
    expect(election.currentLeader('shop')).toBeNull()
  })

  it('requires valid names and metrics', async () => {
    const election = metricElection('a')
    expect(() => election.updateMetrics('b', { cpuUsage: 80 })).toThrow(
      "'cpuUsage' of the metrics of cluster b must be a number from 0 to 1",
    )
    await expect(election.electLeader('')).rejects.toThrow('a namespace needs a name')
    expect(() => quorumElection('a', { quorumSize: 0 })).toThrow(
      'quorumSize must be a whole number from 1',
    )
  })
})

describe('the leader that a Raft group elects', () => {
  it('does not exist while the other members do not answer', async () => {
    const env = createVirtualEnv({ seed: 1 })
    const program = createProgramGroup(env, () => 'a', {
      apply: () => undefined,
      snapshot: () => '',
      restore() {},
    })
    const members = { voters: ['a', 'b', 'c'], learners: [] }
    const group = new Group<Outcome>(
      {
        env,
        timing: mixedTiming(3, 'a', RAFT_TIMES),
        store: { write: async () => {} },
        machine: programMachine(program.machine, env.log),
        send() {},
        changed: program.changed,
        ended() {},
        refused() {},
      },
      { id: 'a', members, term: 0, votedFor: null, snapshot: undefined, entries: [] },
    )
    program.begin(group)
    group.start(false)
    const election = raftElection(program.api, { leaderWaitMs: 5_000 })
    let failure: unknown
    election.electLeader('shop').catch((error) => {
      failure = error
    })
    await env.advance(4_900)
    expect(failure).toBeUndefined()
    await env.advance(200)
    expect(failure).toBeInstanceOf(NoMajorityError)
    expect(election.currentLeader('shop')).toBeNull()
    expect(group.member.term).toBeGreaterThan(1)
  })
})
