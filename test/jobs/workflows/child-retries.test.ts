/** Tests what the retry of a run does with a child that has failed. */
import { describe, expect, it, vi } from 'vitest'
import type { RunContext } from '../../../src/index.ts'
import { JobNotYetRetryableError } from '../../../src/jobs/server/front/jobs/job-errors.ts'
import { setUp } from './sim-world.ts'

const OPTIONS = { steps: { retries: 0 }, onError() {} } as const

interface Family {
  readonly id?: string
  readonly user?: string
  readonly refunds?: boolean
  readonly keepJobsSeconds?: number
}

/** The child charges, and then fails to ship for the first time only. */
async function failedParent({ id, keepJobsSeconds, refunds, user }: Family) {
  const { fabric, node, start } = await setUp()
  const ran: string[] = []
  const order = async (run: RunContext) => {
    await run.step('charge', () => ran.push('charge'))
    try {
      await run.step('ship', () => {
        if (ran.push('ship') === 2) throw new Error('no van')
      })
    } catch (error) {
      if (refunds) await run.step('refund', () => ran.push('refund'))
      throw error
    }
    return 'shipped'
  }
  node.workflow('order', order, { ...OPTIONS, queue: keepJobsSeconds ? { keepJobsSeconds } : {} })
  node.workflow('parent', (run) => run.child('order', 'order', null, { id, user }), OPTIONS)
  const parent = await start('parent')
  await expect(fabric.settle(parent.result())).rejects.toThrow('no van')
  const retry = () => fabric.settle(parent.retry().then(() => parent.result()))
  return { fabric, node, ran, retry }
}

describe('the retry of a parent', () => {
  it.each<Family>([{}, { id: 'o-1' }, { user: 'ada' }])('continues its child: %o', async (one) => {
    const { ran, retry } = await failedParent(one)
    expect(await retry()).toBe('shipped')
    expect(ran).toEqual(['charge', 'ship', 'ship'])
  })

  it('waits for a child that cannot be retried for a moment, and starts no second one', async () => {
    const { node, ran, retry } = await failedParent({})
    let asked = 0
    // The first request is for the parent.
    node.use({
      before({ fun }) {
        if (fun !== 'queue_job_retry' || ++asked !== 2) return
        const why = 'its queue is being merged'
        throw new JobNotYetRetryableError('workflow.order', 'o-1', why, 'in a moment')
      },
    })
    expect(await retry()).toBe('shipped')
    expect(asked).toBe(3)
    expect(ran).toEqual(['charge', 'ship', 'ship'])
  })

  it('also waits if the queue of that child is on another node', async () => {
    const { fabric, node, start } = await setUp({ enableDefaultQueue: true }, 2)
    const other = fabric.node(1)
    await fabric.settle(other.declareQueue('workflow.order'))
    await fabric.advance(5_000)
    const ran: string[] = []
    async function order(run: RunContext) {
      await run.step('charge', () => ran.push('charge'))
      await run.step('ship', () => {
        if (ran.push('ship') === 2) throw new Error('no van')
      })
    }
    await fabric.settle(other.workflow('order', order, OPTIONS).ready)
    node.workflow('parent', (run) => run.child('order', 'order', null), OPTIONS)
    const parent = await start('parent')
    await expect(fabric.settle(parent.result())).rejects.toThrow('no van')
    let asked = 0
    other.use({
      before({ fun }) {
        if (fun !== 'queue_job_retry' || ++asked !== 1) return
        const why = 'its queue is being merged'
        throw new JobNotYetRetryableError('workflow.order', 'o-1', why, 'in a moment')
      },
    })
    await fabric.settle(parent.retry().then(() => parent.result()))
    expect(ran).toEqual(['charge', 'ship', 'ship'])
    expect(asked).toBe(2)
  })

  it.each([
    ['queue_job_cancel', 0, 'suspended'],
    ['queue_job_cancel', 1, 'suspended'],
    ['queue_job_retry', 0, 'cancelled'],
    ['queue_job_retry', 1, 'cancelled'],
  ])('is not undone by a late %s of a parent on node %i', async (late, home, state) => {
    const { fabric, node, start } = await setUp({ enableDefaultQueue: true }, 2)
    const client = await fabric.client(home)
    await fabric.settle(node.declareQueue('workflow.order'))
    await fabric.settle(client.declareQueue('workflow.parent'))
    await fabric.advance(5_000)
    const spy = vi.spyOn(client, 'callWith')
    // A child that has cleaned up is not retried, so this one ends at once.
    const queue = { unwindCancelledJobs: false }
    await fabric.settle(node.workflow('order', (run) => run.waitFor('never'), { queue }).ready)
    const parent = (run: RunContext) =>
      Promise.all([run.child('order', 'order', null), run.step('fail', () => failsOnCue())])
    let cue = Promise.withResolvers<never>()
    const failsOnCue = () => cue.promise
    const fail = async () => {
      await fabric.advance(5_000)
      cue.reject(new Error('no van'))
      cue = Promise.withResolvers()
      await expect(fabric.settle(run.result())).rejects.toThrow('no van')
    }
    await fabric.settle(client.workflow('parent', parent, OPTIONS).ready)
    const run = await start('parent')
    await fail()
    await fabric.settle(run.retry())
    await (state === 'cancelled' ? fail() : fabric.advance(5_000))
    const [{ kwargs = {} } = {}] = spy.mock.calls.find(([, fun]) => fun === late) ?? []
    for (const entry of [0, 1]) {
      const again = fabric.node(entry).callWith({ kwargs }, late)
      await expect(fabric.settle(again)).rejects.toThrow('that has ended')
    }
    const child = node.workflows.get('order', String(kwargs.job_id))
    expect(await fabric.settle(child.status())).toMatchObject({ state })
    cue.resolve(undefined as never)
  })

  it('takes the result of a child that was retried by itself', async () => {
    const { fabric, node, ran, retry } = await failedParent({ id: 'o-1' })
    const child = node.workflows.get('order', 'o-1')
    await fabric.settle(child.retry().then(() => child.result()))
    expect(await retry()).toBe('shipped')
    expect(ran).toEqual(['charge', 'ship', 'ship'])
  })

  it('starts a new child if a deploy has chosen another workflow', async () => {
    const { fabric, node, start } = await setUp()
    let child = 'broken'
    node.workflow('broken', () => Promise.reject(new Error('no van')), OPTIONS)
    node.workflow('mended', () => 'shipped')
    node.workflow('parent', (run) => run.child('order', child, null), OPTIONS)
    const parent = await start('parent')
    await expect(fabric.settle(parent.result())).rejects.toThrow('no van')
    child = 'mended'
    expect(await fabric.settle(parent.retry().then(() => parent.result()))).toBe('shipped')
  })

  it('starts a new child if the old one has undone its steps', async () => {
    const { ran, retry } = await failedParent({ refunds: true })
    expect(await retry()).toBe('shipped')
    expect(ran).toEqual(['charge', 'ship', 'refund', 'charge', 'ship'])
  })

  it('starts a new child if the old one has been pruned', async () => {
    const { fabric, ran, retry } = await failedParent({ keepJobsSeconds: 10 })
    await fabric.advance(300_000)
    expect(await retry()).toBe('shipped')
    expect(ran).toEqual(['charge', 'ship', 'charge', 'ship'])
  })
})
