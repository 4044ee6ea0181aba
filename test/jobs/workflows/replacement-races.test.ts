/** A fork replaces a run whose worker is still submitting a child. */
import { expect, it } from 'vitest'
import { queueSystem } from '../../../src/jobs/server/system.ts'
import { STORED, setUp } from './sim-world.ts'

it.each([
  { late: 'request', index: 0 },
  { late: 'request', index: 1 },
  { late: 'answer', index: 1 },
  { late: 'answer', index: 0, user: 'ada', childUser: 'ada' },
  { late: 'answer', index: 0, user: 'ada', childUser: 'bob' },
  { late: 'answer', index: 1, childUser: 'bob' },
  { late: 'answer', index: 1, childUser: 'bob', isOnlyErased: true },
])(
  'leaves no late child of a replaced or erased run: %o',
  async ({ childUser, index, isOnlyErased, late, user }) => {
    const { fabric, node, pause } = await setUp(STORED, 2)
    await fabric.settle(fabric.node(index).workflow('child', (run) => run.waitFor('go')).ready)
    const parent = node.workflow(
      'parent',
      (run) => run.child('child', 'child', null, { user: childUser }),
      {
        onError() {},
      },
    )
    await fabric.settle(parent.ready)
    const { jobs } = fabric.node(index).system(queueSystem)?.service ?? expect.unreachable()
    const submit = jobs.submit.bind(jobs)
    jobs.submit = async (...request) => {
      if (request[0].name !== 'workflow.child') return submit(...request)
      jobs.submit = submit
      if (late === 'request') await pause(3_000)
      const answer = await submit(...request)
      await pause(20_000)
      return answer
    }
    const { id } = await fabric.settle(node.workflows.start('parent', null, { id: 'a', user }))
    await fabric.advance(1_000)
    if (!isOnlyErased)
      await fabric.settle(node.workflows.fork('parent', id, { from: 'child', replace: true }))
    await fabric.advance(5_000)
    const children = async (filter = {}) =>
      (await fabric.settle(node.workflows.list({ workflow: 'child', ...filter }))).runs
    expect(await children({ open: true })).toHaveLength(1)
    await fabric.settle(node.erase({ workflow: 'parent', id: 'a', user }))
    expect(await children()).toEqual([])
  },
)

it("erases a user's run whose child has an id that leaves no room for a user", async () => {
  const { fabric, node } = await setUp()
  await fabric.settle(node.declareQueue('workflow.child'))
  node.workflow('parent', (run) => run.child('child', 'child', null, { id: 'x'.repeat(128) }))
  const run = { id: 'a', user: 'ada' }
  await fabric.settle(node.workflows.start('parent', null, run))
  await fabric.advance(1_000)
  expect(await fabric.settle(node.erase({ workflow: 'parent', ...run }))).toMatchObject({ runs: 2 })
})
