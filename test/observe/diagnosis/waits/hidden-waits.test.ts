/** A child that waits as planned must not hide one that is stuck. */
import { expect, it } from 'vitest'
import { setUp } from '../../../jobs/workflows/sim-world.ts'

const sleepers = (count: number) => Array.from({ length: count }, () => 'sleep')

/** Each run of `order` starts one child for each plan. Only the parent has a past. */
async function problemsOf(plansOf: (order: number) => readonly string[]) {
  const { fabric, node, pause } = await setUp({}, 1, true)
  for (const name of ['remind', 'ship'])
    node.workflow(
      name,
      async (run, plan: string) => {
        if (plan.startsWith('hang')) await run.step('culprit', () => pause(3_600_000))
        if (plan === 'approval') await run.waitFor('approved')
        if (plan === 'work') await run.step('prepare', () => pause(25_000))
        await run.sleep('a day', 86_400_000)
      },
      { concurrency: 500 },
    )
  node.workflow('order', (run, plans: readonly string[]) =>
    Promise.all(
      plans.map((plan, at) =>
        run.child(`part-${at}`, plan === 'hang elsewhere' ? 'ship' : 'remind', plan),
      ),
    ),
  )
  let order = -90
  fabric.env(0).timers.every(1_000, () => {
    void node.workflows.start('order', ++order < 0 ? [] : plansOf(order)).catch(() => {})
  })
  await fabric.advance(180_000)
  return fabric.problems(0)
}

const first = (plans: readonly string[]) => (order: number) => (order === 0 ? plans : ['sleep'])

it.each([
  ['a sibling that sleeps', first(['sleep', 'hang'])],
  ['siblings that sleep or wait for an approval', first(['approval', 'approval', 'sleep', 'hang'])],
  ['twenty siblings that sleep', first([...sleepers(20), 'hang'])],
  ['a sleeping sibling of another workflow', first(['sleep', 'hang elsewhere'])],
  ['the sleeping child of an older parent', (order: number) => [order < 3 ? 'sleep' : 'hang']],
])('finds the step that hangs beside %s', async (_, plansOf) => {
  const [problem] = await problemsOf(plansOf)
  expect(problem?.waits).toMatchObject({
    is_cause: true,
    subject: expect.stringContaining('culprit'),
  })
  expect(problem?.severity).toBe('critical')
})

it('finds an approval behind many sleepers, and does not page for it', async () => {
  const [problem] = await problemsOf(first([...sleepers(8), 'approval']))
  expect(problem).toMatchObject({ severity: 'warning', waits: { subject: "signal 'approved'" } })
})

it('does not blame the long step that each child takes before it sleeps', async () => {
  const problems = await problemsOf(() => ['work'])
  expect(problems.filter(({ severity }) => severity === 'critical')).toEqual([])
})
