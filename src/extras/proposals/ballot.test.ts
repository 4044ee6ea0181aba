import { describe, expect, it } from 'vitest'
import { type Ballot, requiredVotes, statusAfterVote } from './ballot.ts'

describe('the number of votes that a proposal needs', () => {
  it.each([
    [3, 0.6, 1],
    [3, 0.67, 2],
    [3, 0.5, 1],
    [1, 0.6, 1],
    [5, 1, 5],
  ])('with %d nodes and a threshold of %d is %d', (nodes, threshold, votes) =>
    expect(requiredVotes(nodes, { threshold })).toBe(votes),
  )

  it.each([
    [1, 1],
    [2, 2],
    [3, 2],
    [4, 3],
  ])('with %d nodes is a majority of %d by default', (nodes, votes) => {
    expect(requiredVotes(nodes, {})).toBe(votes)
    expect(requiredVotes(nodes, { threshold: 0.1, majority: true })).toBe(votes)
  })

  it('meets both a majority and a higher threshold', () =>
    expect(requiredVotes(5, { threshold: 1, majority: true })).toBe(5))

  it('is that of Python nodes without a majority', () =>
    expect(requiredVotes(3, { majority: false })).toBe(1))
})

describe('a proposal that needs two of three votes', () => {
  const outcome = (votes: Readonly<Record<string, boolean>>) =>
    statusAfterVote(
      { frame: { required_votes: 2 }, votes: new Map(Object.entries(votes)) } as unknown as Ballot,
      new Set(['a', 'b', 'c']),
    )

  it('is open after one vote and committed after two', () => {
    expect(outcome({ a: true })).toBe('proposed')
    expect(outcome({ a: true, b: true })).toBe('committed')
  })
  it('is rejected when two votes are against it, and not before', () => {
    expect(outcome({ a: true, b: false })).toBe('proposed')
    expect(outcome({ a: false, b: false })).toBe('rejected')
  })
})
