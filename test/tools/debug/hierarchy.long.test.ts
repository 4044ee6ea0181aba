/**
 * Measures how evenly a hierarchy distributes its calls. `mpreg debug
 * advanced-topology-load-balance-probe` repeats this test and collects the figures that it prints.
 */
import { expect, it } from 'vitest'
import { createSocketFabric, type SocketFabric } from '../../../src/testing.ts'
import { linksOf, statesOf } from '../../../src/tools/debug/fabric/discovery-sample.ts'
import { failingCoordinators, hierarchyPlaces } from '../../../src/tools/debug/fabric/hierarchy.ts'
import { hopsFrom } from '../../../src/tools/debug/fabric/reach.ts'

const CALLS = 2_000
const AT_ONCE = 100
const TOP = 0

it('a hierarchy shares its calls, and answers all of them when coordinators have left', async () => {
  const places = hierarchyPlaces()
  const local = places.flatMap(({ name }, index) => (name.startsWith('Local') ? [index] : []))
  await using fabric = await createSocketFabric({
    nodes: { nodes: places.length, seeds: (index) => places[index]?.seeds ?? [] },
    settings: (index) => ({ name: places[index]?.name ?? '' }),
    prepare: (node, index) => {
      if (local.includes(index)) node.register('work', () => index)
    },
  })
  await fabric.agreement()
  print(`Hierarchical propagation: ${places.length} nodes know all others (100% success)`)

  const { answered, busiest } = await callAll(fabric)
  expect(answered).toBe(CALLS)
  // A call goes to the nodes with the fewest connections. The nodes of a hierarchy have different
  // numbers of connections, so a few of them get most calls.
  print(`Load balancing: ${Math.round((100 * CALLS) / local.length / busiest)}%`)

  const near = [...hopsFrom(fabric.url(TOP), linksOf(statesOf(fabric))).values()].filter(
    (hops) => hops <= 2,
  ).length
  print(`Hierarchy efficiency: ${Math.round((100 * near) / places.length)}%`)

  await Promise.all(failingCoordinators(places).map((index) => fabric.stop(index)))
  const after = await callAll(fabric)
  print(`Fault tolerance: ${Math.round((100 * after.answered) / CALLS)}%`)
  expect(after.answered).toBe(CALLS)
})

/**
 * Makes many concurrent calls from the top of the hierarchy.
 * @returns The number of calls that were answered, and the number answered by the busiest node.
 */
async function callAll(
  fabric: SocketFabric,
): Promise<{ readonly answered: number; readonly busiest: number }> {
  const counts = new Map<unknown, number>()
  const top = fabric.node(TOP)
  for (let round = 0; round < CALLS / AT_ONCE; round++) {
    const workers = await Promise.allSettled(
      Array.from({ length: AT_ONCE }, () => top.call('work')),
    )
    for (const worker of workers)
      if (worker.status === 'fulfilled')
        counts.set(worker.value, (counts.get(worker.value) ?? 0) + 1)
  }
  return {
    answered: [...counts.values()].reduce((sum, count) => sum + count, 0),
    busiest: Math.max(...counts.values()),
  }
}

function print(line: string): void {
  process.stdout.write(`${line}\n`)
}
