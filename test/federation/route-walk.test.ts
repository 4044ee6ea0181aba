/** `explain route` and the doctor name the hop at which a route to another cluster ends. */

import { describe, expect, it, onTestFinished } from 'vitest'
import type { SettingsInput } from '../../src/node/app/index.ts'
import { createTestFabric } from '../../src/testing.ts'
import { createFederation } from '../cluster/fabric/clusters.ts'
import { sampleOf } from '../support/sampled.ts'
import { breakOneHop, keepCalling } from './broken-hops.ts'

const NO_GUESSES = { fabricRouteFallbackNeighbor: false }

/** The clusters a to d in a row, with one node each. */
async function row(of: Readonly<Record<string, SettingsInput>> = {}, settings: SettingsInput = {}) {
  const { fabric } = await createFederation({
    nodes: { a: 1, b: 1, c: 1, d: 1 },
    bridges: [
      ['b', 'a'],
      ['c', 'b'],
      ['d', 'c'],
    ],
    monitored: true,
    settings,
    settingsOf: (name) => of[name] ?? {},
  })
  onTestFinished(() => fabric.close())
  await fabric.advance(15_000)
  const explain = (to = 'd') => fabric.settle(fabric.node(0).explain.ask('route', to))
  return { fabric, explain }
}

describe('the walk of a route', () => {
  it('lists each hop of a working route, and blames no node for a mistyped cluster', async () => {
    const { explain, fabric } = await row()
    const hops = fabric.live.map((index) => ({ node_id: fabric.url(index) }))
    expect(await explain()).toMatchObject({ verdict: 'routed', walk: { outcome: 'arrives', hops } })
    expect(await explain('dd')).toEqual(fabric.node(0).explain.route('dd'))
  })

  it.each(sampleOf([1, 2, 3]))('names node %i within five seconds if it hangs', async (index) => {
    const { explain, fabric } = await row()
    fabric.stall(index, 60_000)
    const startMs = fabric.nowMs
    const { verdict, walk } = await explain()
    expect(verdict).toBe('routed')
    expect(walk).toMatchObject({ outcome: 'silent', at: { node_id: fabric.url(index) } })
    expect(fabric.nowMs - startMs).toBeLessThan(5_000)
  })

  it('says how far it could see, without calling the route broken', async () => {
    const { explain } = await row({ c: { monitoringEnabled: false } })
    expect(await explain()).toMatchObject({
      verdict: 'routed',
      walk: { outcome: 'unseen', at: { cluster_id: 'c' } },
    })
  })

  it('is refused by a cluster that does not allow the one that asks', async () => {
    const { explain } = await row({
      d: {
        federationConfig: { federationMode: 'explicit_bridging', allowedForeignClusterIds: ['c'] },
      },
    })
    expect((await explain()).walk).toMatchObject({
      outcome: 'not_allowed',
      at: { cluster_id: 'd' },
    })
  })

  it('does not see behind a node that withholds the route, although a guess passes', async () => {
    const { explain, fabric } = await row({
      b: { fabricRouteExportPolicy: { allowedDestinations: ['a', 'b'] } },
    })
    const { verdict, walk } = await explain()
    expect(verdict).toBe(fabric.node(0).explain.route('d').verdict)
    expect(walk).toMatchObject({ outcome: 'not_exported', at: { cluster_id: 'b' } })
    expect(JSON.stringify(walk)).not.toContain(fabric.url(2))
    await fabric.stop(2)
    await fabric.advance(2_000)
    expect(JSON.stringify((await explain()).walk)).not.toContain(fabric.url(2))
  })

  it('passes a hub, and names a leaf behind it that has stopped', async () => {
    using fabric = await createTestFabric({
      nodes: 3,
      seed: 1,
      monitored: true,
      settings: (index) => ({
        clusterId: `c${index}`,
        peers: [],
        federationConfig: { federationMode: 'permissive_bridging' },
        fabricHubs: ['ws://n0:7000'],
      }),
    })
    const explain = () => fabric.settle(fabric.node(1).explain.ask('route', 'c2'))
    await fabric.advance(15_000)
    expect((await explain()).walk).toMatchObject({ outcome: 'arrives' })
    await fabric.stop(2)
    await fabric.advance(2_000)
    expect((await explain()).walk).toMatchObject({ outcome: 'stopped', at: { cluster_id: 'c2' } })
  })

  it('finds a lost neighbour of two border nodes that fall back on each other', async () => {
    const { broken, walk } = await breakOneHop(9)
    expect(walk).toMatchObject({ outcome: 'down', at: { cluster_id: broken } })
  })
})

describe.each(sampleOf([true, false]))(
  'in a ring of clusters (guessing: %s), the walk',
  (guesses) => {
    /** From a, the short way to d passes b and c, and the long way passes g, f and e. */
    async function ring(of: Readonly<Record<string, SettingsInput>> = {}) {
      const names = [...'abcdefg']
      const { callFrom, fabric } = await createFederation({
        nodes: Object.fromEntries(names.map((name) => [name, 1])),
        bridges: names.map((name, at) => [name, names.at(at - 1) as string]),
        monitored: true,
        settings: { fabricRouteFallbackNeighbor: guesses },
        settingsOf: (name) => of[name] ?? {},
      })
      onTestFinished(() => fabric.close())
      /** Returns the outcome and its place, after checking it against a real call. */
      async function walked() {
        await fabric.advance(22_000)
        const { walk } = await fabric.settle(fabric.node(0).explain.ask('route', 'd'))
        expect((await callFrom(0, 'd')) === 'd', walk?.summary).toBe(walk?.outcome === 'arrives')
        const place = walk?.at ? [walk.at] : (walk?.hops ?? [])
        return `${walk?.outcome} ${place.map((hop) => hop.cluster_id).join('')}`
      }
      return { fabric, walked }
    }

    it('goes around one stopped cluster, and names one of two', async () => {
      const { fabric, walked } = await ring()
      expect(await walked()).toBe('arrives abcd')
      await fabric.stop(2)
      expect(await walked()).toBe('arrives agfed')
      await fabric.stop(4)
      expect(await walked()).toMatch(/^stopped [ce]$/)
    })

    it.each<[string, number, Record<string, SettingsInput>, RegExp]>([
      ['the destination has stopped', 3, {}, /^stopped d$/],
      ['the other way is too long', 2, { a: { fabricRoutingMaxHops: 3 } }, /^out_of_hops a$/],
      [
        'the other way relays nothing',
        2,
        { f: { fabricRoutingEnabled: false } },
        /^routing_off f$/,
      ],
    ])('does not go in circles if %s', async (_, stopped, settings, expected) => {
      const { fabric, walked } = await ring(settings)
      expect(await walked()).toBe('arrives abcd')
      await fabric.stop(stopped)
      expect(await walked()).toMatch(expected)
    })
  },
)

describe('the doctor', () => {
  it('reports an unknown cause only for several failures in a row', async () => {
    const { fabric } = await row({ b: { monitoringEnabled: false } }, NO_GUESSES)
    const allow = async (...allowed_destinations: string[]) => {
      fabric
        .node(1)
        .reloadRouting(JSON.stringify({ fabric_route_policy: { allowed_destinations } }), 'json')
      await fabric.advance(allowed_destinations.includes('d') ? 12_000 : 45_000)
    }
    const fail = async () => {
      await expect(fabric.call(0, 'at.d')).rejects.toThrow()
      await fabric.advance(5_000)
    }
    const reported = () => JSON.stringify(fabric.problems(0))
    for (let round = 0; round < 2; round++) {
      await allow('a', 'c', 'd')
      expect(await fabric.call(0, 'at.d')).toBe('d')
      await allow('a', 'c')
      await fail()
      await fail()
      await fabric.advance(5_000)
      expect(reported()).not.toContain('Calls do not reach')
    }
    for (let more = 0; more < 4; more++) await fail()
    expect(reported()).toContain('Calls do not reach')
  })

  it('names a stopped transit node until it is back, also after the catalog has expired', async () => {
    const { explain, fabric } = await row()
    keepCalling(fabric, 'at.d')
    await fabric.stop(2)
    const summary =
      'Calls do not reach cluster d: node ws://n2:7000 of cluster c, the next hop after ws://n1:7000, was stopped.'
    for (const ms of [30_000, 120_000, 330_000]) {
      await fabric.advance(ms)
      expect(fabric.problems(0)).toMatchObject([{ severity: 'critical', summary }])
      expect(await explain()).toMatchObject({ verdict: 'no_way', walk: { outcome: 'stopped' } })
    }
    await fabric.start(2)
    await fabric.advance(90_000)
    expect(fabric.problems(0)).toEqual([])
  })

  it('lists routes that expire for the same reason under the one that calls need', async () => {
    const { fabric } = await row({}, { ...NO_GUESSES, fabricRouteTtlSeconds: 3 })
    keepCalling(fabric, 'at.d')
    await fabric.advance(45_000)
    for (let sample = 0; sample < 4; sample++) {
      await fabric.advance(3_000)
      const [first, ...others] = fabric.problems(0).map(({ summary }) => summary)
      expect(first).toMatch(/^Calls do not reach cluster d: the route expires/)
      expect(others.join()).not.toContain('expires')
    }
  })

  it.each<[string, string, SettingsInput, string]>([
    ['expired', 'd', { fabricRouteTtlSeconds: 3 }, 'fabric_route_ttl_seconds on ws://n3'],
    [
      'not_exported',
      'b',
      { fabricRouteExportPolicy: { allowedDestinations: ['a', 'b', 'c'] } },
      'fabric_route_export_policy of ws://n1',
    ],
    [
      'filtered',
      'b',
      { fabricRoutePolicy: { allowedDestinations: ['a', 'c'] } },
      'fabric_route_policy of ws://n1',
    ],
    [
      'unsigned',
      'a',
      { fabricRouteSecurityConfig: { requireSignatures: true, allowEmbeddedKeys: true } },
      'fabric_route_signer',
    ],
    ['out_of_hops', 'a', { fabricRoutingMaxHops: 2 }, 'fabric_routing_max_hops'],
  ])('lists the failing calls under the cause %s', async (outcome, cluster, wrong, advice) => {
    const { explain, fabric } = await row({ [cluster]: wrong }, NO_GUESSES)
    keepCalling(fabric, 'at.d')
    await fabric.advance(35_000)
    // The samples cover one interval between announcements.
    for (let sample = 0; sample < 5; sample++) {
      await fabric.advance(2_000)
      expect((await explain()).walk).toMatchObject({ outcome, at: { cluster_id: cluster } })
      expect(fabric.problems(0)).toMatchObject([{ remedy: expect.stringContaining(advice) }])
    }
    expect(fabric.problems(0)[0]?.consequences.map(({ code }) => code)).toContain('alert_active')
  })
})
