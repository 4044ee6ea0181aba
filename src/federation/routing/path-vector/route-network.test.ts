import { describe, expect, it } from 'vitest'
import {
  describeCutsAndRepairs,
  randomClusters,
  startAll,
} from '../../../../test/support/random-clusters.ts'
import {
  type SimulatedClusters,
  simulateClusters,
} from '../../../../test/support/simulated-clusters.ts'
import { createSeededRandom } from '../../../core/base/index.ts'
import { ROUTES_PER_DESTINATION_MAX } from './constants.ts'
import { isWithdrawal } from './ports.ts'

const clusterOf = (nodeId: string): string => nodeId.replace(/\..*/, '')

/** Creates a full mesh of single-node clusters, `c0` to `c<n-1>`. */
function fullMesh(count: number): SimulatedClusters {
  const clusters = simulateClusters()
  for (let i = 0; i < count; i++) clusters.add(`c${i}`)
  for (let i = 0; i < count; i++) for (let j = 0; j < i; j++) clusters.link(`c${i}`, `c${j}`)
  return clusters
}

describe.each([8, 20])('a full mesh of %i clusters', (count) => {
  it('propagates one announcement in O(clusters x neighbours) messages, and every cluster selects the direct route', async () => {
    const clusters = fullMesh(count)
    startAll(clusters)
    await clusters.time.advance(9_000)
    clusters.sent.length = 0
    clusters.node('c0').control.announceOwn()
    await clusters.time.advance(500)
    // The origin sends one message to each neighbour. Each neighbour forwards it to every cluster
    // except the two on its path.
    const bound = count - 1 + (count - 1) * (count - 2)
    console.log(
      `full mesh of ${count}: one announcement costs ${clusters.sent.length} messages (bound ${bound})`,
    )
    expect(clusters.sent.length).toBeGreaterThan(0)
    expect(clusters.sent.length).toBeLessThanOrEqual(bound)
    for (const { control, clusterId } of clusters.nodes.values()) {
      for (let i = 0; i < count; i++) {
        if (clusterId === `c${i}`) continue
        expect(control.table.select(`c${i}`)?.path).toEqual([clusterId, `c${i}`])
        expect(control.table.explainSelection(`c${i}`).candidates).toHaveLength(4)
      }
    }
  })

  it('starts without a message storm', async () => {
    const clusters = fullMesh(count)
    startAll(clusters)
    await clusters.time.advance(5_000)
    console.log(`full mesh of ${count}: the start of all costs ${clusters.sent.length} messages`)
    expect(clusters.sent.length).toBeLessThanOrEqual(count * 2 * count * count)
    expect(clusters.sent.every(({ message }) => !isWithdrawal(message))).toBe(true)
  })

  it('removes a withdrawn cluster immediately on all nodes', async () => {
    const clusters = fullMesh(count)
    startAll(clusters)
    await clusters.time.advance(5_000)
    clusters.sent.length = 0
    clusters.node('c0').control.stop(true)
    await clusters.time.advance(1_000)
    for (const { control, clusterId } of clusters.nodes.values()) {
      if (clusterId !== 'c0') expect(control.table.select('c0')).toBeUndefined()
    }
    console.log(`full mesh of ${count}: a withdrawal costs ${clusters.sent.length} messages`)
    // Each node tries its remaining routes one after another, and announces each of them to its
    // neighbours.
    expect(clusters.sent.length).toBeLessThanOrEqual(
      2 * (ROUTES_PER_DESTINATION_MAX + 1) * count * count,
    )
  })
})

describeCutsAndRepairs(['a'])

describe('fifty randomly linked clusters', () => {
  it('keep their routes while nothing happens, and send the same number of messages every interval', async () => {
    const { clusters } = randomClusters(50, 50, 'quiet')
    startAll(clusters)
    await clusters.time.advance(40_000)
    const changes: string[] = []
    for (const { control } of clusters.nodes.values())
      control.observe(({ destination }) => changes.push(destination))
    clusters.sent.length = 0
    await clusters.time.advance(10_000)
    const first = clusters.sent.length
    await clusters.time.advance(10_000)
    expect(changes).toEqual([])
    expect(clusters.sent.length - first).toBe(first)
    expect(clusters.sent.every(({ message }) => !isWithdrawal(message))).toBe(true)
  })

  it('all drop a silent cluster within about one TTL, even though they announce it to each other', async () => {
    const { clusters } = randomClusters(50, 50, 'silent')
    startAll(clusters)
    await clusters.time.advance(15_000)
    clusters.node('c7').control.stop(false)
    await clusters.time.advance(32_000)
    for (const { control, clusterId } of clusters.nodes.values()) {
      if (clusterId !== 'c7') expect(control.table.select('c7')).toBeUndefined()
    }
  })
})

describe('a cluster of several nodes', () => {
  /** Only `alpha.1` is linked to `beta`, and only `alpha.2` is linked to `gamma`. */
  function alpha() {
    const clusters = simulateClusters()
    for (const nodeId of ['alpha.1', 'alpha.2', 'alpha.3', 'beta.1', 'gamma.1'])
      clusters.add(nodeId)
    clusters.link('alpha.1', 'alpha.2')
    clusters.link('alpha.1', 'alpha.3')
    clusters.link('alpha.2', 'alpha.3')
    clusters.link('alpha.1', 'beta.1')
    clusters.link('alpha.2', 'gamma.1')
    startAll(clusters)
    return clusters
  }

  it('lets all its nodes reach a cluster that one of them is linked to, and carries transit traffic', async () => {
    const clusters = alpha()
    await clusters.time.advance(1_000)
    expect(clusters.travel('alpha.2', 'beta')).toEqual(['alpha.2', 'alpha.1', 'beta.1'])
    expect(clusters.travel('alpha.3', 'beta')).toEqual(['alpha.3', 'alpha.1', 'beta.1'])
    expect(clusters.travel('gamma.1', 'beta')).toEqual(['gamma.1', 'alpha.2', 'alpha.1', 'beta.1'])
    expect(clusters.node('gamma.1').control.table.select('beta')?.path).toEqual([
      'gamma',
      'alpha',
      'beta',
    ])
    expect(clusters.travel('beta.1', 'gamma')).toEqual(['beta.1', 'alpha.1', 'alpha.2', 'gamma.1'])
  })

  it('never re-announces a route internally that it learned internally', async () => {
    const clusters = alpha()
    await clusters.time.advance(25_000)
    const inside = clusters.sent.filter(({ from, to }) => clusterOf(from) === clusterOf(to))
    expect(inside.length).toBeGreaterThan(0)
    for (const { from, message } of inside) {
      expect([from, message.destination.cluster_id]).toEqual(
        from === 'alpha.1' ? ['alpha.1', 'beta'] : ['alpha.2', 'gamma'],
      )
    }
  })

  it('drops a route immediately when its only link is cut, and no node relearns it from a sibling', async () => {
    const clusters = alpha()
    await clusters.time.advance(1_000)
    clusters.sent.length = 0
    clusters.cut('alpha.1', 'beta.1')
    await clusters.time.advance(100)
    for (const nodeId of ['alpha.1', 'alpha.2', 'alpha.3', 'gamma.1'])
      expect(clusters.travel(nodeId, 'beta')).toEqual([nodeId, '!no_route'])
    const aboutBeta = clusters.sent.filter(
      ({ message }) => message.destination.cluster_id === 'beta',
    )
    expect(
      aboutBeta.map(({ from, to, message }) => `${from} ${to} ${isWithdrawal(message)}`).sort(),
    ).toEqual(['alpha.1 alpha.2 true', 'alpha.1 alpha.3 true', 'alpha.2 gamma.1 true'])
  })

  it('fails over to another node that is linked to the same cluster', async () => {
    const clusters = alpha()
    clusters.link('alpha.3', 'beta.1', 50)
    await clusters.time.advance(1_000)
    expect(clusters.travel('alpha.2', 'beta')).toEqual(['alpha.2', 'alpha.1', 'beta.1'])
    clusters.cut('alpha.1', 'beta.1')
    expect(clusters.travel('alpha.1', 'beta')).toEqual(['alpha.1', 'alpha.3', 'beta.1'])
    await clusters.time.advance(100)
    expect(clusters.travel('alpha.2', 'beta')).toEqual(['alpha.2', 'alpha.3', 'beta.1'])
    expect(clusters.travel('gamma.1', 'beta')).toEqual(['gamma.1', 'alpha.2', 'alpha.3', 'beta.1'])
    expect(clusters.travel('beta.1', 'gamma')).toEqual(['beta.1', 'alpha.3', 'alpha.2', 'gamma.1'])
  })

  it("keeps the routes of a neighbouring cluster when one of that cluster's nodes dies silently", async () => {
    const clusters = simulateClusters()
    for (const nodeId of ['alpha.1', 'beta.1', 'beta.2', 'gamma.1']) clusters.add(nodeId)
    clusters.link('alpha.1', 'beta.1')
    clusters.link('alpha.1', 'beta.2')
    clusters.link('alpha.1', 'gamma.1')
    startAll(clusters)
    await clusters.time.advance(12_000)
    clusters.node('beta.2').control.stop(false)
    clusters.cut('alpha.1', 'beta.2')
    for (let i = 0; i < 60; i++) {
      await clusters.time.advance(1_000)
      expect(clusters.travel('gamma.1', 'beta').at(-1)).toBe('beta.1')
    }
  })

  it('never routes in a loop, even if several of its nodes know several routes', async () => {
    const clusters = simulateClusters()
    const random = createSeededRandom('borders', () => 0)
    const nodes: string[] = []
    for (let c = 0; c < 8; c++) {
      for (let n = 1; n <= 3; n++) {
        clusters.add(`c${c}.${n}`)
        nodes.push(`c${c}.${n}`)
      }
      for (const [a, b] of [
        [1, 2],
        [1, 3],
        [2, 3],
      ])
        clusters.link(`c${c}.${a}`, `c${c}.${b}`)
    }
    const borders = new Map<string, [string, string]>()
    while (borders.size < 30) {
      const [a = '', b = ''] = random.sample(nodes, 2)
      if (clusterOf(a) === clusterOf(b) || borders.has(`${b} ${a}`) || borders.has(`${a} ${b}`))
        continue
      borders.set(`${a} ${b}`, [a, b])
      clusters.link(a, b, 1 + random.int(30))
    }
    startAll(clusters)
    await clusters.time.advance(12_000)
    const expectAll = (): void => {
      for (const from of nodes)
        for (let c = 0; c < 8; c++)
          expect(clusterOf(clusters.travel(from, `c${c}`).at(-1) ?? '')).toBe(`c${c}`)
    }
    expectAll()
    for (let round = 0; round < 6; round++) {
      const cut = random.sample([...borders.values()], 3)
      for (const [a, b] of cut) clusters.cut(a, b)
      await clusters.time.advance(1_000)
      expectAll()
      for (const [a, b] of cut) clusters.link(a, b, 1 + random.int(30))
      await clusters.time.advance(1_000)
      expectAll()
    }
  })
})
