/** Tests, in virtual time, which alerts a node with little traffic logs. */
import { describe, expect, it } from 'vitest'
import type { AlertPreset } from '../../../src/core/telemetry/index.ts'
import { RpcError } from '../../../src/index.ts'
import { createTestFabric, type TestFabric } from '../../../src/testing.ts'

const fabricWith = (alertPreset: AlertPreset) =>
  createTestFabric({ nodes: 1, seed: 1, monitored: true, settings: { alertPreset } })

const alertsOf = (fabric: TestFabric): string[] =>
  fabric
    .records(0)
    .map(({ message }) => message)
    .filter((message) => message.startsWith('ALERT'))

/** Returns the alerts after calling each function the given number of times. */
async function alertsAfter(
  calls: Readonly<Record<string, number>>,
  alertPreset: AlertPreset = 'default',
): Promise<string[]> {
  using fabric = await fabricWith(alertPreset)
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
  return alertsOf(fabric)
}

describe('a healthy node with default settings', () => {
  it('raises no alert about a function that is slow by design', async () => {
    expect(await alertsAfter({ slow: 20 })).toEqual([])
  })

  it.each([
    ['default', []],
    ['production', [expect.stringContaining('Reduced throughput')]],
  ] as const)('that gives most calls to new replicas alerts as %s says', async (preset, alerts) => {
    using fabric = await fabricWith(preset)
    fabric.register(0, 'quick', () => 1)
    for (let second = 0; second < 480; second++) {
      const calls = Array.from({ length: second < 360 ? 6 : 2 }, () => fabric.call(0, 'quick'))
      await Promise.all([...calls, fabric.advance(1_000)])
    }
    expect(alertsOf(fabric)).toEqual(alerts)
  })
})

describe('alerts of a quiet node', () => {
  it('evaluate latency after 20 calls, but not after 19', async () => {
    expect(await alertsAfter({ slow: 19 }, 'development')).toEqual([])
    expect(await alertsAfter({ slow: 20 }, 'development')).toEqual([
      expect.stringMatching(/Critical latency at node \S+ in cluster \S+: 2000\.0ms: 'slow'/),
    ])
  })

  it('judge the mean of the calls, which idle systems do not lower', async () => {
    expect(await alertsAfter({ quick: 90, slow: 10 }, 'development')).toEqual([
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
