/** Tests workflows that need minutes of virtual time under load: many sleeps, and diagnosis. */
import { describe, expect, it } from 'vitest'
import { STORED, setUp } from './sim-world.ts'
import { problemsAfterFault } from './step-problems.ts'

describe.each([
  ['in memory', {}],
  ['with storage', STORED],
])('a workflow %s', (_, settings) => {
  it('is not replayed for each of its 1,000 sleeps', async () => {
    const { fabric, node, start } = await setUp(settings)
    let asked = 0
    node.workflow('long', async (run) => {
      for (let i = 0; i < 1_000; i++) {
        asked++
        await run.step(`work-${i}`, () => i)
        await run.sleep(`rest-${i}`, 150)
      }
    })
    await fabric.settle((await start('long')).result(), 600_000)
    expect(asked).toBeLessThan(1_200)
  })
})

describe('the list of problems', () => {
  it('has no backlog while ever more runs of one tenant wait for a slot', async () => {
    const { fabric, node } = await setUp({}, 1, true)
    node.workflow('call', (run) => run.sleep('talk', 2_000), { queue: { maxOpenPerKey: 1 } })
    const listed = new Set<string>()
    let unfinished = 0
    for (let second = 0; second < 480; second++) {
      for (const fairKey of [`${second}`, second < 240 ? `other ${second}` : 'big']) {
        unfinished++
        const run = await fabric.settle(node.workflows.start('call', null, { fairKey }))
        run.result().then(
          () => unfinished--,
          () => {},
        )
      }
      await fabric.advance(1_000)
      for (const { summary } of fabric.problems(0)) listed.add(summary)
    }
    // The big tenant has started 240 runs, and can finish only one in two seconds.
    expect(unfinished).toBeGreaterThan(100)
    expect(unfinished).toBeLessThan(140)
    // It is true that the runs take longer from their start to their end.
    expect(listed.size).toBeGreaterThan(0)
    expect([...listed].filter((summary) => !/workflow 'call' take /.test(summary))).toEqual([])
  })

  it('names a step that has become slow, and none of the runs that wait', async () => {
    const listed = await problemsAfterFault((isBroken, sleep) => sleep(isBroken ? 400 : 8))
    expect(listed).toEqual([
      expect.stringMatching(/Step 'charge-\*' of workflow 'order' takes \d+ ms/),
    ])
  })
})
