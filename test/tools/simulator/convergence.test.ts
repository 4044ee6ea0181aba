import { describe, expect, it } from 'vitest'
import { measureConvergence } from './convergence.ts'

describe('a fabric of 21 nodes that start together', () => {
  it('converges within a few rounds, sends each change once, and is quiet when idle', async () => {
    const small = await measureConvergence(7)
    const larger = await measureConvergence(21)
    for (const { changeCopies, startCopies, startRounds } of [small, larger]) {
      expect(startRounds).toBeLessThan(5)
      expect(startCopies).toBeLessThanOrEqual(1.5)
      expect(changeCopies).toBeLessThanOrEqual(1.5)
    }
    // Three times as many nodes must not mean three times as many messages per node.
    expect(larger.messagesPerSecond).toBeLessThan(1.5 * small.messagesPerSecond)
  })
})
