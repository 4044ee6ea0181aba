import { describe, expect, it } from 'vitest'
import type { Examination } from '../../../core/telemetry/index.ts'
import { type DefaultGroupFacts, type DefaultGroupNodeFacts, defaultGroupDoctor } from './doctor.ts'

interface Case {
  readonly members: readonly DefaultGroupFacts[]
  readonly finds: readonly string[]
}

const GOOD: DefaultGroupFacts = { leader: 'n0', missing: [], entries: 10 }

const CASES: Readonly<Record<string, Case>> = {
  'nodes without such a group': { members: [], finds: [] },
  'programs that share a state': { members: [GOOD, GOOD], finds: [] },
  'programs without a leader': {
    members: [{ missing: ['n1', 'n2'], entries: 0 }],
    finds: ['critical raft_no_leader raft'],
  },
  'a program whose member has stopped': {
    members: [GOOD, { ...GOOD, stopped: 'disk full' }],
    finds: ['critical raft_member_stopped n1'],
  },
  'a Python member without a log': {
    members: [GOOD, { ...GOOD, behind: [{ node: 'p1', entries: 0, has_log: false }] }],
    finds: ['warning raft_member_behind p1'],
  },
  'a member that does not catch up': {
    members: [{ ...GOOD, behind: [{ node: 'n1', entries: 40, has_log: true }] }, GOOD],
    finds: ['warning raft_member_behind n1'],
  },
  'a log that has become long': {
    members: [{ ...GOOD, entries: 1_200_000 }, GOOD],
    finds: ['warning raft_log_long raft'],
  },
}

describe('the doctor on applications that share state', () => {
  it.each(Object.entries(CASES))('examines %s', (_what, { finds, members }) => {
    const nodes = members.map((raft, index) => ({
      node_id: `n${index}`,
      cluster_id: 'alpha',
      raft,
    }))
    const found = defaultGroupDoctor.examine({
      nodes,
    } as unknown as Examination<DefaultGroupNodeFacts>)
    expect(found.map(({ code, severity, subject }) => `${severity} ${code} ${subject}`)).toEqual(
      finds,
    )
  })
})
