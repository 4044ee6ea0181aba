/** Tests, in virtual time, which alerts a node with little traffic logs. */
import { describe, expect, it } from 'vitest'
import { RpcError } from '../../../src/index.ts'
import { createTestFabric } from '../../../src/testing.ts'

/** Returns the alerts after calling each function the given number of times. */
async function alertsAfter(calls: Readonly<Record<string, number>>): Promise<string[]> {
  using fabric = await createTestFabric({ nodes: 1, seed: 1, monitored: true })
  const { timers } = fabric.env(0)
  fabric.register(0, 'quick', () => 1)
  fabric.register(0, 'slow', () => new Promise<void>((resolve) => timers.after(2_000, resolve)))
  for (const name of Object.keys(calls).filter((name) => name.startsWith('secret')))
    fabric.register(0, name, () => 1, { authorize: () => false })
  fabric.register(0, 'broken', () => {
    throw new RpcError({ code: 4001, message: 'out of order', details: null })
  })
  for (const [name, count] of Object.entries(calls))
    for (let made = 0; made < count; made++) await fabric.call(0, name).catch(() => {})
  await fabric.advance(15_000)
  return fabric
    .records(0)
    .map(({ message }) => message)
    .filter((message) => message.startsWith('ALERT'))
}

describe('alerts of a quiet node', () => {
  it('evaluate latency after 20 calls, but not after 19', async () => {
    expect(await alertsAfter({ slow: 19 })).toEqual([])
    expect(await alertsAfter({ slow: 20 })).toEqual([
      expect.stringMatching(/Critical latency at node \S+ in cluster \S+: 2000\.0ms: 'slow'/),
    ])
  })

  it('judge the mean of the calls, which idle systems do not lower', async () => {
    expect(await alertsAfter({ quick: 90, slow: 10 })).toEqual([
      expect.stringContaining('Elevated latency'),
    ])
  })

  it('count failed calls, but not calls that the caller is not permitted to make', async () => {
    expect(await alertsAfter({ quick: 32, secret: 6 })).toEqual([])
    const moreThanTheTableNames = Array.from({ length: 600 }, (_, index) => [`secret${index}`, 1])
    expect(await alertsAfter({ quick: 32, ...Object.fromEntries(moreThanTheTableNames) })).toEqual(
      [],
    )
    expect(await alertsAfter({ quick: 32, broken: 6 })).toContainEqual(
      expect.stringContaining('Critical error rate'),
    )
  })
})
