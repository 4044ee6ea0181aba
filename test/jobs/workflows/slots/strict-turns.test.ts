import { describe, expect, it, onTestFinished, vi } from 'vitest'
import type { QueueOptions, RunContext } from '../../../../src/index.ts'
import { LocalSteps } from '../../../../src/jobs/server/engines/local/jobs/local-steps.ts'
import { setUp } from '../sim-world.ts'
import { ACCOUNT, payments, waitForVeto } from './payments.ts'

describe.each([
  ['themselves', waitForVeto(20_000)],
  ['through a child', (run: RunContext) => run.child('review', 'review', null)],
])('siblings that wait for a signal %s', (_, wait) => {
  async function pay(queue: QueueOptions) {
    const { fabric, node } = await setUp()
    node.workflow('review', waitForVeto(20_000))
    await fabric.settle(node.workflow('account', payments(wait)).ready)
    await fabric.settle(node.declareQueue('workflow.account', { maxOpenPerKey: 1, ...queue }))
    const run = await fabric.settle(node.workflows.start('account', [10, 20, 30], ACCOUNT))
    await fabric.advance(60_000)
    return fabric.settle(run.result())
  }

  it.each([{}, { strictTurns: true }])('lose no update with %j', async (queue) => {
    expect(await pay(queue)).toBe(40)
  })

  it('overlap without strict turns', async () => {
    expect(await pay({ strictTurns: false })).toBeGreaterThan(40)
  })
})

describe('the doctor', () => {
  const APPROVAL = (run: RunContext) => run.waitFor('approval')

  async function problemsOf(wait: (run: RunContext) => unknown, queue: QueueOptions = {}) {
    const { fabric, node } = await setUp({}, 1, true)
    node.workflow('review', APPROVAL)
    const define = (run: RunContext) =>
      run.id === 'parent'
        ? Promise.all(['a', 'b'].map((id) => run.child(id, 'account', null, { ...ACCOUNT, id })))
        : wait(run)
    const options = { queue: { maxOpenPerKey: 1, ...queue } }
    await fabric.settle(node.workflow('account', define, options).ready)
    await fabric.settle(node.workflows.start('account', null, { ...ACCOUNT, id: 'parent' }))
    const problems = async () => {
      await fabric.advance(70_000)
      return fabric.problems(0).filter(({ code }) => code === 'sibling_waits_for_signal')
    }
    return { fabric, node, problems }
  }

  it('names a sibling that waits for a signal in the slot, until its remedy is applied', async () => {
    const { fabric, node, problems } = await problemsOf(APPROVAL)
    const summary = expect.stringMatching(/^Run a of .* waits for signal 'approval'/)
    expect(await problems()).toMatchObject([{ severity: 'warning', summary }])
    await fabric.settle(node.declareQueue('workflow.account', { strictTurns: false }))
    await fabric.advance(10_000)
    const details = await fabric.settle(node.jobs.details('workflow.account', 'b'))
    expect(details?.step_count).toBe(1)
    await fabric.advance(120_000)
    expect(await problems()).toEqual([])
  })

  it('leaves the slot with a stored run whose worker has not offered it', async () => {
    const { suspend } = LocalSteps.prototype
    const spy = vi.spyOn(LocalSteps.prototype, 'suspend')
    onTestFinished(() => spy.mockRestore())
    spy.mockImplementation(function (this: LocalSteps, claim, seen, wakeAt, given) {
      const { yieldsSlot: _, ...wait } = given ?? { reason: 'a timer', sinceMs: 0, signals: [] }
      return suspend.call(this, claim, seen, wakeAt, wait)
    })
    const { fabric, node, problems } = await problemsOf(APPROVAL, { strictTurns: false })
    await problems()
    const details = await fabric.settle(node.jobs.details('workflow.account', 'b'))
    expect(details?.step_count).toBe(0)
  })

  it('follows a child, and only informs a workflow that has chosen strict turns', async () => {
    const wait = (run: RunContext) => run.child('review', 'review', null)
    const { problems } = await problemsOf(wait, { strictTurns: true })
    expect(await problems()).toMatchObject([
      { severity: 'info', command: 'mpreg workflow show account a' },
    ])
  })

  it('does not report a sibling that sleeps', async () => {
    const { problems } = await problemsOf((run) => run.sleep('rest', 3_600_000))
    expect(await problems()).toEqual([])
  })
})
