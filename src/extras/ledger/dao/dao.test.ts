import { describe, expect, it } from 'vitest'
import { createLedgerWorld, type LedgerWorld } from '../../../../test/support/ledger-world.ts'
import type { DaoConfigInit } from './config.ts'
import { createDao, type Dao } from './dao.ts'
import type { ProposalType, VoteChoice } from './organisation.ts'

const DAY = 86_400
const WEEK = 7 * DAY

function daoOf(
  world: LedgerWorld,
  powers: Readonly<Record<string, number>>,
  config: Partial<DaoConfigInit> = {},
): Dao {
  const empty = createDao(world, { name: 'Harbours', description: 'All harbours', config })
  return Object.entries(powers).reduce(
    (dao, [member_id, voting_power]) =>
      dao.addMember({ member_id, voting_power, token_balance: 1000 }),
    empty,
  )
}

/** Creates a proposal by the first member, casts these votes, and lets the voting period end. */
function voted(
  world: LedgerWorld,
  before: Dao,
  votes: Readonly<Record<string, VoteChoice>>,
  type: ProposalType = 'text_proposal',
): Dao {
  const [first = ''] = before.members.keys()
  const opened = before.propose(first, {
    proposal_id: 'p',
    proposal_type: type,
    title: 'Dredge',
    description: 'The canal',
  })
  const dao = Object.entries(votes).reduce(
    (held, [voter, choice]) => held.vote(voter, 'p', choice),
    opened,
  )
  world.now += before.config.voting_period_seconds + 1
  return dao
}

describe('an organisation', () => {
  it('counts the voting power of each voter once', () => {
    const world = createLedgerWorld()
    const dao = voted(world, daoOf(world, { anna: 100, bo: 150, cem: 50 }), {
      anna: 'for',
      bo: 'for',
      cem: 'against',
    })
    expect(dao.result('p')).toMatchObject({
      votes_for: 250,
      votes_against: 50,
      quorum_reached: true,
      proposal_passed: true,
    })
    world.now -= WEEK
    expect(() => dao.vote('anna', 'p', 'against')).toThrow(
      'Voter anna has already voted on this proposal',
    )
    expect(() => dao.vote('dora', 'p', 'for')).toThrow('Voter dora is not a member')
  })

  it.each<[Record<string, VoteChoice>, boolean, boolean]>([
    [{ a: 'for' }, false, false],
    [{ a: 'for', b: 'against', c: 'against' }, true, false],
    [{ a: 'for', b: 'for', c: 'abstain' }, true, true],
  ])(
    'with the votes %j has a quorum: %s, and passes the proposal: %s',
    (votes, hasQuorum, isPassed) => {
      const world = createLedgerWorld()
      const dao = daoOf(
        world,
        { a: 100, b: 200, c: 300, d: 400 },
        { quorum_threshold: 0.6, approval_threshold: 0.75 },
      )
      expect(voted(world, dao, votes).result('p')).toMatchObject({
        quorum_reached: hasQuorum,
        proposal_passed: isPassed,
      })
    },
  )

  it('has stricter requirements for an emergency proposal', () => {
    for (const [type, isPassed] of [
      ['emergency_action', false],
      ['text_proposal', true],
    ] as const) {
      const world = createLedgerWorld()
      const dao = voted(
        world,
        daoOf(world, { a: 1, b: 1, c: 1 }),
        { a: 'for', b: 'for', c: 'against' },
        type,
      )
      expect(dao.finalize('p').proposals.get('p')?.status).toBe(isPassed ? 'passed' : 'rejected')
    }
  })

  it('requires a deposit, allows three proposals a day, and executes each decision once', () => {
    const world = createLedgerWorld()
    const propose = (dao: Dao, id: string) =>
      dao.propose('a', { proposal_id: id, title: id, description: id })
    const dao = ['1', '2', '3'].reduce(propose, daoOf(world, { a: 1, b: 1 }))
    expect(dao.members.get('a')?.token_balance).toBe(700)
    expect(() => propose(dao, '4')).toThrow('Proposal cooldown period not satisfied')
    const agreed = dao.vote('a', '1', 'for')
    expect(() => agreed.finalize('1')).toThrow('Voting period has not ended')
    world.now += WEEK + 1
    expect(() => agreed.vote('b', '1', 'for')).toThrow('Proposal is not in active voting period')
    const passed = agreed.finalize('1')
    expect(() => passed.execute('1', 'b')).toThrow('Proposal cannot be executed yet')
    world.now += 2 * DAY
    const done = passed.execute('1', 'b')
    expect(() => done.execute('1', 'b')).toThrow('Proposal cannot be executed yet')
    expect(() => done.finalize('1')).toThrow('Proposal 1 has already ended: it is executed')
  })

  it('returns deposits and freezes the total power used for the quorum, if its rules say so', () => {
    const world = createLedgerWorld()
    const rules = { returns_deposits: true, keeps_total_power: true, quorum_threshold: 0.5 }
    const opened = daoOf(world, { a: 1, b: 1 }, rules).propose('a', {
      proposal_id: 'p',
      title: 'x',
      description: 'y',
    })
    const later = opened.vote('a', 'p', 'for').addMember({ member_id: 'c', voting_power: 100 })
    const unheard = later.propose('b', { proposal_id: 'q', title: 'x', description: 'y' })
    world.now += WEEK + 1
    const ended = unheard.finalize('p').finalize('q')
    expect([ended.proposals.get('p')?.status, ended.proposals.get('q')?.status]).toEqual([
      'passed',
      'rejected',
    ])
    expect([
      ended.members.get('a')?.token_balance,
      ended.members.get('b')?.token_balance,
      ended.treasury_balance,
    ]).toEqual([1000, 900, 100])
  })

  it('records a failed execution, after which the decision can be retried', () => {
    const world = createLedgerWorld()
    const passed = voted(world, daoOf(world, { a: 1 }, { execution_delay_seconds: 0 }), {
      a: 'for',
    }).finalize('p')
    const failed = passed.execute('p', 'a', { error: 'no dredger' })
    expect(failed.executions.get('p')).toMatchObject({
      execution_status: 'failed',
      error_message: 'no dredger',
    })
    expect(failed.execute('p', 'a').executions.get('p')).toMatchObject({
      execution_status: 'executed',
    })
  })

  it.each<[object, string]>([
    [{ voting_period_seconds: 0 }, 'Voting period must be positive'],
    [{ quorum_threshold: 1.1 }, 'Quorum threshold must be between 0 and 1'],
    [{ dao_type: 'club' }, "'club' is not a type of organisation"],
  ])('with the rule %j is refused', (config, message) => {
    expect(() => createDao(createLedgerWorld(), { name: 'x', description: 'y', config })).toThrow(
      message,
    )
  })
})
