/** Tests what `startOrSignal` does about the run that has its id. */
import { describe, expect, it, vi } from 'vitest'
import type { RunContext } from '../../../src/index.ts'
import type { Queue } from '../../support/queues.ts'
import { fail } from './flows.ts'
import { setUp } from './sim-world.ts'

describe('startOrSignal', () => {
  it.each([
    ['has failed', false, /can no longer be retried\. The signals that/],
    [
      'was cancelled, and whose cleanup has failed',
      true,
      /cleanup had failed and can no longer be retried$/,
    ],
  ])('warns when it replaces a run that %s', async (_, isCancelled, warning) => {
    const { fabric, node, warnings } = await setUp()
    const fails = (run: RunContext) => run.waitFor('go').finally(() => fail('broken'))
    node.workflow('order', fails, { queue: { keepFailedRuns: false }, onError() {} })
    const send = () =>
      fabric.settle(node.workflows.startOrSignal('order', null, { id: 'a', signal: 'x', value: 1 }))
    const run = await send()
    await fabric.advance(1_000)
    await fabric.settle<unknown>(isCancelled ? run.cancel() : run.signal('go', null))
    await expect(fabric.settle(run.result())).rejects.toThrow('broken')
    expect((await send()).isNew).toBe(true)
    expect(warnings().filter((line) => line.includes('no longer be retried'))).toEqual([
      expect.stringMatching(warning),
    ])
  })

  it('asks again if its key was filled by a run of the same id that is already ending', async () => {
    const { fabric, node } = await setUp()
    await fabric.settle(node.workflow('order', (run) => run.waitFor('go')).ready)
    const queue = node.queues?.get('workflow.order') as Queue
    // This stands for another sender, whose run begins and closes between the two looks.
    vi.spyOn(queue, 'refusalOf').mockImplementationOnce(async () => {
      vi.spyOn(queue.jobs.signals, 'add').mockResolvedValueOnce({
        outcome: 'ending',
        state: 'waiting',
      })
      return { code: 'key_full', text: 'the key is full' }
    })
    const options = { id: 'a', signal: 'go', value: 'mine' }
    const run = await fabric.settle(node.workflows.startOrSignal('order', null, options))
    expect([run.isNew, await fabric.settle(run.result())]).toEqual([true, 'mine'])
  })
})
