import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { agreedShare, type BallotVerdict, type Voter, verdictOf } from './ballot.ts'

type Votes = Readonly<Record<string, readonly [weight: number, vote: Voter['vote']]>>

const votersOf = (votes: Votes): Voter[] =>
  Object.values(votes).map(([weight, vote]) => ({ weight, vote }))
const verdict = (votes: Votes, quorum = 0.67) =>
  verdictOf(votersOf(votes), { quorum, faultsMax: 1 })

describe('clusters that vote', () => {
  it.each<[string, BallotVerdict, Votes]>([
    ['agree with two of three', 'agreed', { a: [1, 'yes'], b: [1, 'yes'], c: [1, null] }],
    [
      'do not agree once two of three have said no',
      'not_agreed',
      { a: [1, 'yes'], b: [1, 'no'], c: [1, 'no'] },
    ],
    [
      'are not done while the rest could decide',
      'open',
      { a: [1, 'yes'], b: [1, 'no'], c: [1, null] },
    ],
    ['count by their weight', 'agreed', { a: [5, 'yes'], b: [1, 'no'], c: [1, 'no'] }],
    ['never agree without any weight', 'not_agreed', { a: [0, 'yes'], b: [0, 'yes'] }],
    [
      'go on without one that contradicts itself',
      'agreed',
      { a: [1, 'yes'], b: [1, 'yes'], c: [1, 'contradictory'] },
    ],
    [
      'fail for that reason where they then disagree',
      'faulty',
      { a: [1, 'yes'], b: [1, 'no'], c: [1, 'contradictory'] },
    ],
    [
      'fail with two of those',
      'faulty',
      { a: [9, 'yes'], b: [1, 'contradictory'], c: [1, 'contradictory'] },
    ],
  ])('%s', (_title, expected, votes) => {
    expect(verdict(votes)).toBe(expected)
  })

  it('never change an outcome by answers that come later', async () => {
    const voter = fc.record({
      weight: fc.integer({ min: 0, max: 5 }),
      now: fc.constantFrom('yes', 'no', null),
      later: fc.constantFrom('yes', 'no'),
    })
    await fc.assert(
      fc.property(
        fc.array(voter, { minLength: 1, maxLength: 7 }),
        fc.double({ min: 0.02, max: 1, noNaN: true }),
        (voters, quorum) => {
          const rules = { quorum, faultsMax: 1 }
          const now = voters.map(({ now: vote, weight }): Voter => ({ weight, vote }))
          const later = voters.map(
            ({ later: vote, now: first, weight }): Voter => ({ weight, vote: first ?? vote }),
          )
          const early = verdictOf(now, rules)
          const end = verdictOf(later, rules)
          expect(end).not.toBe('open')
          if (early !== 'open') expect(end).toBe(early)
          if (end === 'agreed') expect(agreedShare(later)).toBeGreaterThanOrEqual(quorum - 0.01)
        },
      ),
    )
  })
})
