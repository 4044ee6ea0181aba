/** Tests that deadlocks end, and that nothing else is taken for one, in virtual time. */
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import type { RunContext } from '../../../../src/index.ts'
import { sampled } from '../../../support/sampled.ts'
import { setUp } from '../sim-world.ts'

const NORTH = { fairKey: 'north' }
const limitOf = (maxOpenPerKey: number) => ({ queue: { maxOpenPerKey }, onError() {} }) as const

/** A run needs a slot of one of four lines: two keys in each of two workflows. */
interface Tree {
  readonly line: number
  readonly sleepMs: number
  readonly children: readonly Tree[]
}

const workflowOf = ({ line }: Tree) => `flow-${line % 2}`
const keyOf = ({ line }: Tree) => ({ fairKey: `key-${line >> 1}` })
const sizeOf = ({ children }: Tree): number => children.reduce((sum, one) => sum + sizeOf(one), 1)

function trees(depth: number): fc.Arbitrary<Tree> {
  return fc.record({
    line: fc.nat(3),
    sleepMs: fc.constantFrom(0, 100, 7_000),
    children: depth === 0 ? fc.constant([]) : fc.array(trees(depth - 1), { maxLength: 2 }),
  })
}

/** Locks that are always taken in one order cannot deadlock. */
function ordered(tree: Tree, lowest = 0): Tree {
  const line = Math.max(tree.line, lowest)
  return { ...tree, line, children: tree.children.map((child) => ordered(child, line)) }
}

/** Returns how many runs did not complete. A run counts itself and its children. */
async function lostAmong(roots: readonly Tree[], limit: number): Promise<number> {
  const { fabric } = await setUp({}, 2)
  async function grow(run: RunContext, { children, sleepMs }: Tree): Promise<number> {
    await run.sleep('first', sleepMs)
    const counts = children.map((child, at) =>
      run.child(`child-${at}`, workflowOf(child), child, keyOf(child)).catch((error) => {
        if (!error.message.includes('deadlock')) throw error
        return 0
      }),
    )
    return ((await Promise.all(counts)) as number[]).reduce((sum, count) => sum + count, 1)
  }
  for (const index of [0, 1])
    await fabric.settle(fabric.node(index).workflow(`flow-${index}`, grow, limitOf(limit)).ready)
  await fabric.advance(5_000)
  const ended: unknown[] = []
  for (const root of roots) {
    const run = await fabric.settle(
      fabric.node(0).workflows.start(workflowOf(root), root, keyOf(root)),
    )
    void run.result().then(
      (count) => ended.push(count),
      (error) => ended.push(error),
    )
  }
  await fabric.until(() => ended.length === roots.length, 900_000)
  await fabric.close()
  expect(ended).toEqual(roots.map(() => expect.any(Number)))
  const completed = (ended as number[]).reduce((sum, count) => sum + count, 0)
  return roots.reduce((sum, root) => sum + sizeOf(root), 0) - completed
}

describe('generated trees of runs', async () => {
  const forest = fc.tuple(fc.array(trees(2), { minLength: 5, maxLength: 8 }), fc.constantFrom(1, 2))
  const samples = await fc.sample(forest, { numRuns: sampled(25), seed: 1 })

  it('all end, whichever slots their children need', async () => {
    let deadlocked = 0
    for (const [roots, limit] of samples) deadlocked += Number((await lostAmong(roots, limit)) > 0)
    expect(deadlocked).toBeGreaterThan(samples.length / 5)
  })

  it('lose no child if they take their slots in one order', async () => {
    for (const [roots, limit] of samples) {
      const inOrder = roots.map((root) => ordered(root))
      expect(await lostAmong(inOrder, limit)).toBe(0)
    }
  })
})

describe('runs that wait for the slots of each other', () => {
  type Wait = (run: RunContext, other: string) => Promise<unknown>
  const child: Wait = (run, other) => run.child('child', other, null, NORTH)

  /** Starts as many runs of `a` and of `b` as the limit allows. Only the last one does `wait`. */
  async function crossed(wait: Wait, limit = 1) {
    const { fabric, node, warnings } = await setUp()
    const flow = async (run: RunContext, other: string | null) => {
      if (other === null) return 'done'
      await run.sleep('until all have begun', 1_000)
      return run.id === `b-${limit}` ? wait(run, other) : child(run, other)
    }
    for (const name of ['a', 'b']) node.workflow(name, flow, limitOf(limit))
    const start = (name: string, other: string) =>
      Array.from({ length: limit }, (_, at) =>
        node.workflows.start(name, other, { ...NORTH, id: `${name}-${at + 1}` }),
      )
    const runs = await fabric.settle(Promise.all([...start('a', 'b'), ...start('b', 'a')]))
    const states = async () =>
      (await fabric.settle(Promise.all(runs.map((run) => run.status())))).map(({ state }) => state)
    const deadlocks = () => warnings().filter((text) => text.includes('deadlock'))
    return { deadlocks, fabric, node, runs, states }
  }

  it.each<[string, Wait]>([
    ['a timer', (run) => run.sleep('late', 600_000)],
    ['a signal', (run) => run.waitFor('stop')],
  ])('are left alone while %s can end the wait', async (_, other) => {
    const { deadlocks, fabric, runs, states } = await crossed((run, name) =>
      run.race({ child: (own) => child(own, name), other: (own) => other(own, name) }),
    )
    await fabric.advance(500_000)
    expect(await states()).toEqual(['suspended', 'suspended'])
    await fabric.settle(runs[1]?.signal('stop', null) as Promise<unknown>)
    await fabric.advance(200_000)
    expect([await states(), deadlocks()]).toEqual([['completed', 'completed'], []])
  })

  it('lose one child among 50 runs, and the node logs that once', async () => {
    const { deadlocks, fabric, states } = await crossed(child, 25)
    await fabric.advance(30_000)
    expect((await states()).filter((state) => state !== 'completed')).toEqual(['failed'])
    expect(deadlocks()).toHaveLength(1)
  })

  it('are found among more keys than one search examines, while further keys come', async () => {
    const { fabric, node } = await setUp()
    const flow = async (run: RunContext, other: string | null) => {
      if (other === null) return run.waitFor('never')
      await run.sleep('until the search is under way', 5_000)
      return child(run, other)
    }
    for (const name of ['a', 'b']) node.workflow(name, flow, limitOf(1))
    const crossing = [node.workflows.start('a', 'b', NORTH), node.workflows.start('b', 'a', NORTH)]
    const runs = await fabric.settle(Promise.all(crossing))
    for (let key = 0; key < 3_600; key++) {
      const start = (name: string) => node.workflows.start(name, null, { fairKey: `${key}` })
      for (const name of key === 0 ? 'aabb' : 'ab') void start(name)
      if (key % 600 === 599) await fabric.advance(2_000)
    }
    const reports = await fabric.settle(Promise.all(runs.map((run) => run.status())))
    expect(reports.map(({ state }) => state)).toContain('failed')
  })

  it('do not lose a detached child that is only in the line', async () => {
    const { fabric, node, states } = await crossed(async (run, other) => {
      const awaited = child(run, other)
      await run.sleep('a moment', 500)
      void run.child('aside', 'b', null, { ...NORTH, id: 'aside', detached: true })
      return awaited
    })
    await fabric.advance(30_000)
    expect((await states()).toSorted()).toEqual(['completed', 'failed'])
    expect(await fabric.settle(node.workflows.get('b', 'aside').result())).toBe('done')
  })
})
