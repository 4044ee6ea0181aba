import { describe, expect, it } from 'vitest'
import { mixedTiming, RAFT_TIMES } from './mixed-timing.ts'

describe('the timeouts of a group with Python members', () => {
  it('match those of the Python implementation for each group size', () => {
    const windowOf = (members: number) => {
      const { electionMaxMs, electionMinMs } = mixedTiming(members, '', RAFT_TIMES)
      return [electionMinMs, electionMaxMs].map((ms) => (ms / 1000).toFixed(4))
    }
    expect([1, 3, 5, 7, 15].map(windowOf)).toEqual([
      ['0.1500', '0.3000'],
      ['0.1500', '0.3000'],
      ['0.1936', '0.3873'],
      ['0.2291', '0.4583'],
      ['0.3354', '0.6708'],
    ])
    expect(
      [3, 5, 7, 15].map((members) =>
        Math.round(mixedTiming(members, '', RAFT_TIMES).quorumTimeoutMs(60_000)),
      ),
    ).toEqual([360, 450, 551, 842])
  })

  it('grow with each failed election', () => {
    const { backOffMs } = mixedTiming(3, '', RAFT_TIMES)
    expect([0, 1, 4, 5, 9].map((failures) => Math.round(backOffMs(failures)))).toEqual([
      0, 225, 600, 1200, 2400,
    ])
  })

  it('give a leader more time for large batches of entries, and at the start of its term', () => {
    const { answerTimeoutMs, quorumTimeoutMs } = mixedTiming(3, '', RAFT_TIMES)
    expect([0, 25, 100].map(answerTimeoutMs)).toEqual([100, 200, 300])
    expect([0, 1_000].map(quorumTimeoutMs).map(Math.round)).toEqual([540, 360])
  })
})
