/** Nodes that crash, and return under their name at another address. */
import { describe, expect, it } from 'vitest'
import { problemsOfNodes } from '../../../src/observe/diagnosis/releases/crashes.ts'
import { createTestFabric } from '../../../src/testing.ts'

async function shops() {
  const fabric = await createTestFabric({
    nodes: 7,
    seed: 1,
    monitored: true,
    start: false,
    settings: (index) => ({ name: index === 0 ? 'front' : 'shop' }),
  })
  await fabric.start(0)
  return fabric
}

describe('the doctor', () => {
  it.each([false, true])('sees one crash loop in many addresses, silent: %s', async (silent) => {
    using fabric = await shops()
    await fabric.start(1)
    const ids = new Set<string | undefined>()
    for (const index of [1, 2, 3, 4]) {
      await fabric.advance(10_000)
      fabric.crash(index, { silent })
      await fabric.advance(1_000)
      await fabric.start(index + 1)
      if (index < 3) continue
      await fabric.advance(40_000)
      const summary = expect.stringMatching(`n${index + 1}:7000 keeps crashing.* ${index} times`)
      for (const asked of fabric.live) expect(fabric.problems(asked)).toMatchObject([{ summary }])
      ids.add(fabric.problems(0)[0]?.id)
    }
    expect(ids.size).toBe(1)
    const rollout = { release: 'v2', firstAt: 0 }
    const node = { release: 'v2', node_id: fabric.url(5) }
    expect(problemsOfNodes(rollout as never, [node as never], fabric.problems(0))).toHaveLength(1)
  })

  it('still reports a partition after replicas were added on this side', async () => {
    using fabric = await shops()
    for (const index of [1, 2]) await fabric.start(index)
    await fabric.advance(10_000)
    for (const index of [1, 2]) fabric.crash(index, { silent: true })
    await fabric.advance(10_000)
    for (const index of [3, 4]) await fabric.start(index)
    await fabric.advance(60_000)
    expect(fabric.problems(0).map(({ code }) => code)).toContain('nodes_cut_off')
  })

  it('sees no loop in three replicas of one name that are each replaced once', async () => {
    using fabric = await shops()
    for (const index of [1, 2, 3]) await fabric.start(index)
    for (const index of [1, 2, 3]) {
      await fabric.advance(5_000)
      fabric.crash(index)
      await fabric.advance(1_000)
      await fabric.start(index + 3)
    }
    await fabric.advance(20_000)
    const problems = fabric.problems(0).filter(({ code }) => code !== 'name_shared')
    const remedy = expect.stringContaining('has since started at')
    expect(problems).toMatchObject(Array(3).fill({ code: 'peer_vanished', remedy }))
  })
})
