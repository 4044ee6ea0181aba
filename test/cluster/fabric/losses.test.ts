/**
 * Tests the loss of nodes in virtual time, and what each side of the fabric reports on its own, as
 * its dashboard would.
 */
import { describe, expect, it, onTestFinished } from 'vitest'
import type { ListedFinding } from '../../../src/core/telemetry/index.ts'
import type { SettingsInput } from '../../../src/node/app/index.ts'
import { diagnose } from '../../../src/observe/diagnosis/doctor/diagnose.ts'
import { createFederation, type Federation } from './clusters.ts'

/** Seven nodes in three clusters: alpha n0 to n2, beta n3 and n4, gamma n5 and n6. */
async function fabricOfThree(settings: SettingsInput = {}): Promise<Federation> {
  const federation = await createFederation({
    settings,
    nodes: { alpha: 3, beta: 2, gamma: 2 },
    bridges: [
      ['alpha', 'beta'],
      ['beta', 'gamma'],
      ['gamma', 'alpha'],
    ],
  })
  onTestFinished(() => federation.fabric.close())
  expect(await federation.fabric.until(() => federation.routed(), 30_000)).toBe(true)
  await federation.fabric.advance(15_000)
  return federation
}

/** Returns the findings based only on the facts of the given nodes. */
function seenFrom({ fabric }: Federation, ...nodes: readonly number[]): ListedFinding[] {
  return diagnose(nodes.map((index) => fabric.node(index).diagnosis()))
}

const codes = (found: readonly ListedFinding[]) =>
  found.map(({ code, subject }) => `${code} ${subject}`)
const hence = (found: readonly ListedFinding[]) =>
  found.flatMap(({ evidence }) => evidence.filter((line) => line.startsWith('This also affects: ')))

describe('a cluster that is cut off', () => {
  it('is unreachable for the others, recognizes that it is the minority, and raises no alarm once the network is repaired', async () => {
    const federation = await fabricOfThree()
    const { fabric } = federation
    fabric.partition([3, 4])
    // Each side reports the fault within 15 s, and learns a little later how many nodes are lost.
    await fabric.advance(15_000)
    for (const node of fabric.live)
      expect([node, ...codes(seenFrom(federation, node))]).toHaveLength(2)
    await fabric.advance(15_000)
    for (const node of [0, 1, 2, 5, 6]) {
      const found = seenFrom(federation, node)
      expect([node, ...codes(found)]).toEqual([node, 'cluster_lost beta'])
      expect(found[0]?.summary).toMatch(
        /unreachable: both of its nodes .* This side sees 5 of 7 nodes\.$/,
      )
    }
    for (const node of [3, 4]) {
      const found = seenFrom(federation, node)
      expect([node, ...codes(found)]).toEqual([node, 'nodes_cut_off the fabric'])
      expect(found[0]?.summary).toMatch(/^5 nodes were lost .* This side sees 2 of 7 nodes\.$/)
    }

    fabric.heal()
    expect(await fabric.until(() => codes(seenFrom(federation, 0, 3)).length === 0, 60_000)).toBe(
      true,
    )
    for (let second = 0; second < 30; second++) {
      for (const node of fabric.live) {
        const found = codes(seenFrom(federation, node))
        expect([second, node, ...found.filter((one) => one.startsWith('link_missing'))]).toEqual([
          second,
          node,
        ])
      }
      await fabric.advance(1_000)
    }
  })
})

describe('the only node with a function', () => {
  it('is reported as missing along with the refused calls, even after the catalog has dropped it', async () => {
    const federation = await fabricOfThree({ fabricCatalogTtlSeconds: 20 })
    const { fabric } = federation
    fabric.register(2, 'stock.of', () => 7)
    await fabric.advance(3_000)
    fabric.crash(2)
    await fabric.advance(10_000)
    const call = () =>
      fabric.settle(
        fabric
          .node(0)
          .call('stock.of')
          .catch(() => {}),
      )
    for (let count = 0; count < 4; count++) await call()
    for (const waitMs of [0, 60_000]) {
      await fabric.advance(waitMs)
      const found = seenFrom(federation, 0)
      expect(codes(found)).toEqual(['peer_vanished ws://n2:7000'])
      expect(found[0]).toMatchObject({
        severity: 'critical',
        summary: expect.stringContaining('its process has ended'),
      })
      expect(hence(found)).toContain(
        "This also affects: No node is left with 'stock.of': 4 calls were refused.",
      )
    }
    fabric.register(1, 'stock.of', () => 7)
    await fabric.advance(3_000)
    expect(seenFrom(federation, 0)[0]?.severity).toBe('warning')
  })
})
