import { describe, expect, it } from 'vitest'
import { type Examination, faults } from '../../core/telemetry/index.ts'
import { type CoordinationFacts, type CoordinationNodeFacts, raftDoctor } from './doctor.ts'

type GivenFacts = Partial<CoordinationFacts> & Pick<CoordinationFacts, 'missing'>

interface Case {
  readonly members: readonly GivenFacts[]
  readonly finds: readonly string[]
}

const CASES: Readonly<Record<string, Case>> = {
  'nodes without a group': { members: [], finds: [] },
  'a group that works': {
    members: [
      { leader: 'n0', missing: [] },
      { leader: 'n0', missing: [] },
    ],
    finds: [],
  },
  'a group without a leader': {
    members: [{ missing: ['n1', 'n2'] }],
    finds: ['critical coordination_no_leader coordination'],
  },
  'a member that is away': {
    // A member counts as unreachable only if the leader reports it missing.
    members: [
      { leader: 'n0', missing: ['n2'] },
      { leader: 'n0', missing: ['n0', 'n2'] },
    ],
    finds: ['warning coordination_member_away n2'],
  },
  'a member whose storage fails': {
    members: [
      { leader: 'n0', missing: [] },
      { leader: 'n0', missing: [], stopped: 'disk full' },
    ],
    finds: ['critical coordination_member_stopped n1'],
  },
  'a member that has lost its storage, and so does not answer': {
    members: [
      { leader: 'n0', missing: ['n1'] },
      { missing: [], stopped: 'another storage', lost_storage: true },
    ],
    finds: ['critical coordination_member_stopped n1', 'warning coordination_member_away n1'],
  },
  'a member with an older copy of its log': {
    members: [
      { leader: 'n0', missing: [] },
      { leader: 'n0', missing: [], stopped: 'it ends at entry 5', older_log: true },
    ],
    finds: ['critical coordination_log_older n1'],
  },
  'a group that elects again and again': {
    members: [{ leader: 'n0', missing: [], elections: 9 }],
    finds: ['warning coordination_elections_often coordination'],
  },
  'a member with a slow disk': {
    members: [
      { leader: 'n0', missing: [], disk_ms: 3 },
      { leader: 'n0', missing: [], disk_ms: 900 },
    ],
    finds: ['warning coordination_disk_slow n1'],
  },
  'members with different settings': {
    members: [
      { leader: 'n0', missing: [], members: ['n0', 'n1'] },
      { leader: 'n0', missing: [], members: ['n1', 'n0'] },
      { leader: 'n0', missing: [], members: ['n0', 'n1'], rights: '[]' },
    ],
    finds: ['warning coordination_settings_differ n2'],
  },
  'a drain that would end the majority': {
    members: [
      { leader: 'n0', missing: ['n2'], members: ['n0', 'n1', 'n2'] },
      { leader: 'n0', missing: [], members: ['n0', 'n1', 'n2'], leaving: true },
    ],
    finds: ['warning coordination_drain_breaks n1', 'warning coordination_member_away n2'],
  },
  'a drain that leaves a majority': {
    members: [
      { leader: 'n0', missing: [], members: ['n0', 'n1', 'n2'] },
      { leader: 'n0', missing: [], members: ['n0', 'n1', 'n2'], leaving: true },
    ],
    finds: [],
  },
  'a lock that keeps requests waiting': {
    members: [
      {
        leader: 'n0',
        missing: [],
        blocking_locks: [
          { name: 'numbers', program: 'billing', since: 900, waiting: 3, callers: [] },
        ],
      },
    ],
    finds: ['warning lock_not_released numbers'],
  },
}

const NOW = 1_000

/** @param lostSeconds How long ago node a lost its link to b. */
function examined(
  members: readonly GivenFacts[],
  lostSeconds?: number,
): ReturnType<typeof raftDoctor.examine> {
  const nodes = members.map((coordination, index) => ({
    node_id: `n${index}`,
    cluster_id: 'alpha',
    wall_clock: NOW,
    coordination: { members: [], elections: 0, ...coordination },
  }))
  const link = { last_disconnect_at: lostSeconds === undefined ? null : NOW - lostSeconds }
  const sightings = new Map([['n1', [{ by: nodes[0], peer: { link } }]]])
  return raftDoctor.examine({
    nodes,
    sightings,
    isDeparted: (id: string) => id.startsWith('stopped'),
  } as unknown as Examination<CoordinationNodeFacts>)
}

describe('the doctor on coordination groups', () => {
  it.each(Object.entries(CASES))('examines %s', (_what, { finds, members }) => {
    const said = examined(members).map(
      ({ code, severity, subject }) => `${severity} ${code} ${subject}`,
    )
    expect(said.sort()).toEqual(finds.toSorted())
  })

  it('attributes a group without a leader to its unreachable members', () => {
    expect(examined([{ missing: ['n1', 'n2'] }])).toMatchObject([
      {
        effects: [
          faults.memberStopped('n1'),
          faults.nodeUnavailable('n1'),
          faults.memberStopped('n2'),
          faults.nodeUnavailable('n2'),
        ],
      },
    ])
  })

  it.each([
    [['stopped-1', 'stopped-2'], 'have been stopped', false],
    [['stopped-1', 'n2'], 'are out of reach', true],
  ])('says of the missing members %j that they %s', (missing, words, mayBeNetwork) => {
    const [found] = examined([{ missing }])
    expect(found?.detail).toBe(`These members ${words}: ${missing.join(', ')}.`)
    expect(found?.remedy.includes('network')).toBe(mayBeNetwork)
  })

  it('attributes the effects of a cut link between two members to that link', () => {
    const cut = faults.linkBroken('n0', 'n1')
    const [noLeader] = examined([{ missing: [], members: ['n0', 'n1', 'n2'] }])
    expect(noLeader?.effects).toContainEqual(cut)
    const [away] = examined([{ leader: 'n0', missing: ['n1'] }])
    expect(away?.effects).toContainEqual(cut)
  })

  it('gives a restarting member time to come back', () => {
    const leader = { leader: 'n0', missing: ['n1'] }
    const awayFor = (seconds: number) => examined([leader], seconds).map(({ code }) => code)
    expect(awayFor(2)).toEqual([])
    expect(awayFor(20)).toEqual(['coordination_member_away'])
  })
})
