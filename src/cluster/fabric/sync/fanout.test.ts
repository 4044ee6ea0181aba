import { describe, expect, it } from 'vitest'
import { chooseTargets, fanoutOf, linkRanks } from './fanout.ts'

describe('the choice of peers for an update', () => {
  it.each([
    [0, 3],
    [1, 3],
    [7, 3],
    [8, 4],
    [30, 5],
    [100, 6],
    [300, 7],
    [1000, 8],
  ])('in a fabric of %i nodes picks %i', (nodes, targets) => {
    expect(fanoutOf(nodes)).toBe(targets)
  })

  it('picks every peer while there are only a few', () => {
    expect(chooseTargets(['a', 'b'], 3, () => 'c', linkRanks('x', 0))).toEqual(['a', 'b'])
  })

  it('reaches every neighbouring cluster each time', () => {
    const peers = [...Array.from({ length: 30 }, (_, i) => `own${i}`), 'foreign1', 'foreign2']
    for (let i = 0; i < 100; i++) {
      const targets = chooseTargets(
        peers,
        5,
        (peer) => peer.replace(/own\d+/, 'own'),
        linkRanks('own', 10 * i),
      )
      expect(new Set(targets).size).toBe(targets.length)
      expect(targets).toEqual(expect.arrayContaining(['foreign1', 'foreign2']))
      expect(targets.length).toBeLessThanOrEqual(7)
    }
  })

  it('is mutual for most peers, and changes soon afterwards', () => {
    const ids = Array.from({ length: 300 }, (_, i) => `ws://10.0.0.${i}:9000`)
    const steps = [1, 2, 3, 5, 8, 13, 21, 34, 55, 89]
    const peersOf = (at: number) =>
      steps
        .flatMap((step) => [at + step, at + 300 - step])
        .map((other) => ids[other % 300] as string)
    const chosenAt = (seconds: number) =>
      new Map(
        ids.map((id, at) => [id, chooseTargets(peersOf(at), 3, () => 'c', linkRanks(id, seconds))]),
      )
    const now = chosenAt(1_000)
    const mutual = [...now].flatMap(([id, targets]) =>
      targets.filter((target) => now.get(target)?.includes(id)),
    )
    // With random choices, only one in seven would be mutual.
    expect(mutual.length / (3 * ids.length)).toBeGreaterThan(0.6)
    expect(chosenAt(1_009)).toEqual(now)
    const later = chosenAt(1_010)
    expect(ids.filter((id) => `${later.get(id)}` === `${now.get(id)}`).length).toBeLessThan(10)
  })
})
