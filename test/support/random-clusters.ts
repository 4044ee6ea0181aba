/**
 * Builds randomly linked clusters, and tests the invariants of their routes while links are cut and
 * restored.
 */
import { describe, expect, it } from 'vitest'
import { createSeededRandom } from '../../src/core/base/index.ts'
import { type SimulatedClusters, simulateClusters } from './simulated-clusters.ts'

export function startAll(clusters: SimulatedClusters): void {
  for (const { control } of clusters.nodes.values()) control.start()
}

/**
 * Builds a random tree with extra links (chords). Every cluster can reach every other, most of them
 * by several paths.
 */
export function randomClusters(count: number, chords: number, seed: string) {
  const clusters = simulateClusters()
  const random = createSeededRandom(seed, () => 0)
  const links = new Set<string>()
  const connect = (i: number, j: number): void => {
    const key = i < j ? `c${i} c${j}` : `c${j} c${i}`
    if (i === j || links.has(key)) return
    links.add(key)
    clusters.link(`c${i}`, `c${j}`, 1 + random.int(40))
  }
  for (let i = 0; i < count; i++) {
    clusters.add(`c${i}`)
    if (i > 0) connect(i, random.int(i))
  }
  for (let i = 0; i < chords; i++) connect(random.int(count), random.int(count))
  return { clusters, random, links }
}

/** Returns the clusters that are reachable from one cluster over the current links. */
function reachable(from: string, links: ReadonlySet<string>): Set<string> {
  const found = new Set([from])
  const ends = Array.from(links, (link) => link.split(' '))
  for (const at of found) {
    for (const [a = '', b = ''] of ends) {
      if (a === at) found.add(b)
      else if (b === at) found.add(a)
    }
  }
  return found
}

function expectLoopFree(clusters: SimulatedClusters): void {
  const wrong: string[] = []
  for (const { control, clusterId } of clusters.nodes.values()) {
    for (const destination of control.table.destinations()) {
      const path = control.table.select(destination)?.path
      if (path === undefined) continue
      if (
        new Set(path).size !== path.length ||
        path[0] !== clusterId ||
        path.at(-1) !== destination
      )
        wrong.push(path.join(' '))
    }
  }
  expect(wrong).toEqual([])
}

export function describeCutsAndRepairs(seeds: readonly string[]): void {
  describe('fifty clusters at random', () => {
    it.each(seeds)(
      '(%s) find every way there is, never in circles, through cuts and repairs',
      async (seed) => {
        const { clusters, random, links } = randomClusters(50, 50, seed)
        startAll(clusters)
        /**
         * Check for loops after each millisecond while routes are changing, not only at the end.
         */
        const settle = async (ms: number): Promise<void> => {
          for (let i = 0; i < 12; i++) {
            await clusters.time.advance(1)
            expectLoopFree(clusters)
          }
          await clusters.time.advance(ms)
          expectLoopFree(clusters)
        }
        const expectComplete = (): void => {
          const wrong: string[][] = []
          for (const from of clusters.nodes.keys()) {
            const there = reachable(from, links)
            for (const to of clusters.nodes.keys()) {
              const way = clusters.travel(from, to)
              if (way.at(-1) !== (there.has(to) ? to : '!no_route')) wrong.push(way)
            }
          }
          expect(wrong).toEqual([])
        }
        await settle(3_000)
        expectComplete()

        for (let round = 0; round < 5; round++) {
          const cut = random.sample([...links], 4)
          for (const link of cut) {
            const [a = '', b = ''] = link.split(' ')
            const alternatives = [...clusters.node(a).control.table.destinations()].filter(
              (destination) =>
                clusters.node(a).control.table.select(destination, [b])?.path.includes(b) === false,
            )
            links.delete(link)
            clusters.cut(a, b)
            // The alternative routes must be selected immediately, before any message has been
            // delivered.
            for (const destination of alternatives)
              expect(clusters.node(a).control.table.select(destination)?.nextHop).not.toBe(b)
            for (const destination of alternatives)
              expect(clusters.node(a).control.table.select(destination)).toBeDefined()
          }
          await settle(2_000)
          expectComplete()
          for (const link of cut) {
            const [a = '', b = ''] = link.split(' ')
            links.add(link)
            clusters.link(a, b, 1 + random.int(40))
          }
          await settle(2_000)
          expectComplete()
        }
      },
    )
  })
}
