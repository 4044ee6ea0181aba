import { describe, expect, it } from 'vitest'
import type { Examination } from '../../core/telemetry/index.ts'
import { type ProposalFacts, type ProposalWithoutVotes, proposalsDoctor } from './doctor.ts'

const open: ProposalWithoutVotes = {
  ...{
    id: 'p1',
    key: 'quota',
    proposer: 'a',
    votes: 1,
    required: 2,
    missing: ['b'],
    gone: ['b'],
    since: 5,
  },
  ended_at: null,
}

interface Case {
  readonly proposals: readonly ProposalWithoutVotes[]
  readonly finds: readonly string[]
}

const CASES: Readonly<Record<string, Case>> = {
  'proposals that get their votes': { proposals: [], finds: [] },
  'a proposal that lacks voters': {
    proposals: [open],
    finds: ['warning proposal_without_votes a p1'],
  },
  'a proposal that ended without its votes': {
    proposals: [{ ...open, gone: [], ended_at: 35 }],
    finds: ['warning proposal_without_votes a p1'],
  },
  'a proposal that ended long ago': { proposals: [{ ...open, ended_at: 1 }], finds: [] },
}

describe('the doctor on proposals', () => {
  it.each(Object.entries(CASES))('examines %s', (_what, { finds, proposals }) => {
    const nodes = [{ node_id: 'a', cluster_id: 'alpha', proposals_without_votes: proposals }]
    const exam = { nodes, isRecent: (_by: unknown, at: number) => at > 10 }
    const found = proposalsDoctor.examine(exam as unknown as Examination<ProposalFacts>)
    expect(
      found.map(({ code, node, severity, subject }) => `${severity} ${code} ${node} ${subject}`),
    ).toEqual(finds)
  })
})
